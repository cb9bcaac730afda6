package p2p

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

func TestNodesOfAnotherGenesisAreRefused(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := start(t, newMemory(testRules(t, "one")), nil)
		b := start(t, newMemory(testRules(t, "two")), nil)
		a.dial(t, b)
		for _, pair := range [][2]*testNode{{a, b}, {b, a}} {
			x, y := pair[0], pair[1]
			await(t, "the end of the connection", func() bool {
				return x.peer(y).Reason == reputation.ReasonOtherGenesis && !x.peer(y).DisconnectedAt.IsZero()
			})
			if !x.Banned(y.host.ID()) {
				t.Error("want a pause before the peer is dialled again, got none")
			}
			if len(x.NodesAndReaders()) != 0 {
				t.Error("want no handshake with a peer of another chain, got one")
			}
			if got := x.log.count(`level=INFO msg="peer refused"`); got != 1 {
				t.Errorf("the refusal was logged %d times at info, want 1", got)
			}
			for _, hash := range []chain.Hash{a.rules().Genesis().Hash, b.rules().Genesis().Hash} {
				if x.log.count(hash.String()) == 0 {
					t.Errorf("want genesis %s in the log", hash)
				}
			}
		}
		// The refusal of a peer that comes back is not logged again.
		a.dial(t, b)
		await(t, "the end of the second connection", func() bool { return len(a.host.Network().Peers()) == 0 })
		if got := a.log.count(`level=INFO msg="peer refused"`); got != 1 {
			t.Errorf("after the second connection the refusal was logged %d times, want 1", got)
		}
	})
}

func (a *testNode) rules() *chain.Rules { return a.memory.rules }

func TestBlocksAreGossiped(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b, c := startLine(t, rules)
		block := a.mine(t, 1, "a")
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, c, block.Hash)
		if src := c.sourceOf(block.Hash); src.Origin != chain.FromGossip || src.Peer != b.host.ID().String() {
			t.Errorf("got the block from %+v, want gossip from b", src)
		}
		// The block is counted after the ledger has stored it.
		await(t, "c to count one accepted block", func() bool { return slices.Contains(c.MessageCounts(), MessageCount{"blocks", "accept", "", 1}) })
	})
}

func TestTransactionsAreGossipedAndPoolsExchanged(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b, late := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		tx := rules.Sign(chain.Transaction{Data: "hello"}, make([]byte, 32))
		if _, err := a.AddTransaction(chain.Source{Origin: chain.FromAPI}, tx); err != nil {
			t.Fatal(err)
		}
		a.PublishTransaction(tx)
		await(t, "the transaction to reach b", func() bool { return len(b.TransactionIDs(10)) == 1 })
		late.dial(t, b)
		await(t, "the transaction to reach the late node", func() bool { return len(late.TransactionIDs(10)) == 1 })
	})
}

// joinWithoutHandshake connects a host that speaks only GossipSub, and returns the topic that
// it joined.
func joinWithoutHandshake(t testing.TB, to *testNode, topic string) *pubsub.Topic {
	t.Helper()
	h := newTestHost(t)
	ps, err := pubsub.NewGossipSub(t.Context(), h, pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign),
		pubsub.WithNoAuthor(), pubsub.WithMessageIdFn(messageID))
	if err != nil {
		t.Fatal(err)
	}
	joined, err := ps.Join(topic)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Connect(t.Context(), to.info()); err != nil {
		t.Fatal(err)
	}
	await(t, "gossip with a peer without a handshake", func() bool { return len(joined.ListPeers()) == 1 })
	return joined
}

