package sync

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// setPin pins a block, whose height the ledger knows only if it has the block.
func (n *testNode) setPin(b *chain.Block) {
	n.ledger.mu.Lock()
	defer n.ledger.mu.Unlock()
	n.ledger.pin = b.Cursor()
	if _, has := n.ledger.states[b.Hash]; !has {
		n.ledger.pin.Height = 0
	}
}

// switchChain gives a connected peer other blocks, and lets it announce them.
func (n *testNode) switchChain(p *testPeer, blocks []*chain.Block) {
	synctest.Wait()
	n.net.mu.Lock()
	state := n.cfg.Rules.GenesisState()
	p.blocks, p.lines = blocks, nil
	for _, b := range blocks {
		state = state.Extend(&b.Header)
		p.lines = append(p.lines, b.Header.Canonical())
	}
	p.Head = state.Head()
	n.net.mu.Unlock()
	n.net.notify()
}

// requirePassedOver checks that the node neither fetches from a peer, nor waits for it, nor blames it.
func (n *testNode) requirePassedOver(p *testPeer) {
	n.t.Helper()
	state, events := n.State(), n.net.Record(p.ID).Events
	if n.fetched(p) > 0 || state.Behind || state.MustCatchUp() || len(events) > 0 {
		n.t.Errorf("want %s passed over, got %d fetched blocks, the state %+v and the events %+v", p.ID, n.fetched(p), state, events)
	}
}

func TestChainWithoutThePinIsNeitherFetchedNorBlamed(t *testing.T) {
	for name, c := range map[string]struct {
		ours, theirs int
		lie          uint64
	}{
		"new node, longer chain":    {0, 20, 0},
		"new node, shorter chain":   {0, 3, 0},
		"new node, false claim":     {0, 3, 100},
		"node with the pin":         {5, 20, 0},
		"chain that ends below pin": {5, 3, 100},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, c.ours, func(n *testNode, rules *chain.Rules) {
				pinned := extend(rules, nil, 8, "ours")
				n.setPin(pinned[4])
				rival := &testPeer{blocks: extend(rules, nil, c.theirs, "rival"), Configured: true}
				n.connect(c.lie, rival)
				time.Sleep(maxWait + time.Second)
				n.requirePassedOver(rival)
				if asked := n.asked(rival, "headers"); asked > 4 {
					t.Errorf("want two checks of the headers, got %d requests", asked)
				}
				honest := &testPeer{blocks: pinned}
				n.connect(0, honest)
				n.awaitTip(honest, time.Second)
			})
		})
	}
}

func TestHeadersAreNotCheckedBeyondTheHeightOfThePin(t *testing.T) {
	run(t, 5, func(n *testNode, rules *chain.Rules) {
		n.setPin(n.ledger.stored()[4])
		rival := &testPeer{blocks: extend(rules, nil, 20, "rival"), headers: func(lines [][]byte) [][]byte {
			return append(lines[:5], []byte("no header"))
		}}
		n.connect(0, rival)
		time.Sleep(time.Second)
		n.requirePassedOver(rival)
	})
}

func TestPinDoesNotExcuseAFalseClaim(t *testing.T) {
	for name, c := range map[string]struct{ ours, theirs int }{"no headers": {0, 0}, "headers with the pin": {5, 5}} {
		t.Run(name, func(t *testing.T) {
			run(t, c.ours, func(n *testNode, rules *chain.Rules) {
				pinned := extend(rules, nil, 5, "ours")
				n.setPin(pinned[2])
				liar := &testPeer{blocks: pinned[:c.theirs]}
				n.connect(100, liar)
				time.Sleep(time.Second)
				if events := n.net.Record(liar.ID).Events; len(events) == 0 || events[0].Reason != reputation.ReasonFalseWork {
					t.Errorf("want the false claim noticed, got %+v", events)
				}
			})
		})
	}
}

