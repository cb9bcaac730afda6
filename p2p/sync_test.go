package p2p

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// chainOf returns a ledger with count blocks.
func chainOf(t testing.TB, rules *chain.Rules, count int, note string) *memory {
	t.Helper()
	m := newMemory(rules)
	m.mine(t, count, note)
	return m
}

func TestLateJoinerReceivesOldBlocks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, fetchedChainOf(t, rules, 2000, "a"), nil)
		late := start(t, newMemory(rules), nil)
		late.dial(t, a)
		awaitTip(t, late, a.memory.Tip().Tip.Hash)
		if s := late.Sync(); s.Behind || s.Height != 2000 {
			t.Errorf("got sync state %+v, want height 2000 and not behind", s)
		}
	})
}

func TestSyncedBlocksAreAnnounced(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, chainOf(t, rules, 50, "a"), nil)
		b, c := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		b.dial(t, c)
		await(t, "a handshake of b and c", func() bool { return b.peer(c).Kind.HasStatus() && c.peer(b).Kind.HasStatus() })
		a.dial(t, b)
		awaitTip(t, c, a.memory.Tip().Tip.Hash)
	})
}

func TestStatusExchangeFindsBlocksMissedByGossip(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, chainOf(t, rules, 5, "a"), nil), start(t, newMemory(rules), nil)
		b.dial(t, a)
		awaitTip(t, b, a.memory.Tip().Tip.Hash)
		for range 2 {
			await(t, "both nodes to know that they have the same tip", func() bool {
				return a.peer(b).Head.Tip.Height == a.memory.Tip().Tip.Height && !b.Sync().Behind
			})
			unpublished := a.memory.mine(t, 1, "never published")
			time.Sleep(statusInterval)
			awaitTip(t, b, unpublished.Hash)
			if got := b.sourceOf(unpublished.Hash); got.Origin != chain.FromSync {
				t.Errorf("got the block from %+v, want sync", got)
			}
		}
	})
}

// adjustableNode is a node whose clock and configured peers a test can change.
type adjustableNode struct {
	*testNode
	clockOffset   atomic.Int64 // added to the clock
	configuredIDs sync.Map     // peer IDs
}

func startAdjustableNode(t *testing.T, rules *chain.Rules) *adjustableNode {
	t.Helper()
	w := &adjustableNode{}
	w.testNode = start(t, newMemory(rules), nil, func(c *Config) {
		c.Now = func() time.Time { return time.Now().Add(time.Duration(w.clockOffset.Load())) }
		c.Configured = func(id peer.ID) bool { _, is := w.configuredIDs.Load(id); return is }
	})
	return w
}

// newClaimant returns a host that claims this work and answers no request.
func newClaimant(t *testing.T, rules *chain.Rules, key crypto.PrivKey, work chain.Work) host.Host {
	t.Helper()
	h, _ := hostWith(t, HostConfig{Key: key})
	genesis := rules.Genesis().Hash
	h.SetStreamHandler(syncProtocol, func(network.Stream) {})
	h.SetStreamHandler(statusProtocol, func(st network.Stream) {
		_, _ = st.Write(line(status{Agent: "test", Genesis: genesis, Height: 20, Time: uint64(time.Now().UnixMilli()), Tip: genesis, Work: work}))
		_ = st.Close()
	})
	return h
}

// twoConnections connects two hosts with one key to c. Both claim this work and answer no
// request. It returns the connection over which c received the claim, and the other one.
func twoConnections(t *testing.T, c *testNode, work chain.Work) (claimed, other network.Conn) {
	t.Helper()
	key := newKey()
	var id peer.ID
	for range 2 {
		h := newClaimant(t, c.memory.rules, key, work)
		if err := h.Connect(t.Context(), c.info()); err != nil {
			t.Fatal(err)
		}
		id = h.ID()
	}
	await(t, "two connections and a claim", func() bool {
		c.Network.mu.Lock()
		defer c.Network.mu.Unlock()
		r := c.remotes[id]
		if r == nil || len(r.conns) < 2 || r.claimedOver == nil {
			return false
		}
		claimed = r.claimedOver
		for _, conn := range r.conns {
			if conn != claimed {
				other = conn
			}
		}
		return true
	})
	return claimed, other
}