func TestBlockIgnoredFromUnknownPeerIsAcceptedFromKnownPeer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, newMemory(rules), nil)
		b := start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		block := child(a.memory.Tip(), "only gossiped")
		if err := joinWithoutHandshake(t, b, topicBlocks).Publish(t.Context(), block.Compact()); err != nil {
			t.Fatal(err)
		}
		await(t, "the block of the unknown peer to be ignored", func() bool { return b.messageCount(topicBlocks, "ignore") == 1 })
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, block.Hash)
		if src := b.sourceOf(block.Hash); src.Origin != chain.FromGossip || src.Peer != a.host.ID().String() {
			t.Errorf("got the block from %+v, want gossip from a", src)
		}
	})
}

func TestMessagesOverOnePeersRateAreAcceptedFromAnother(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const burst = 200
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		c := start(t, newMemory(rules), nil)
		c.dial(t, a, b)
		awaitMesh(t, a, c)
		awaitMesh(t, b, c)
		limits := c.reputation.Limits(a.host.ID())
		limits.Blocks.SetBurst(0)
		limits.Ignored.SetLimit(0)
		limits.Ignored.SetBurst(0)
		var txs []*chain.Transaction
		for i := range burst {
			txs = append(txs, rules.Sign(chain.Transaction{Nonce: uint64(i)}, make([]byte, 32)))
		}
		block := child(a.memory.Tip(), "only gossiped")
		for _, n := range []*testNode{a, b} {
			if err := n.PublishBlock(t.Context(), block); err != nil {
				t.Fatal(err)
			}
			for _, tx := range txs {
				n.PublishTransaction(tx)
			}
			if n == a {
				await(t, "the other messages to be ignored", func() bool {
					return c.messageCount(topicTransactions, "ignore") == burst && c.messageCount(topicBlocks, "ignore") == 1
				})
			}
		}
		await(t, "all transactions", func() bool { return len(c.TransactionIDs(burst)) == burst })
		awaitTip(t, c, block.Hash)
		if d := c.eventOf(a, reputation.EventRefused); d.Reason != reputation.ReasonTooMany || c.eventOf(a, reputation.EventPenalized).Times != 0 {
			t.Errorf("want the peer refused for too many messages, and not penalized; got %+v", c.peer(a).Events)
		}
	})
}

// TestLargestBlockOfTheLargestChainIsGossipedAndFetched checks that every block that a genesis
// can allow fits into a gossip message and a line of the sync protocol.
func TestLargestBlockOfTheLargestChainIsGossipedAndFetched(t *testing.T) {
	simulate(t, func(t *testing.T) {
		params := testRules(t, "one").Params
		params.MaxBlockBytes = 8 << 20
		params.MaxDataBytes = params.MaxBlockBytes
		rules, err := chain.NewRules(params)
		if err != nil {
			t.Fatal(err)
		}
		larger := params
		larger.MaxBlockBytes++
		if larger.Check() == nil {
			t.Errorf("want a genesis with blocks of more than %d bytes rejected, got no error", params.MaxBlockBytes)
		}
		a, b, late := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		sign := func(nonce uint64, data int) *chain.Transaction {
			return rules.Sign(chain.Transaction{Nonce: nonce, Data: strings.Repeat("x", data)}, make([]byte, 32))
		}
		half := int(params.MaxBlockBytes / 2)
		filled := func(data int) *chain.Block { return child(a.memory.Tip(), "large", sign(0, half), sign(1, data)) }
		block := filled(int(params.MaxBlockBytes) - len(filled(0).Raw()))
		if got := uint64(len(block.Raw())); got != params.MaxBlockBytes {
			t.Fatalf("got a block of %d bytes, want %d", got, params.MaxBlockBytes)
		}
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, block.Hash)
		if src := b.sourceOf(block.Hash); src.Origin != chain.FromGossip {
			t.Errorf("got the block from %+v, want gossip", src)
		}
		late.dial(t, b)
		awaitTip(t, late, block.Hash)
	})
}