func TestPeerThatGetsThePinIsAskedAgainOnlyForItsNewHeaders(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		pinned := extend(rules, nil, 12, "ours")
		n.setPin(pinned[10])
		var sent atomic.Int64
		p := &testPeer{blocks: pinned[:10], headers: func(lines [][]byte) [][]byte {
			sent.Add(int64(len(lines)))
			return lines
		}}
		n.connect(0, p)
		time.Sleep(3*maxWait + time.Second)
		if sent.Load() != 10 {
			t.Errorf("want each of 10 headers once, got %d", sent.Load())
		}
		p.delay = func(_ context.Context, request string) {
			if request == "blocks" && !n.State().Proven {
				t.Error("the node does not wait for the blocks that lead to its pin")
			}
		}
		n.switchChain(p, pinned) // No event follows this one.
		n.awaitTip(p, maxWait)
	})
}

func TestPeerThatMovesToThePinnedBranchIsFollowed(t *testing.T) {
	run(t, 5, func(n *testNode, rules *chain.Rules) {
		pinned := extend(rules, nil, 8, "ours")
		n.setPin(pinned[4])
		p := &testPeer{blocks: extend(rules, nil, 20, "rival")}
		n.connect(0, p)
		time.Sleep(time.Second)
		n.switchChain(p, pinned)
		n.awaitTip(p, maxWait)
		if events := n.net.Record(p.ID).Events; len(events) > 0 {
			t.Errorf("want no blame, got %+v", events)
		}
	})
}

func TestNodeDoesNotWaitWhileItChecksAChainWithoutThePinAgain(t *testing.T) {
	run(t, 5, func(n *testNode, rules *chain.Rules) {
		n.setPin(n.ledger.stored()[4])
		rival := &testPeer{blocks: extend(rules, nil, 20, "rival"), latency: 4 * time.Second, Configured: true}
		n.connect(0, rival)
		time.Sleep(rival.latency + maxWait + time.Second)
		if asked := n.asked(rival, "headers"); asked != 2 {
			t.Fatalf("want the second check under way, got %d requests", asked)
		}
		n.requirePassedOver(rival)

		n.net.mu.Lock()
		rival.Online = false
		n.net.mu.Unlock()
		n.requirePassedOver(rival)
		time.Sleep(rival.latency)
	})
}

// The check of the rival begins while the node is on the rival's branch, above the height of the pin.
func TestLocatorFromBeforeThePinArrivedIsNotUsed(t *testing.T) {
	run(t, 5, func(n *testNode, rules *chain.Rules) {
		honest := &testPeer{blocks: extend(rules, nil, 8, "pinned")}
		n.setPin(honest.blocks[2])
		rival := &testPeer{blocks: extend(rules, nil, 20, "ours"), delay: func(ctx context.Context, request string) {
			if request == "headers" {
				select {
				case <-time.After(2 * time.Second):
				case <-ctx.Done():
				}
			}
		}}
		n.connect(0, rival, honest)
		n.awaitTip(honest, 5*time.Second)
		time.Sleep(10 * time.Second)
		if tip := n.ledger.Tip().Tip; tip.Height != 8 || !n.hasLackedPin(rival.Peer) {
			t.Errorf("want the rival passed over at height 8, got height %d", tip.Height)
		}
	})
}

func TestSyncWakesForTheEarliestCheckOfThePin(t *testing.T) {
	s := New(nil, nil, nil, Config{Rules: testRules(t), Now: time.Now})
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	s.lacking.Add("pin", lack{until: at(2), isPin: true})
	s.lacking.Add("notarized", lack{until: at(2)})
	for _, c := range []struct {
		p          Peer
		next, want time.Time
	}{
		{Peer{ID: "pin"}, time.Time{}, at(2)},
		{Peer{ID: "pin"}, at(3), at(2)},
		{Peer{ID: "pin"}, at(1), at(1)},
		{Peer{ID: "notarized"}, at(3), at(3)},
	} {
		if got := s.nextPinCheck(c.p, c.next); !got.Equal(c.want) {
			t.Errorf("%s before %v: want %v, got %v", c.p.ID, c.next, c.want, got)
		}
	}
}

