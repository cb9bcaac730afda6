package sync

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// In these tests, an honest peer's chain or the newest certificate changes in the middle of a sync.

// before runs a function once, just before a peer answers its nth request of a kind.
func (n *testNode) before(p *testPeer, kind string, nth int, change func()) {
	once := sync.OnceFunc(change)
	p.delay = func(_ context.Context, request string) {
		time.Sleep(time.Millisecond)
		if request == kind && n.asked(p, kind) == nth {
			once()
		}
	}
}

// reorg moves a peer to another chain, of which final is the last final block.
func (n *testNode) reorg(p *testPeer, blocks []*chain.Block, final chain.Cursor) {
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	state := n.cfg.Rules.GenesisState()
	p.side = append(p.side, p.blocks...)
	p.blocks = blocks
	p.lines = nil
	for _, b := range blocks {
		state = state.Extend(&b.Header)
		p.lines = append(p.lines, b.Header.Canonical())
	}
	state.Final = final
	p.Head = state.Head()
}

// certify gives the node the certificate of a block that it does not have.
func (n *testNode) certify(b *chain.Block) {
	n.ledger.mu.Lock()
	defer n.ledger.mu.Unlock()
	n.ledger.certified = b.Cursor()
}

// finalizeTip makes the node's tip final, so that its ledger refuses the blocks of other branches.
func (n *testNode) finalizeTip() {
	n.ledger.mu.Lock()
	defer n.ledger.mu.Unlock()
	n.ledger.tip.Final = n.ledger.tip.Tip.Cursor()
	n.ledger.failure = fmt.Errorf("%w: not on the final block", chain.ErrPolicy)
}

// wantUnblamed waits, and checks that a peer was neither paused nor penalized, nor asked again and again.
func (n *testNode) wantUnblamed(p *testPeer) {
	n.t.Helper()
	time.Sleep(time.Second)
	if e := n.net.Record(p.ID).Events; len(e) > 0 {
		n.t.Errorf("want neither a penalty nor a pause, got %+v", e)
	}
	if asked := n.asked(p, "headers"); asked > 5 {
		n.t.Errorf("want at most 5 requests for headers, got %d", asked)
	}
}

func TestFinalBlockWithoutACertificateIsNoFalseWork(t *testing.T) {
	run(t, 10, func(n *testNode, rules *chain.Rules) {
		p := &testPeer{blocks: extend(rules, nil, 20, "reverted")}
		final := extend(rules, nil, 5, "final")
		n.before(p, "headers", 1, func() { n.reorg(p, final, final[3].Cursor()) })
		n.connect(0, p)
		n.wantUnblamed(p)
		if got := n.asked(p, "status"); got != 1 {
			t.Errorf("want one request for the status, got %d", got)
		}
	})
}

func TestPeerThatVotesMoveAfterItsSecondStatusIsNoLiar(t *testing.T) {
	for moves, want := range map[bool]reputation.Reason{true: reputation.ReasonBroken, false: reputation.ReasonFalseWork} {
		synctest.Test(t, func(t *testing.T) {
			rules := testRules(t)
			ours, theirs, notarized := extend(rules, nil, 10, "ours"), extend(rules, nil, 5, "theirs"), extend(rules, nil, 6, "notarized")
			rules.Params.Validators = chain.Validators{"somebody": 1}
			n := startNode(t, rules, ours)
			p := &testPeer{blocks: theirs}
			if moves {
				n.before(p, "status", 2, func() { n.reorg(p, notarized, chain.Cursor{}) })
			}
			n.connect(1000, p)
			if got := n.pauseReason(p, time.Second); got != want {
				t.Errorf("paused for %q, want %q", got, want)
			}
		})
	}
}

func TestLateThirdStatusProvesNoLie(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules := testRules(t)
		ours := extend(rules, nil, 10, "ours")
		p := &testPeer{blocks: extend(rules, nil, 5, "theirs")}
		rules.Params.Validators = chain.Validators{"somebody": 1}
		n := startNode(t, rules, ours)
		n.before(p, "status", 2, func() { time.Sleep(10 * time.Second) })
		n.connect(1000, p)
		if got := n.pauseReason(p, 11*time.Second); got != reputation.ReasonStalled {
			t.Errorf("paused for %q, want %q", got, reputation.ReasonStalled)
		}
	})
}

func TestCertificateThatComesAfterItsHeaderIsFollowed(t *testing.T) {
	run(t, 10, func(n *testNode, rules *chain.Rules) {
		// The peer leaves its longer branch, and its second status brings the certificate of the shorter one.
		p := &testPeer{blocks: extend(rules, nil, 5, "final")}
		n.before(p, "status", 1, func() {
			n.reorg(p, p.blocks, p.blocks[3].Cursor())
			n.certify(p.blocks[3])
		})
		n.connect(15, p)
		n.wantUnblamed(p)
		n.awaitTip(p, time.Second)
	})
}