func TestInvalidBytesAreRejectedAndNotRelayed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b, c := startLine(t, rules)
		good := child(a.memory.Tip(), "good")
		for name, raw := range map[string][]byte{
			"white space": append([]byte(" "), good.Compact()...),
			"other hash":  []byte(strings.Replace(string(good.Compact()), `"hash":"`+good.Hash.String()[:4], `"hash":"ffff`, 1)),
		} {
			if err := a.gossip.blocks.Publish(t.Context(), raw); err != nil {
				t.Fatal(name, err)
			}
		}
		await(t, "two rejections", func() bool { return b.messageCount("blocks", "reject") == 2 })
		if _, err := a.AddBlocks(chain.Source{}, good); err != nil {
			t.Fatal(err)
		}
		if err := b.gossip.blocks.Publish(t.Context(), good.Compact()); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, c, good.Hash)
		if got := c.messageCount("blocks", "reject"); got != 0 {
			t.Errorf("%d invalid messages were relayed, want 0", got)
		}
	})
}

func (a *testNode) messageCount(topic, outcome string) uint64 {
	var sum uint64
	for _, c := range a.MessageCounts() {
		if c.Topic == topic && c.Outcome == outcome {
			sum += c.Count
		}
	}
	return sum
}

func TestUnknownParentStartsSync(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		// Without status exchanges, only the orphan shows that blocks are missing.
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		tip := a.mine(t, 5, "a")
		if err := a.PublishBlock(t.Context(), tip); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, tip.Hash)
		// A node announces a synced block to peers that connect later.
		c := start(t, newMemory(rules), nil)
		c.dial(t, b)
		awaitTip(t, c, tip.Hash)
	})
}

func TestUnresponsivePeersAreDisconnected(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, newMemory(rules), nil)
		b := start(t, newMemory(rules), nil)
		a.dial(t, b)
		await(t, "a handshake", func() bool { return a.peer(b).Kind.HasStatus() })
		b.host.RemoveStreamHandler(statusProtocol)
		b.host.RemoveStreamHandler(pulseProtocol)
		awaitWithin(t, 2*statusInterval, "the end of the connection", func() bool { return !a.peer(b).DisconnectedAt.IsZero() })
		if got := a.peer(b).Reason; got != reputation.ReasonNoAnswer {
			t.Errorf("got reason %q, want %q", got, reputation.ReasonNoAnswer)
		}
		if a.log.count(`level=INFO msg="peer disconnected"`) != 1 {
			t.Error("want one log line with the reason of the disconnection")
		}
	})
}

func TestPeerAgentIsPlainText(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, newMemory(rules), nil)
		b := start(t, newMemory(rules), nil, func(c *Config) { c.Agent = "\x1b[2Jnode/1 \u202e\r\nü\u0085" })
		a.dial(t, b)
		await(t, "a handshake", func() bool { return a.peer(b).Kind.HasStatus() })
		if got := a.peer(b).Agent; got != "[2Jnode/1 ü" {
			t.Errorf("got agent %q, want control characters removed", got)
		}
	})
}

func TestLargerBlocksHaveFewerValidators(t *testing.T) {
	t.Parallel()
	for size, want := range map[uint64]int{20_000: 64, 1 << 20: 64, 2 << 20: 32, 8 << 20: 8, 64 << 20: 4} {
		if got := blockCheckLimit(chain.Params{MaxBlockBytes: size}); got != want {
			t.Errorf("blocks of %d bytes: got %d validators, want %d", size, got, want)
		}
	}
}

// pausedLedger adds blocks only after release is closed.
type pausedLedger struct {
	*memory
	release chan struct{}
}

func (s pausedLedger) AddBlocks(src chain.Source, blocks ...*chain.Block) (int, error) {
	<-s.release
	return s.memory.AddBlocks(src, blocks...)
}

