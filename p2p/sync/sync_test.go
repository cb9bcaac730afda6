package sync

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestHeavierForkWinsAtAnyDepth(t *testing.T) {
	run(t, 4400, func(n *testNode, rules *chain.Rules) {
		p := &testPeer{blocks: extend(rules, nil, 4500, "theirs"), latency: 10 * time.Millisecond}
		n.connect(0, p)
		n.awaitTip(p, 10*time.Second)
		if s := n.State(); s.MustCatchUp() || s.Behind || s.Height != 4500 {
			t.Errorf("got state %+v, want height 4500 and not behind", s)
		}
	})
}

func TestBlocksAreFetchedOnlyAfterHeadersProveMoreWork(t *testing.T) {
	run(t, 2600, func(n *testNode, rules *chain.Rules) {
		liar := &testPeer{blocks: extend(rules, nil, 2500, "theirs")}
		n.connect(1<<40, liar)
		if got := n.pauseReason(liar, time.Second); got != reputation.ReasonFalseWork {
			t.Errorf("paused for %q, want %q", got, reputation.ReasonFalseWork)
		}
		if n.asked(liar, "blocks") != 0 || n.asked(liar, "status") != 1 {
			t.Errorf("want no request for blocks and one for the status")
		}
		if s := n.State(); s.Behind || s.MustCatchUp() {
			t.Errorf("want the false claim ignored, got %+v", s)
		}
	})
}

func TestClaimIsCheckedAgainAfterAnInterruptedStatusRequest(t *testing.T) {
	run(t, 100, func(n *testNode, rules *chain.Rules) {
		liar := &testPeer{blocks: extend(rules, nil, 50, "theirs"), delay: silent("status")}
		n.connect(1000, liar)
		synctest.Wait()
		good := &testPeer{blocks: extend(rules, nil, 110, "better")}
		n.connect(0, good) // its chain ends the request for the status
		n.awaitTip(good, time.Second)
		synctest.Wait()
		if got := n.asked(liar, "status"); got != 2 {
			t.Errorf("want a second request for the status, got %d requests", got)
		}
	})
}

func TestPeerThatRevertedBlocksIsNotPaused(t *testing.T) {
	run(t, 100, func(n *testNode, rules *chain.Rules) {
		p := &testPeer{blocks: extend(rules, nil, 50, "theirs")}
		p.delay = func(_ context.Context, request string) {
			if request == "status" { // the peer has not announced its lower work
				n.net.mu.Lock()
				p.Head.Work = chain.Work{}.Add(51)
				n.net.mu.Unlock()
			}
		}
		n.connect(1000, p)
		if got := n.pauseReason(p, time.Second); got != "" || n.asked(p, "status") != 1 {
			t.Errorf("want no pause and one status request, got %q and %d", got, n.asked(p, "status"))
		}
	})
}

func TestBadPeersArePausedAndDoNotDelaySync(t *testing.T) {
	junk := func([][]byte) [][]byte { return [][]byte{[]byte("junk")} }
	for _, row := range []struct {
		name string
		bad  testPeer
		want reputation.Reason
	}{
		{"silent about headers", testPeer{delay: silent("headers")}, reputation.ReasonStalled},
		{"silent about blocks", testPeer{delay: silent("blocks")}, reputation.ReasonStalled},
		{"a header is missing", testPeer{headers: func(h [][]byte) [][]byte { return append(h[:len(h)/2:len(h)/2], h[min(len(h)/2+1, len(h)):]...) }}, reputation.ReasonBadHeaders},
		{"junk for headers", testPeer{headers: junk}, reputation.ReasonBadHeaders},
		{"junk for blocks", testPeer{bodies: junk}, reputation.ReasonBadBlocks},
		{"no blocks", testPeer{bodies: func([][]byte) [][]byte { return nil }}, reputation.ReasonNoBlocks},
		{"other blocks", testPeer{bodies: func(b [][]byte) [][]byte { slices.Reverse(b); return b }}, reputation.ReasonBadAnswer},
	} {
		t.Run(row.name, func(t *testing.T) {
			run(t, 0, func(n *testNode, rules *chain.Rules) {
				chain := extend(rules, nil, 1000, "a")
				bad := &row.bad
				bad.blocks = chain
				n.connect(1, bad) // claims more work, so it is asked first
				good := &testPeer{blocks: chain, latency: time.Second}
				n.connect(0, good)
				n.awaitTip(good, time.Minute)
				time.Sleep(12 * time.Second)
				if !n.wasPaused(bad, row.want) {
					t.Errorf("want a pause for %q, got %+v", row.want, n.net.Record(bad.ID).Events)
				}
				if got := n.net.Record(good.ID); len(got.Events) > 0 {
					t.Errorf("want no events of the good peer, got %+v", got.Events)
				}
			})
		})
	}
}

