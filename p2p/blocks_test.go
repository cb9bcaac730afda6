package p2p

import (
	"strings"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// manyRecords make a block so large that it travels compact.
const manyRecords = 70

// records returns signed transactions of one sender.
func records(rules *chain.Rules, count int) []*chain.Transaction {
	txs := make([]*chain.Transaction, count)
	for i := range txs {
		txs[i] = rules.Sign(chain.Transaction{Nonce: uint64(i)}, make([]byte, 32))
	}
	return txs
}

// fillPools adds a copy of each transaction to the pool of each node.
func fillPools(t *testing.T, txs []*chain.Transaction, nodes ...*testNode) {
	t.Helper()
	for _, n := range nodes {
		for _, tx := range txs {
			if _, err := n.memory.AddTransaction(chain.Source{}, chain.NewTransaction(*tx)); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// withhold makes a node refuse all sync requests.
func (a *testNode) withhold() {
	a.host.RemoveStreamHandler(syncProtocol)
	a.host.RemoveStreamHandler(compressedProtocol)
}

// drip makes a node answer all sync requests with one byte a second, without end.
func (a *testNode) drip() {
	a.withhold()
	a.host.SetStreamHandler(syncProtocol, func(st network.Stream) {
		for range time.Tick(time.Second) {
			if _, err := st.Write([]byte("{")); err != nil {
				return
			}
		}
	})
}

func TestBlocksAreRebuiltFromThePool(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		txs := records(rules, manyRecords)
		a := start(t, newMemory(rules), nil)
		a.withhold() // so that b gets nothing else from it
		b := start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		fillPools(t, txs, b)
		block := child(a.memory.Tip(), "known", txs...)
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, block.Hash)
		if src := b.sourceOf(block.Hash); src.Origin != chain.FromGossip {
			t.Errorf("got the block from %+v, want gossip", src)
		}
	})
}

func TestMissingTransactionsAreFetchedFromTheSender(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		txs := records(rules, manyRecords)
		a, b, c := startLine(t, rules)
		fillPools(t, txs[:7], b)
		fillPools(t, txs[5:], c)
		block := child(a.memory.Tip(), "partly known", txs...)
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, c, block.Hash)
		if src := c.sourceOf(block.Hash); src.Origin != chain.FromGossip || src.Peer != b.host.ID().String() {
			t.Errorf("got the block from %+v, want gossip from b", src)
		}
	})
}

// TestWithheldTransactionsAreFetchedFromOtherPeers publishes a block at a peer that does not
// send its transactions.
func TestWithheldTransactionsAreFetchedFromOtherPeers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		txs := records(rules, manyRecords)
		a := start(t, newMemory(rules), nil)
		a.withhold()
		b, c := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		b.dial(t, c)
		awaitMesh(t, a, b)
		awaitMesh(t, b, c)
		block := child(a.memory.Tip(), "withheld", txs...)
		c.gossip.recent.Add(block.Hash, block.Raw()) // as if it had relayed it
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, block.Hash)
		if src := b.sourceOf(block.Hash); src.Origin != chain.FromGossip {
			t.Errorf("got the block from %+v, want gossip", src)
		}
		for _, n := range []*testNode{a, c} {
			if d := b.eventOf(n, reputation.EventPenalized); d.Times != 0 {
				t.Errorf("want no penalty, got %+v", d)
			}
		}
	})
}

// TestSenderOfWrongShortIDsIsPenalized changes one digit, so that the block lacks a transaction
// that the node has.
func TestSenderOfWrongShortIDsIsPenalized(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		txs := records(rules, manyRecords)
		a, b, c := startLine(t, rules)
		fillPools(t, txs, b, c)
		block := child(a.memory.Tip(), "good", txs...)
		good := string(block.Compact())
		at := strings.Index(good, `"tx_ids":"`) + len(`"tx_ids":"`)
		digit := "0"
		if good[at] == '0' {
			digit = "1"
		}
		a.gossip.recent.Add(block.Hash, block.Raw())
		if err := a.gossip.blocks.Publish(t.Context(), []byte(good[:at]+digit+good[at+1:])); err != nil {
			t.Fatal(err)
		}
		await(t, "the message to be rejected", func() bool { return b.messageCount(topicBlocks, "reject") == 1 })
		if d := b.eventOf(a, reputation.EventPenalized); d.Reason != reputation.ReasonBadBlock {
			t.Errorf("want a penalty for a bad block, got %+v", d)
		}
		if err := a.PublishBlock(t.Context(), block); err != nil { // the block itself is valid
			t.Fatal(err)
		}
		awaitTip(t, c, block.Hash)
		if d := c.eventOf(b, reputation.EventPenalized); d.Times != 0 {
			t.Errorf("want no penalty for the relaying peer, got %+v", d)
		}
	})
}

// confused is a ledger that takes one transaction for another, as if their short ids were equal.
type confused struct {
	*memory
	other *chain.Transaction
}

func (c confused) FillBlock(b *chain.CompactBlock) error {
	err := c.memory.FillBlock(b)
	b.Set(0, c.other)
	return err
}

func TestTransactionWithTheSameShortIDDoesNoHarm(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		txs := records(rules, manyRecords)
		m := newMemory(rules)
		a, b := start(t, newMemory(rules), nil), start(t, m, confused{m, records(rules, manyRecords+1)[manyRecords]})
		a.dial(t, b)
		awaitMesh(t, a, b)
		fillPools(t, txs, b)
		block := child(a.memory.Tip(), "good", txs...)
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, block.Hash)
		if src := b.sourceOf(block.Hash); src.Origin != chain.FromGossip || b.eventOf(a, reputation.EventPenalized).Times != 0 {
			t.Errorf("got the block from %+v and events %+v, want gossip and no penalty", src, b.peer(a).Events)
		}
	})
}

func TestSenderThatDripsTransactionsDoesNotHoldUpTheBlock(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b, c := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.drip()
		b.dial(t, a, c)
		awaitMesh(t, a, b)
		awaitMesh(t, b, c)
		block := child(a.memory.Tip(), "dripped", records(rules, manyRecords)...)
		if _, err := c.memory.AddBlocks(chain.Source{}, block); err != nil {
			t.Fatal(err)
		}
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, block.Hash)
	})
}

// GossipSub keeps each message for seconds. With their blocks, that would be most of a busy node's memory.
func TestGossipDoesNotKeepABlockThatWasAdded(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a, b := start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		messages := must(b.gossip.blocks.Subscribe())
		defer messages.Cancel()
		block := child(a.memory.Tip(), "one", records(rules, 1)...)
		if err := a.PublishBlock(t.Context(), block); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, block.Hash)
		if kept := must(messages.Next(t.Context())).ValidatorData.(*checkedBlock); kept.Block != nil {
			t.Errorf("the message still has block %d", kept.Height)
		}
	})
}