func TestCommonBlockThatBecomesFinalMeanwhileMakesNoLiar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rules := testRules(t)
		common := extend(rules, nil, 5, "common")
		final := common[4].Cursor()
		n := startNode(t, rules, extend(rules, common, 1, "ours"))
		theirs := extend(rules, common, 2, "theirs")
		p := &testPeer{blocks: theirs[:6]}
		n.before(p, "status", 1, func() {
			n.reorg(p, theirs, final)
			n.ledger.mu.Lock()
			defer n.ledger.mu.Unlock()
			n.ledger.tip.Final = final
			state := n.ledger.states[final.Hash]
			state.Final = final
			n.ledger.states[final.Hash] = state
		})
		n.connect(15, p)
		if got := n.pauseReason(p, time.Second); got != "" {
			t.Errorf("want no pause, got %q", got)
		}
		if got := n.ledger.Tip().Tip.Hash; got != theirs[6].Hash {
			t.Errorf("want the peer's tip, got %s", got)
		}
	})
}

func TestPeerBehindTheNewestCertificateIsAskedOnceItHasCaughtUp(t *testing.T) {
	run(t, 10, func(n *testNode, rules *chain.Rules) {
		final := extend(rules, nil, 6, "final")
		n.certify(final[5])
		p := &testPeer{blocks: final[:4], latency: time.Millisecond}
		p.Head.Final = final[3].Cursor()
		n.connect(0, p)
		n.wantUnblamed(p)
		n.reorg(p, final, final[5].Cursor())
		n.net.notify()
		n.awaitTip(p, time.Second)
	})
}

func TestClaimOfAFinalBlockDoesNotExcuseFalseWork(t *testing.T) {
	run(t, 10, func(n *testNode, rules *chain.Rules) {
		n.certify(extend(rules, nil, 6, "final")[5])
		liar := &testPeer{blocks: extend(rules, nil, 5, "theirs")}
		liar.Head.Final = chain.Cursor{Height: 100}
		n.connect(1000, liar)
		if got := n.pauseReason(liar, time.Second); got != reputation.ReasonFalseWork {
			t.Errorf("paused for %q, want %q", got, reputation.ReasonFalseWork)
		}
	})
}

func TestBlockThatBecomesFinalDuringADownloadPausesNobody(t *testing.T) {
	for kind, nth := range map[string]int{"headers": 2, "blocks": 1} {
		t.Run(kind, func(t *testing.T) {
			run(t, 5, func(n *testNode, rules *chain.Rules) {
				p := &testPeer{blocks: extend(rules, nil, 7, "theirs")}
				n.before(p, kind, nth, n.finalizeTip)
				n.connect(0, p)
				n.wantUnblamed(p)
				if got := n.asked(p, kind); got != nth {
					t.Errorf("want %d requests for %s, got %d", nth, kind, got)
				}
			})
		})
	}
}

func TestReorgOfAPeerDuringADownloadDelaysSyncOnlyBriefly(t *testing.T) {
	for name, row := range map[string]struct{ ours, theirs int }{
		"before discarded headers come again": {5, 7},
		"between two answers":                 {0, MaxHeaders + 1},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, row.ours, func(n *testNode, rules *chain.Rules) {
				p := &testPeer{blocks: extend(rules, nil, row.theirs, "reverted")}
				next := &testPeer{blocks: extend(rules, nil, row.theirs+1, "next")}
				n.before(p, "headers", 2, func() { n.reorg(p, next.blocks, chain.Cursor{}) })
				n.connect(0, p)
				n.awaitTip(next, 3*time.Second)
				if n.wasPaused(p, reputation.ReasonBadHeaders) {
					t.Errorf("the peer is blamed: %+v", n.net.Record(p.ID).Events)
				}
			})
		})
	}
}

func TestRequestThatAFullLinkBreaksOffDoesNotEndTheDownloadFromAnotherPeer(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		const linkTime = 5 * time.Minute
		n.net.isSlow.Store(true)
		blocks := extend(rules, nil, 1, "large")
		sender := &testPeer{blocks: blocks, delay: func(ctx context.Context, request string) {
			if request == "blocks" {
				select {
				case <-time.After(linkTime):
				case <-ctx.Done():
				}
			}
		}}
		n.connect(0, sender)
		time.Sleep(time.Second)
		n.connect(0, &testPeer{blocks: blocks, busy: true})
		n.awaitTip(sender, linkTime+time.Second)
	})
}