func TestClaimOutlivesItsConnection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		c := startAdjustableNode(t, rules)
		claimed, _ := twoConnections(t, c.testNode, chain.Work{}.Add(1<<40))
		c.clockOffset.Store(int64(time.Hour))
		id := claimed.RemotePeer()
		c.configuredIDs.Store(id, true)
		if err := claimed.Close(); err != nil {
			t.Fatal(err)
		}
		await(t, "the next status", func() bool {
			if got := c.Sync(); !got.MustCatchUp() {
				t.Fatalf("want the node to wait for the claimed blocks, got %+v", got)
			}
			c.Network.mu.Lock()
			defer c.Network.mu.Unlock()
			r := c.remotes[id]
			return len(r.conns) == 1 && r.claimedOver != nil && r.claimedOver != claimed
		})
	})
}

// TestClaimOutlivesReconnects covers a configured peer that is too busy to send its status
// when it reconnects. The node still waits for the work that the peer claimed before, however
// many other peers come and go.
func TestClaimOutlivesReconnects(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		c := startAdjustableNode(t, rules)
		key := newKey()
		h := newClaimant(t, rules, key, chain.Work{}.Add(1<<40))
		c.configuredIDs.Store(h.ID(), true)
		c.clockOffset.Store(int64(time.Hour))
		reconnect := func(what string, cond func() bool) {
			t.Helper()
			await(t, what, func() bool { _ = h.Connect(t.Context(), c.info()); return cond() })
		}
		disconnect := func() {
			t.Helper()
			if err := h.Network().ClosePeer(c.host.ID()); err != nil {
				t.Fatal(err)
			}
			await(t, "the claimant to disconnect", func() bool { return c.remote(h.ID()) == nil })
		}
		requireWaiting := func(when string) {
			t.Helper()
			if got := c.Sync(); !got.MustCatchUp() || got.Target != 20 {
				t.Errorf("%s: want the node to wait for the claimed blocks, got %+v", when, got)
			}
		}
		reconnect("the claim", func() bool { return c.Sync().MustCatchUp() })
		disconnect()
		c.Network.mu.Lock()
		for i := range 2 * maxDeparted {
			c.depart(Peer{ID: peer.ID(strconv.Itoa(i))})
		}
		remembered := len(c.departed)
		c.Network.mu.Unlock()
		if remembered != maxDeparted {
			t.Errorf("got %d remembered peers, want %d", remembered, maxDeparted)
		}
		requireWaiting("after many other peers")
		h.SetStreamHandler(statusProtocol, func(network.Stream) {})
		reconnect("the claimant to reconnect", func() bool { return c.remote(h.ID()) != nil })
		requireWaiting("without a new status")
		disconnect()
		requireWaiting("after another disconnection")
	})
}

// TestClosedConnectionDoesNotBlockSync checks that a claim from a closed connection is
// ignored, and that sync pauses a peer after it failed over a closed connection.
func TestClosedConnectionDoesNotBlockSync(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		c := start(t, newMemory(rules), nil)
		genesis := rules.GenesisState()
		conn, _ := twoConnections(t, c, genesis.Work)
		if err := conn.Close(); err != nil {
			t.Fatal(err)
		}
		r := c.remote(conn.RemotePeer())
		locked := func(f func() bool) bool {
			c.Network.mu.Lock()
			defer c.Network.mu.Unlock()
			return f()
		}
		await(t, "one connection to close", func() bool { return locked(func() bool { return len(r.conns) == 1 }) })
		big := chain.Work{}.Add(1 << 50)
		r.setStatus(conn, status{Agent: "test", Genesis: genesis.Tip.Hash, Height: 99, Tip: genesis.Tip.Hash, Work: big}, time.Time{}, 0)
		if locked(func() bool { return r.Head.Work == big }) {
			t.Error("want a claim from a closed connection ignored")
		}
		locked(func() bool { r.Head.Work, r.claimedOver = big, conn; return true })
		c.notify()
		await(t, "sync to pause the peer", func() bool { return c.reputation.Record(r.ID).PauseReason == reputation.ReasonBroken })
	})
}