// TestPeerThatSendsHeadersSlowlyIsPaused matters because the node asks no other peer for
// headers meanwhile.
func TestPeerThatSendsHeadersSlowlyIsPaused(t *testing.T) {
	for name, ours := range map[string]int{"new headers": 0, "headers asked for again": 1500} {
		t.Run(name, func(t *testing.T) {
			run(t, ours, func(n *testNode, rules *chain.Rules) {
				chain := extend(rules, nil, 3000, "a")
				slow := &testPeer{blocks: chain, latency: 100 * time.Millisecond}
				slow.headers = func(h [][]byte) [][]byte {
					n.Syncer.mu.Lock()
					defer n.Syncer.mu.Unlock()
					if n.source == slow.ID {
						return h[:min(len(h), 1)]
					}
					return h[:min(len(h), 1600)]
				}
				n.connect(1<<40, slow)
				time.Sleep(time.Second)
				n.connect(0, &testPeer{blocks: chain})
				n.awaitTip(slow, 5*time.Minute)
				if !n.wasPaused(slow, reputation.ReasonStalled) {
					t.Errorf("want a pause for a stalled download, got %+v", n.net.Record(slow.ID).Events)
				}
			})
		})
	}
}

func TestSlowHeadersDelaySyncByAQuarterSecond(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		chain := extend(rules, nil, 10, "a")
		n.connect(0, &testPeer{blocks: chain, delay: silent("headers")})
		time.Sleep(time.Millisecond) // virtual time, so that the node asks this peer first
		good := &testPeer{blocks: chain}
		n.connect(0, good)
		n.awaitTip(good, 500*time.Millisecond)
	})
}

func TestManyClaimsDoNotDelaySync(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		for range 5 * maxHeaderSyncs {
			n.connect(1000, &testPeer{blocks: extend(rules, nil, 500, "a"), delay: silent("headers")})
		}
		good := &testPeer{Outbound: true, blocks: extend(rules, nil, 500, "a")}
		n.connect(0, good)
		n.awaitTip(good, 10*time.Second)
	})
}

func TestEveryOtherChoiceIsAnEstablishedPeer(t *testing.T) {
	began := time.Now()
	var better []Peer // most work first
	for i := range 20 {
		better = append(better, Peer{ID: peer.ID(fmt.Sprint("sybil", i)), Connected: began.Add(time.Hour)})
	}
	better = append(better,
		Peer{ID: "newer", Connected: began.Add(time.Minute)},
		Peer{ID: "older", Connected: began},
		Peer{ID: "dialled", Outbound: true, Connected: began.Add(2 * time.Hour)})
	for _, row := range []struct {
		turns map[peer.ID]int
		want  []peer.ID
	}{
		{nil, []peer.ID{"sybil0", "dialled", "sybil1", "older", "sybil2", "newer", "sybil3"}},
		{map[peer.ID]int{"sybil0": 1, "dialled": 1}, []peer.ID{"sybil1", "dialled", "sybil2", "older"}},
	} {
		left := slices.Clone(better)
		for i, want := range row.want {
			got := choose(left, i, func(id peer.ID) int { return row.turns[id] }).ID
			if got != want {
				t.Errorf("turns %v: choice %d: got %s, want %s", row.turns, i, got, want)
			}
			left = slices.DeleteFunc(left, func(p Peer) bool { return p.ID == got })
		}
	}
}

func TestFutureBlocksAreNotPenalized(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		p := &testPeer{blocks: extend(rules, nil, 3, "a")}
		n.clockOffset.Store(-int64(250 * time.Hour)) // before genesis
		n.connect(0, p)
		time.Sleep(time.Second)
		if e := n.net.Record(p.ID).Events; len(e) != 1 || e[0].Reason != reputation.ReasonAhead || e[0].Event != reputation.EventPaused {
			t.Errorf("want one pause for blocks ahead of the clock, got %+v", e)
		}
	})
}

