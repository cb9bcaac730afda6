package p2p

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// holdSyncStreams connects the given number of identities to a. Each opens as many sync
// streams as allowed. Four streams ask for headers and do not read the answer, the others send
// nothing.
func holdSyncStreams(t *testing.T, a *testNode, identities int) {
	t.Helper()
	for range identities {
		h := newTestHost(t)
		AnswerStatus(h, a.rules().Genesis().Hash, "test")
		if err := h.Connect(t.Context(), a.info()); err != nil {
			t.Fatal(err)
		}
		for i := range 4 * slotsPerPeer {
			st, err := h.NewStream(t.Context(), a.host.ID(), syncProtocol)
			if err != nil {
				t.Fatal(err)
			}
			request := []byte("{")
			if i < slotsPerPeer {
				request = line(headersRequest{Limit: chainsync.MaxHeaders, Type: "headers"})
			}
			_, _ = st.Write(request) // the node may have closed the stream
		}
	}
}

func TestInboundPeersCannotTakeAllSlots(t *testing.T) {
	tier.Need(t, tier.Slow)
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, chainOf(t, rules, 2000, "a"), nil)
		holdSyncStreams(t, a, 40)
		await(t, "all inbound slots to be taken", func() bool {
			a.server.slots.mu.Lock()
			defer a.server.slots.mu.Unlock()
			return len(a.server.slots.served) == maxInboundSlots
		})
		b := start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitTip(t, b, a.memory.Tip().Tip.Hash)
		if events := b.peer(a).Events; len(events) > 0 {
			t.Errorf("want a dialled peer served at once, got %+v", events)
		}
	})
}

// idleStream counts how often it is reset.
type idleStream struct {
	network.Stream
	resets *atomic.Int32
}

func (idleStream) Conn() network.Conn          { return plainConn{} }
func (idleStream) Write(b []byte) (int, error) { return len(b), nil }

// plainConn is a connection about which nothing is known.
type plainConn struct{ network.Conn }

func (plainConn) As(any) bool { return false }

func (s idleStream) Reset() error {
	s.resets.Add(1)
	return nil
}

func newSyncStream(id string, inbound bool) *syncStream {
	idle := peerstream.Guard(idleStream{resets: new(atomic.Int32)})
	return &syncStream{lineStream: lineStream{idle}, peer: peer.ID(id), inbound: inbound}
}

func (s *syncStream) resets() int32 { return s.Stream.Stream.(idleStream).resets.Load() }

func TestOldestSilentStreamsAreClosedForNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots()
		honest := newSyncStream("honest", true)
		s.enter(honest)
		var theirs []*syncStream
		for i := range 4 * maxSilent {
			st := newSyncStream(fmt.Sprint("silent", i%40), true)
			theirs = append(theirs, st)
			s.enter(st)
		}
		synctest.Wait()
		if len(s.waiting) != maxSilent || honest.resets() != 0 {
			t.Errorf("want %d silent streams, the honest one among them, got %d", maxSilent, len(s.waiting))
		}
		if theirs[0].resets() != 1 || theirs[len(theirs)-1].resets() != 0 {
			t.Error("want the oldest streams closed")
		}
	})
}