func TestLighterPeerSuppliesAMissingPin(t *testing.T) {
	run(t, 20, func(n *testNode, rules *chain.Rules) {
		honest := &testPeer{blocks: extend(rules, nil, 6, "pinned")}
		n.setPin(honest.blocks[3])
		n.connect(0, honest)
		n.awaitTip(honest, time.Second)
	})
}

func TestMistypedPinCostsOneRequestForEachTipOfALighterPeer(t *testing.T) {
	run(t, 20, func(n *testNode, rules *chain.Rules) {
		n.setPin(extend(rules, nil, 1, "unknown")[0])
		onOwnChain := &testPeer{blocks: n.ledger.stored()[:10]}
		fork := extend(rules, nil, 7, "lighter")
		lighter := &testPeer{blocks: fork[:5]}
		n.connect(0, onOwnChain, lighter)
		for tips := 1; tips <= 2; tips++ {
			time.Sleep(10 * maxWait)
			if own, other := n.asked(onOwnChain, "headers"), n.asked(lighter, "headers"); own != 0 || other != tips {
				t.Errorf("want no request for a stored tip, and %d for the other peer, got %d and %d", tips, own, other)
			}
			n.requirePassedOver(lighter)
			n.switchChain(lighter, fork)
		}
	})
}

func TestLighterPeerIsNotAskedOnceThePinIsReached(t *testing.T) {
	run(t, 20, func(n *testNode, rules *chain.Rules) {
		n.setPin(n.ledger.stored()[4])
		lighter := &testPeer{blocks: extend(rules, nil, 7, "lighter")}
		n.connect(0, lighter)
		time.Sleep(2 * maxWait)
		if asked := n.asked(lighter, "headers"); asked != 0 {
			t.Errorf("want no request, got %d", asked)
		}
	})
}

func TestPeerIsRefusedOnlyWhileItIsAheadWithoutThePin(t *testing.T) {
	run(t, 5, func(n *testNode, rules *chain.Rules) {
		ours := n.ledger.stored()
		n.setPin(ours[4])
		rival := extend(rules, nil, 20, "rival")
		p := &testPeer{blocks: rival, latency: time.Second}
		n.connect(0, p)
		for _, step := range []struct {
			what      string
			blocks    []*chain.Block
			isRefused bool
		}{
			{"with less work", rival[:3], false},
			{"ahead again", rival, true},
			{"on our chain", ours, false},
			{"one block ahead on our chain", extend(rules, ours, 1, "ours"), false},
		} {
			time.Sleep(2 * p.latency)
			n.switchChain(p, step.blocks)
			synctest.Wait()
			if got := n.Refused(); (len(got) == 1) != step.isRefused {
				t.Errorf("%s: got the refused peers %v", step.what, got)
			}
		}
		n.awaitTip(p, maxWait)
	})
}

func TestPeerMayHoldAMissingPinUntilItsHeadersHaveLackedIt(t *testing.T) {
	run(t, 20, func(n *testNode, rules *chain.Rules) {
		ours, fork := n.ledger.stored(), extend(rules, nil, 5, "lighter")
		p := &testPeer{blocks: fork, latency: time.Second}
		require := func(what string, tip *chain.Block, want bool) {
			t.Helper()
			if got := n.MayHoldPin(p.ID, tip.Hash); got != want {
				t.Errorf("%s: got %t", what, got)
			}
		}
		require("without a pin", fork[4], false)
		n.setPin(extend(rules, nil, 1, "unknown")[0])
		n.connect(0, p)
		require("with a stored tip", ours[9], false)
		require("before its headers", fork[4], true)
		time.Sleep(maxWait)
		require("after its headers", fork[4], false)
		n.switchChain(p, ours)
		time.Sleep(maxWait)
		require("after it has come over to the refused chain", fork[4], false)
	})
}