// TestCheapHeadersAreDiscarded checks that a node keeps no headers while their total work is
// below that of its own chain (protocol §8).
func TestCheapHeadersAreDiscarded(t *testing.T) {
	const count = 30_000
	rules := testRules(t)
	l := newTestLedger(rules, extend(rules, nil, 10, "ours"))
	locator, _ := l.Locator()
	l.tip.Work = l.tip.Work.Add(1 << 40) // more than the headers have
	s := New(l, l, nil, Config{Rules: rules, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
	h := &headerSync{locator: locator}
	memory := func() uint64 {
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	before := memory()
	state := rules.GenesisState()
	for i := range count {
		header := state.NextHeader(chain.AddressOf(make([]byte, 32)), "theirs", state.Tip.Timestamp+1)
		header.TxCount, header.TxRoot = chain.TxSummary(nil)
		header.Hash = header.ComputeHash()
		if err := s.checkHeader(h, &header, i == 0); err != nil {
			t.Fatal(err)
		}
		state = state.Extend(&header)
	}
	if h.discarded != count || h.kept != nil || h.better {
		t.Errorf("%d cheap headers: got %d counted and %d kept, want all counted and none kept", count, h.discarded, len(h.kept))
	}
	if grown := int64(memory()) - int64(before); grown > count*32/4 {
		t.Errorf("%d cheap headers take %d bytes, want less than a quarter of their hashes' %d bytes", count, grown, count*32)
	}
	runtime.KeepAlive(h)
}

func TestSyncResumesAfterRestart(t *testing.T) {
	for name, ours := range map[string]int{"on its own tip": 0, "beside a heavier chain": 900} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				rules := testRules(t)
				chain := extend(rules, nil, 1000, "a")
				first := startNode(t, rules, extend(rules, nil, ours, "ours"))
				half := &testPeer{blocks: chain}
				half.bodies = func(b [][]byte) [][]byte {
					if first.fetched(half) > 500 {
						return nil
					}
					return b
				}
				first.connect(0, half)
				time.Sleep(5 * time.Second)
				known := 0
				second := startNode(t, rules, first.ledger.stored())
				for _, b := range chain {
					if has, _ := second.ledger.Has(b.Hash); has {
						known++
					}
				}
				rest := &testPeer{blocks: chain}
				second.connect(0, rest)
				second.awaitTip(rest, 5*time.Second)
				if known < 400 || second.fetched(rest) != 1000-known {
					t.Errorf("got %d of 1000 blocks before the restart and fetched %d after it, want only the missing ones fetched", known, second.fetched(rest))
				}
			})
		})
	}
}

// TestClaimsExpire checks the table in docs/defence.md about how long a node waits for peers
// that claim more work.
func TestClaimsExpire(t *testing.T) {
	run(t, 1, func(n *testNode, rules *chain.Rules) {
		requireWaiting := func(when string, want bool) {
			t.Helper()
			if got := n.State(); got.MustCatchUp() != want || want && got.Target != 20 {
				t.Errorf("%s: want waiting %t, got %+v", when, want, got)
			}
		}
		claimant := &testPeer{blocks: extend(rules, nil, 20, "a"), delay: silent("headers")}
		n.connect(0, claimant)
		time.Sleep(15 * time.Second)
		requireWaiting("at the start", true)
		time.Sleep(maxWait)
		requireWaiting("later", false)

		set := func(change func()) {
			n.net.mu.Lock()
			change()
			n.net.mu.Unlock()
			n.net.notify()
			time.Sleep(15 * time.Second)
		}
		set(func() { claimant.Configured = true })
		requireWaiting("a configured peer", true)
		set(func() { claimant.Online, claimant.Reason = false, reputation.ReasonClosed })
		requireWaiting("a configured peer that has disconnected", true)
		n.connect(0, &testPeer{Configured: true, blocks: extend(rules, nil, 1, "ours")})
		time.Sleep(time.Second)
		requireWaiting("after the node has caught up with a configured peer", false)
	})
}