// panickingReader panics when a block is read.
type panickingReader struct{ *memory }

func (panickingReader) RawBlock(chain.Hash) ([]byte, error) { panic("a bug") }

func TestPanicInHandlerEndsOnlyTheStream(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		m := fetchedChainOf(t, rules, 10, "a")
		a := start(t, m, panickingReader{m})
		b := start(t, newMemory(rules), nil)
		b.dial(t, a)
		await(t, "the panic", func() bool { return a.log.count("level=ERROR") > 0 })
		await(t, "a pause of the peer", func() bool { return b.peer(a).PauseReason == reputation.ReasonBroken })
		headers, err := b.askForHeaders(t.Context(), a)
		if err != nil || headers != 10 {
			t.Errorf("after the panic: got %d headers and error %v, want 10 and none", headers, err)
		}
	})
}

// realLedger returns a real ledger on an in-memory disk, with the blocks of m.
func realLedger(t testing.TB, m *memory) *ledger.Ledger {
	t.Helper()
	lock, err := store.LockDir("data", vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	st, err := store.Open(lock, m.rules, store.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := st.Close(); err != nil {
			t.Error(err)
		}
		if err := lock.Close(); err != nil {
			t.Error(err)
		}
	})
	l, err := ledger.Open(st, m.rules, ledger.Config{})
	if err != nil {
		t.Fatal(err)
	}
	var blocks []*chain.Block
	for _, hash := range m.best[1:] {
		blocks = append(blocks, m.blocks[hash])
	}
	if len(blocks) > 0 {
		if _, err := l.AddBlocks(chain.Source{Origin: chain.FromSync}, blocks...); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

// TestRealLedgersAgree syncs two forks and an empty node, and then publishes a block before
// its parent.
// A node makes an empty block from its header, and only the ledger compares the header with the lack of transactions.
func TestHeaderThatHidesItsTransactionsIsBlamed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		theirs := chainOf(t, rules, 2, "valid")
		h := child(theirs.Tip(), "invalid", records(rules, 1)...).Header
		h.TxCount = 0
		h.Hash = h.ComputeHash()
		must(theirs.AddBlocks(chain.Source{}, chain.NewBlock(h, nil)))
		l := realLedger(t, newMemory(rules))
		a, liar := start(t, newMemory(rules), l), start(t, theirs, nil)
		a.dial(t, liar)
		isBlame := func(e reputation.PeerEvent) bool { return e.Reason == reputation.ReasonBadBlocks }
		await(t, "the peer to be blamed", func() bool { return slices.ContainsFunc(a.peer(liar).Events, isBlame) })
		if got := l.Tip().Tip; got.Hash != h.PrevHash {
			t.Errorf("want only the two valid blocks, got height %d", got.Height)
		}
	})
}

func TestRealLedgersAgree(t *testing.T) {
	tier.Need(t, tier.Slow)
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		heavy, light, empty := chainOf(t, rules, 2000, "heavy"), chainOf(t, rules, 300, "light"), newMemory(rules)
		first, second, third := realLedger(t, heavy), realLedger(t, light), realLedger(t, empty)
		a, b, c := start(t, heavy, first), start(t, light, second), start(t, empty, third)
		b.dial(t, a)
		c.dial(t, b)
		want := heavy.Tip().Tip.Hash
		await(t, "one tip", func() bool { return second.Tip().Tip.Hash == want && third.Tip().Tip.Hash == want })

		awaitMesh(t, a, b)
		awaitMesh(t, b, c)
		parent := child(first.Tip(), "parent")
		after := first.Tip().Extend(&parent.Header)
		orphan := child(after, "orphan")
		if _, err := first.AddBlocks(chain.Source{Origin: chain.FromMiner}, parent, orphan); err != nil {
			t.Fatal(err)
		}
		for _, block := range []*chain.Block{orphan, parent} {
			if err := a.PublishBlock(t.Context(), block); err != nil {
				t.Fatal(err)
			}
		}
		await(t, "the orphan to become the tip", func() bool { return third.Tip().Tip.Hash == orphan.Hash })
	})
}