// TestSlowReaderLosesItsSlot checks that a slow reader keeps its slot until another peer needs
// one.
func TestSlowReaderLosesItsSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots()
		read := func(bytes int64, streams ...*syncStream) {
			for range 10 {
				time.Sleep(time.Second)
				for _, st := range streams {
					must(st.Write(make([]byte, bytes)))
				}
			}
		}
		quick := newSyncStream("quick", true)
		s.serve(quick)
		must(quick.Write(make([]byte, 100*minReadRate)))
		var slow []*syncStream
		for i := range maxInboundSlots - 1 {
			st := newSyncStream(fmt.Sprint("slow", i/slotsPerPeer), true)
			slow = append(slow, st)
			if !s.serve(st) {
				t.Fatalf("slot %d was refused", i)
			}
		}
		if s.serve(newSyncStream("early", true)) {
			t.Error("want no slot taken from a peer before it had time to read")
		}
		read(minReadRate/4, slow...)
		for i := range 2 * maxInboundSlots { // each gets a slot and returns it
			st := newSyncStream(fmt.Sprint("new peer", i), true)
			if !s.serve(st) {
				t.Fatalf("new peer %d was refused", i)
			}
			s.leave(st)
			again := newSyncStream("slow0", true)
			if i == 0 && !s.serve(again) {
				t.Error("want a slow peer served while slots are free")
			}
			if s.serve(newSyncStream("slow11", true)) && len(s.served) > maxInboundSlots {
				t.Error("want at most maxInboundSlots slots in use")
			}
		}
		synctest.Wait()
		if quick.resets() != 0 {
			t.Error("want the quick reader to keep its slot")
		}
		if slow[0].resets() != 1 {
			t.Error("want the oldest slow reader cut off")
		}
	})
}

func TestStalledReaderLosesItsSlot(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, chainOf(t, rules, 2000, "a"), nil)
		b := newTestHost(t)
		AnswerStatus(b, rules.Genesis().Hash, "test")
		if err := b.Connect(t.Context(), a.info()); err != nil {
			t.Fatal(err)
		}
		st, err := b.NewStream(t.Context(), a.host.ID(), syncProtocol)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = st.Reset() }()
		if _, err := st.Write(line(headersRequest{Limit: chainsync.MaxHeaders, Type: "headers"})); err != nil {
			t.Fatal(err)
		}
		served := func() int {
			a.server.slots.mu.Lock()
			defer a.server.slots.mu.Unlock()
			return len(a.server.slots.served)
		}
		await(t, "the stream to get a slot", func() bool { return served() == 1 })
		awaitWithin(t, transfer.Allowance(1<<20), "the stream to lose its slot", func() bool { return served() == 0 })
	})
}

func TestAnswerThatIsNeverIdleEndsBelowTheFloor(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), newTestHost(t)
		a.server.handle(t.Context(), "/slow", func(_ context.Context, _ *remote, st lineStream) (err error) {
			for end := time.Now().Add(2 * transfer.Grace); err == nil && time.Now().Before(end); time.Sleep(time.Second) {
				_, err = st.Write([]byte("\n"))
			}
			return err
		})
		AnswerStatus(b, rules.Genesis().Hash, "test")
		if err := b.Connect(t.Context(), a.info()); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		_, err := io.Copy(io.Discard, must(b.NewStream(t.Context(), a.host.ID(), "/slow")))
		if took := time.Since(began).Round(time.Second); err == nil || took.Truncate(5*time.Second) != transfer.Grace {
			t.Errorf("got %v after %s, want a reset just after %s", err, took, transfer.Grace)
		}
		time.Sleep(2 * time.Second) // until the handler has returned
	})
}

func TestRequestsAreRateLimited(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := &server{n: &Network{reputation: reputation.New(reputation.Config{})}}
		for i, row := range []struct {
			request any
			most    int
		}{{poolRequest{}, 10}, {transactionsRequest{}, 800}, {headersRequest{}, 800}, {blocksRequest{}, 800}, {nil, 800}} {
			allowed := 0
			for range 2000 {
				if n.allow(peer.ID(fmt.Sprint(i)), row.request) {
					allowed++
				}
			}
			if allowed != row.most {
				t.Errorf("got %d %T allowed at once, want %d", allowed, row.request, row.most)
			}
		}
	})
}

func TestPeerOverItsRateIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, chainOf(t, rules, 3, "a"), nil)
		b := start(t, newMemory(rules), nil)
		b.dial(t, a)
		awaitTip(t, b, a.memory.Tip().Tip.Hash)
		ask := func() (headers int, err error) { return b.askForHeaders(t.Context(), a) }
		await(t, "a handshake", func() bool { return a.remote(b.host.ID()) != nil })
		theirs := a.reputation.Limits(b.host.ID()).Requests
		theirs.SetBurst(0)
		if headers, err := ask(); headers != 0 || reputation.ReasonOf(err) != reputation.ReasonBusy {
			t.Errorf("over the rate: got %d headers and error %v, want 0 and busy", headers, err)
		}
		theirs.SetBurst(800)
		await(t, "a request to be allowed again", func() bool { headers, err := ask(); return headers == 3 && err == nil })
	})
}