func TestNodeWaitsForTheRestOfAChain(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		time.Sleep(time.Hour) // claims without proof have expired
		p := &testPeer{blocks: extend(rules, nil, 2000, "a")}
		p.delay = func(ctx context.Context, request string) {
			if n.fetched(p) > 900 {
				silent("blocks")(ctx, request)
			}
		}
		n.connect(0, p)
		time.Sleep(10 * time.Second)
		if got := n.State(); !got.Proven || got.Height == 0 || got.Target != 2000 {
			t.Errorf("want the node to wait for the rest, got %+v", got)
		}
		time.Sleep(3 * maxWait)
		for range 100 { // the peer keeps sending the same headers
			if got := n.State(); got.MustCatchUp() {
				t.Fatalf("want the node to wait for at most %s, got %+v", maxWait, got)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestLedgerErrorsPenalizeNoPeer(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		n.ledger.mu.Lock()
		n.ledger.failure = errors.New("disk failed")
		n.ledger.mu.Unlock()
		p := &testPeer{blocks: extend(rules, nil, 100, "a")}
		n.connect(0, p)
		time.Sleep(time.Minute)
		if e := n.net.Record(p.ID).Events; len(e) > 0 {
			t.Errorf("want no events, got %+v", e)
		}
		if got := n.asked(p, "blocks"); got < 2 || got > 50 {
			t.Errorf("got %d requests for blocks in a minute, want 2 to 50", got)
		}
	})
}

// TestBlocksThatPolicyRefusesOnlyPauseThePeer refuses the blocks of a peer whose claim stays the better one.
func TestBlocksThatPolicyRefusesOnlyPauseThePeer(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		n.ledger.mu.Lock()
		n.ledger.failure = fmt.Errorf("%w: not on the final block", chain.ErrPolicy)
		n.ledger.mu.Unlock()
		p := &testPeer{blocks: extend(rules, nil, 100, "a")}
		n.connect(0, p)
		time.Sleep(time.Second)
		if e := n.net.Record(p.ID).Events; len(e) != 1 || e[0].Event != reputation.EventPaused {
			t.Errorf("want one pause, got %+v", e)
		}
	})
}

func TestSecondForgedAnswerBans(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		p := &testPeer{blocks: extend(rules, nil, 20, "a"), headers: func([][]byte) [][]byte { return [][]byte{[]byte("junk")} }}
		n.connect(0, p)
		time.Sleep(time.Second)
		if n.net.IsBanned(p.ID) {
			t.Error("want no ban after the first forged answer, got one")
		}
		time.Sleep(time.Minute)
		if !n.net.IsBanned(p.ID) {
			t.Errorf("want a ban after the second forged answer, got %+v", n.net.Record(p.ID).Events)
		}
	})
}

func TestBusyPeerIsAskedAgainSoon(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		p := &testPeer{blocks: extend(rules, nil, 300, "a"), busy: true}
		n.connect(0, p)
		time.Sleep(20 * time.Second)
		want := "claims height 300, but did not answer (busy)"
		if got := n.State(); !got.MustCatchUp() || got.Target != 300 || !strings.Contains(got.Waiting, want) {
			t.Errorf("want the node to wait for 300 blocks, got %+v", got)
		}
		n.net.mu.Lock()
		p.busy = false
		n.net.mu.Unlock()
		n.awaitTip(p, 3*time.Second)
	})
}

// FuzzHeaders checks that all counted headers follow the rules and extend a block of this
// node.
func FuzzHeaders(f *testing.F) {
	rules := testRules(f)
	var seed []byte
	for _, b := range extend(rules, nil, 3, "a") {
		seed = append(append(seed, b.Header.Canonical()...), '\n')
	}
	f.Add(seed)
	f.Add(append(seed, seed...))
	f.Fuzz(func(t *testing.T, raw []byte) {
		l := newTestLedger(rules, nil)
		locator, _ := l.Locator()
		s := New(l, l, nil, Config{Rules: rules, Now: time.Now, Logger: slog.New(slog.DiscardHandler)})
		h := &headerSync{locator: locator}
		count := 0
		for line := range splitLines(raw) {
			header, err := rules.DecodeHeader(line)
			if err != nil {
				break
			}
			count++
			if err := s.checkHeader(h, &header, count == 1); err != nil {
				if errors.Is(err, ErrInternal) {
					t.Errorf("%q: internal error: %v", raw, err)
				}
				break
			}
			if h.state.Tip.Hash != header.Hash || h.discarded+len(h.kept) != int(header.Height) {
				t.Errorf("after %d headers: got %d discarded and %d kept", count, h.discarded, len(h.kept))
			}
		}
	})
}