func TestBlockIsRelayedBeforeItIsStored(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		middle := newMemory(rules)
		disk := pausedLedger{middle, make(chan struct{})}
		a, b, c := start(t, newMemory(rules), nil), start(t, middle, disk), start(t, newMemory(rules), nil)
		release := sync.OnceFunc(func() { close(disk.release) })
		t.Cleanup(release) // before the node is closed
		a.dial(t, b)
		b.dial(t, c)
		awaitMesh(t, a, b)
		awaitMesh(t, b, c)
		block := child(a.memory.Tip(), "on its way")
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, c, block.Hash)
		if has, err := middle.Has(block.Hash); has || err != nil {
			t.Fatalf("want a block that is not stored yet, got %t, %v", has, err)
		}
		release()
		awaitTip(t, b, block.Hash)
	})
}

// TestBlocksDroppedByBusyLedgerAreFetchedAtOnce relays more blocks than can wait for the
// ledger. No later block or status shows that some are missing.
func TestBlocksDroppedByBusyLedgerAreFetchedAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		m := newMemory(rules)
		disk := pausedLedger{m, make(chan struct{})}
		a, b := start(t, newMemory(rules), nil), start(t, m, disk)
		release := sync.OnceFunc(func() { close(disk.release) })
		t.Cleanup(release) // before the node is closed
		a.dial(t, b)
		awaitMesh(t, a, b)
		var last *chain.Block
		for i := range blockCheckLimit(rules.Params) + 10 {
			last = a.mine(t, 1, "a")
			if err := a.PublishBlock(t.Context(), last); err != nil {
				t.Fatal(err)
			}
			await(t, "the block to be relayed", func() bool { return b.messageCount(topicBlocks, "accept") == uint64(i+1) })
		}
		release()
		awaitTip(t, b, last.Hash)
		if got := b.gossip.blockCounts(); got.DroppedAfterRelay == 0 || got.LastDrop.Reason != "queue full" {
			t.Errorf("want the blocks counted as dropped, got %+v", got)
		}
	})
}

// TestMissingParentIsFetchedOncePeerHasStoredIt covers a peer that relays a block before it
// has stored the parent, and so cannot serve the parent yet.
func TestMissingParentIsFetchedOncePeerHasStoredIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		m := newMemory(rules)
		disk := pausedLedger{m, make(chan struct{})}
		a, b := start(t, newMemory(rules), nil), start(t, m, disk)
		release := sync.OnceFunc(func() { close(disk.release) })
		t.Cleanup(release) // before the node is closed
		a.dial(t, b)
		awaitMesh(t, a, b)
		parent := a.mine(t, 1, "a")
		if err := a.PublishBlock(t.Context(), parent); err != nil {
			t.Fatal(err)
		}
		await(t, "the parent to be relayed", func() bool { return b.messageCount(topicBlocks, "accept") == 1 })
		late := start(t, newMemory(rules), nil)
		late.dial(t, b)
		awaitMesh(t, late, b)
		block := a.mine(t, 1, "a")
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		await(t, "the block to be ignored because its parent is unknown", func() bool { return late.messageCount(topicBlocks, "ignore") == 1 })
		ignored := time.Now()
		await(t, "a status that does not show the block yet", func() bool {
			late.Network.mu.Lock()
			defer late.Network.mu.Unlock()
			return late.remotes[b.host.ID()].timed.After(ignored)
		})
		release()
		awaitTip(t, late, block.Hash)
	})
}

// blockingLedger blocks the validation of blocks from gossip until the test ends.
type blockingLedger struct {
	*memory
	validating *atomic.Int32
	end        chan struct{}
}

func (s blockingLedger) CheckBlock(src chain.Source, b *chain.Block) error {
	if src.Origin == chain.FromGossip {
		s.validating.Add(1)
		<-s.end
	}
	return s.memory.CheckBlock(src, b)
}