// askForHeaders returns how many headers b sends.
func (a *testNode) askForHeaders(ctx context.Context, b *testNode) (headers int, err error) {
	err = a.client.askOnce(ctx, nil, b.host.ID(), nil, headersRequest{Limit: chainsync.MaxHeaders, Type: "headers"},
		chainsync.MaxHeaders, func([]byte) error { headers++; return nil })
	return headers, err
}

// TestEqualPoolsAreNotListed checks that the order of the transactions does not matter.
func TestEqualPoolsAreNotListed(t *testing.T) {
	t.Parallel()
	rules := testRules(t, "one")
	m := newMemory(rules)
	for i := range uint64(3) {
		if _, err := m.AddTransaction(chain.Source{}, rules.Sign(chain.Transaction{Nonce: i}, make([]byte, 32))); err != nil {
			t.Fatal(err)
		}
	}
	ids := m.TransactionIDs(3)
	for _, row := range []struct {
		theirs []chain.Hash
		lines  int
	}{
		{[]chain.Hash{ids[2], ids[0], ids[1]}, 0},
		{ids[:2], 1},
		{nil, 1},
	} {
		var out bytes.Buffer
		a := &answer{out: bufio.NewWriter(&out)}
		if err := (&server{n: &Network{ledger: m, poolIDs: &cachedIDs{Pool: m, ledger: m}}}).answer(a, poolRequest{Digest: poolDigest(row.theirs)}); err != nil {
			t.Fatal(err)
		}
		if err := a.out.Flush(); err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(out.String(), "\n"); got != row.lines {
			t.Errorf("a peer with %d of 3 transactions got %d lines, want %d", len(row.theirs), got, row.lines)
		}
	}
}

// TestEveryRequestHasADeadline checks that a request ends although the peer keeps sending.
func TestEveryRequestHasADeadline(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.mine(t, 1, "a")
		a.drip()
		b.dial(t, a)
		await(t, "a handshake", func() bool { return b.peer(a).Kind.HasStatus() })
		began := time.Now()
		_, err := b.askForHeaders(t.Context(), a)
		if took := time.Since(began); took.Truncate(5*time.Second) != transfer.Grace || reputation.ReasonOf(err) != reputation.ReasonStalled {
			t.Errorf("want the request to time out after %s, got %v after %s", transfer.Grace, err, took)
		}
		await(t, "sync to pause the peer", func() bool { return b.peer(a).PauseReason == reputation.ReasonStalled })
	})
}

// A handler can need time to end, because the reset of a stream waits for a connection that has
// stalled. If Close waited in a way that stops virtual time, this test would hang, like a simulation.
func TestCloseWaitsForAHandlerWhileVirtualTimePasses(t *testing.T) {
	simulate(t, func(t *testing.T) {
		m := newMemory(testRules(t, "one"))
		h, addr := hostWith(t, HostConfig{Key: newKey()})
		a, other := must(New(h, m, m, Config{Rules: m.rules})), newTestHost(t)
		must(0, h.Network().Listen(addr))
		must(0, other.Connect(t.Context(), peer.AddrInfo{ID: h.ID(), Addrs: h.Addrs()}))
		const slowProtocol = "/test/slow"
		began := make(chan struct{})
		var ended atomic.Bool
		a.server.handle(t.Context(), slowProtocol, func(context.Context, *remote, lineStream) error {
			close(began)
			time.Sleep(time.Second)
			ended.Store(true)
			return nil
		})
		must(must(other.NewStream(t.Context(), h.ID(), slowProtocol)).Write([]byte("x")))
		<-began
		if err := a.Close(); err != nil || !ended.Load() {
			t.Errorf("want Close to return after the handler, got the error %v, and the handler has ended: %t", err, ended.Load())
		}
	})
}