func splitLines(raw []byte) func(func([]byte) bool) {
	return func(yield func([]byte) bool) {
		for line := range bytes.Lines(raw) {
			if !yield(bytes.TrimSuffix(line, []byte("\n"))) {
				return
			}
		}
	}
}

// TestHeadersWithoutWorkWaitForTheirBlocks checks that a node where validators take turns asks
// for more headers only after it has added the blocks of those that it has.
func TestHeadersWithoutWorkWaitForTheirBlocks(t *testing.T) {
	tier.Need(t, tier.Slow)
	synctest.Test(t, func(t *testing.T) {
		seed, params := bytes.Repeat([]byte{1}, 32), testParams()
		me := testRules(t).Sign(chain.Transaction{}, seed).From
		params.Consensus, params.Validators = "authority", chain.Validators{me: 1}
		rules, err := chain.NewRules(params)
		if err != nil {
			t.Fatal(err)
		}
		p, state := &testPeer{}, rules.GenesisState()
		for slot := range uint64(5000) {
			h := state.NextHeader(me, "", params.SlotStart(slot+1))
			h.Sign(seed)
			p.blocks = append(p.blocks, chain.NewBlock(h, nil))
			state = state.Extend(&h)
		}
		n, sent := startNode(t, rules, nil), 0
		p.headers = func(lines [][]byte) [][]byte {
			if height := int(n.ledger.Tip().Tip.Height); height != sent {
				t.Errorf("want %d blocks added before more headers, got %d", sent, height)
			}
			sent += len(lines)
			return lines
		}
		n.connect(0, p)
		n.awaitTip(p, 10*time.Second)
	})
}

// TestChainWithoutTheFinalBlockIsNotFollowed connects a peer that claims the final block of this
// node, but has headers of another chain without end.
func TestChainWithoutTheFinalBlockIsNotFollowed(t *testing.T) {
	run(t, 5, func(n *testNode, rules *chain.Rules) {
		n.ledger.mu.Lock()
		final := n.ledger.tip.Tip.Cursor()
		n.ledger.tip.Final = final
		n.ledger.mu.Unlock()
		liar := &testPeer{blocks: extend(rules, nil, 2500, "theirs")}
		liar.Head.Final = final
		n.connect(0, liar)
		if got := n.pauseReason(liar, time.Second); got != reputation.ReasonFalseWork {
			t.Errorf("paused for %q, want %q", got, reputation.ReasonFalseWork)
		}
		if asked := n.asked(liar, "headers"); asked != 1 {
			t.Errorf("want one request for headers, got %d", asked)
		}
	})
}

// TestHeadersBesideANewFinalBlockAreNotPenalized makes a block of this node final while the headers of
// an honest peer's longer branch are on their way.
func TestHeadersBesideANewFinalBlockAreNotPenalized(t *testing.T) {
	run(t, 5, func(n *testNode, rules *chain.Rules) {
		p := &testPeer{blocks: extend(rules, nil, 7, "theirs"), delay: func(context.Context, string) {
			n.ledger.mu.Lock()
			defer n.ledger.mu.Unlock()
			n.ledger.tip.Final = n.ledger.tip.Tip.Cursor()
		}}
		n.connect(0, p)
		time.Sleep(time.Minute)
		if e := n.net.Record(p.ID).Events; len(e) > 0 {
			t.Errorf("want neither a penalty nor a pause, got %+v", e)
		}
		if asked, fetched := n.asked(p, "headers"), n.fetched(p); asked != 1 || fetched != 0 {
			t.Errorf("want one request for headers and no blocks, got %d and %d", asked, fetched)
		}
	})
}

func TestClockIsNamedWhileThePeerIsAskedAgain(t *testing.T) {
	run(t, 0, func(n *testNode, rules *chain.Rules) {
		n.clockOffset.Store(int64(-1000 * time.Hour))
		n.connect(0, &testPeer{blocks: extend(rules, nil, 3, "theirs")})
		time.Sleep(time.Second)
		p := n.net.peers[0].Peer
		p.record = n.net.Record(p.ID)
		for after, want := range map[time.Duration]bool{-time.Second: true, time.Second: true, time.Minute: false} {
			if got := p.waitReason(p.record.PausedUntil.Add(after)); strings.Contains(got, "clock") != want {
				t.Errorf("%s after the pause: want the clock named: %t, got %q", after, want, got)
			}
		}
	})
}