// TestFullValidationQueueDelaysNoOtherMessages keeps all validators of blocks busy. Further blocks
// are dropped and counted, and arrive by sync. The node still publishes its own blocks and accepts
// transactions.
func TestFullValidationQueueDelaysNoOtherMessages(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const excess = 5
		rules := testRules(t, "one")
		s := blockingLedger{newMemory(rules), &atomic.Int32{}, make(chan struct{})}
		a, b := start(t, newMemory(rules), nil), start(t, s.memory, s)
		t.Cleanup(sync.OnceFunc(func() { close(s.end) })) // before the node is closed
		a.dial(t, b)
		awaitMesh(t, a, b)
		publish := func(from *testNode, block *chain.Block) {
			t.Helper()
			if err := from.PublishBlock(t.Context(), block); err != nil {
				t.Fatal(err)
			}
		}
		for i := range blockCheckLimit(rules.Params) {
			publish(a, child(rules.GenesisState(), strconv.Itoa(i)))
		}
		await(t, "the limit of concurrent checks to be reached", func() bool { return int(s.validating.Load()) == blockCheckLimit(rules.Params) })
		for range excess {
			publish(a, a.mine(t, 1, "excess"))
		}
		await(t, "the other blocks to be counted as dropped", func() bool { return b.messageCount(topicBlocks, "dropped") == excess })
		awaitTip(t, b, a.memory.Tip().Tip.Hash)

		own := child(b.memory.Tip(), "own")
		publish(b, own)
		awaitTip(t, a, own.Hash)
		if src := a.sourceOf(own.Hash); src.Origin != chain.FromGossip {
			t.Errorf("got its own block from %+v, want gossip", src)
		}
		a.PublishTransaction(rules.Sign(chain.Transaction{Data: "not delayed"}, make([]byte, 32)))
		await(t, "a transaction", func() bool { return b.messageCount(topicTransactions, "accept") == 1 })
	})
}

// panickingLedger panics on blocks and transactions with the data "panic".
type panickingLedger struct{ *memory }

func (t panickingLedger) CheckBlock(src chain.Source, b *chain.Block) error {
	if b.Data == "panic" {
		panic("a bug in validating blocks")
	}
	return t.memory.CheckBlock(src, b)
}

func (t panickingLedger) AddTransaction(src chain.Source, tx *chain.Transaction) (bool, error) {
	if tx.Data == "panic" {
		panic("a bug in validating transactions")
	}
	return t.memory.AddTransaction(src, tx)
}

func (t panickingLedger) AddEach(src chain.Source, txs []*chain.Transaction) ([]bool, []error) {
	if slices.ContainsFunc(txs, func(tx *chain.Transaction) bool { return tx.Data == "panic" }) {
		panic("a bug in validating transactions")
	}
	return t.memory.AddEach(src, txs)
}

// TestPanicInValidatorDropsOnlyThatMessage also checks that repeated panics are logged only a
// few times, and that the sender is not penalized.
func TestPanicInValidatorDropsOnlyThatMessage(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		m := newMemory(rules)
		a, b := start(t, newMemory(rules), nil), start(t, m, panickingLedger{m})
		a.dial(t, b)
		awaitMesh(t, a, b)
		next := a.memory.Tip()
		for i := range 3 {
			bad := child(next, "panic")
			next = next.Extend(&bad.Header)
			if err := a.PublishBlock(t.Context(), bad); err != nil {
				t.Fatal(err)
			}
			tx := rules.Sign(chain.Transaction{Data: "panic", Nonce: uint64(i)}, make([]byte, 32))
			a.PublishTransaction(tx)
		}
		await(t, "the panics", func() bool {
			return b.messageCount(topicBlocks, "ignore") == 3 && b.messageCount(topicTransactions, "ignore") == 3
		})
		good := child(a.memory.Tip(), "good")
		if err := a.PublishBlock(t.Context(), good); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, good.Hash)
		if got := b.log.count("level=ERROR"); got == 0 || got > 3 {
			t.Errorf("got %d log lines for 6 panics, want 1 to 3", got)
		}
		if events := b.peer(a).Events; len(events) != 0 {
			t.Errorf("want no events of the sender, got %+v", events)
		}
	})
}
