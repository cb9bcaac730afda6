package p2p

import (
	"crypto/rand"
	"encoding/base64"
	"iter"
	"slices"
	"testing"
	"testing/synctest"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
)

var fromMiner = chain.Source{Origin: chain.FromMiner}

// stalledSchedule holds up GossipSub's event loop until the channel is closed.
type stalledSchedule chan struct{}

func (stalledSchedule) AddRPC(peer.ID, string, *pubsub.RPC) {}

func (s stalledSchedule) All() iter.Seq2[peer.ID, *pubsub.RPC] {
	return func(func(peer.ID, *pubsub.RPC) bool) { <-s }
}

func TestFullQueueOfGossipSubDoesNotHoldTheLedgersLock(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const count = 40 // GossipSub queues 32 messages for its event loop.
		rules := testRules(t, "one")
		l := realLedger(t, newMemory(rules))
		a := start(t, newMemory(rules), l)
		mined := chainOf(t, rules, count, "mined")
		var blocks []*chain.Block
		for _, hash := range mined.best[1:] {
			blocks = append(blocks, mined.blocks[hash])
		}
		synctest.Wait()
		stall := make(stalledSchedule)
		must(0, a.gossip.pubsub.PublishBatch(&pubsub.MessageBatch{}, func(o *pubsub.BatchPublishOptions) error {
			o.Strategy = stall
			return nil
		}))
		synctest.Wait()

		done := make(chan error, 1)
		go func() { done <- a.AddAndPublish(t.Context(), fromMiner, blocks...) }()
		synctest.Wait()
		if len(done) > 0 {
			t.Error("want the blocks to wait for GossipSub, but it has taken all")
		}
		if height := l.Tip().Tip.Height; height != count || l.Busy() > 0 {
			t.Errorf("want an idle ledger at height %d, got height %d, busy for %v", count, height, l.Busy())
		}
		close(stall)
		if err := <-done; err != nil || a.messageCount(topicBlocks, "own") != count {
			t.Errorf("want %d blocks published, got %+v and %v", count, a.MessageCounts(), err)
		}
	})
}

func TestPeerThatReadsNoGossipDoesNotHoldTheLedgersLock(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		l := realLedger(t, newMemory(rules))
		a := start(t, newMemory(rules), l)
		deaf := start(t, newMemory(rules), nil, func(cfg *Config) { cfg.MaySync = func(peer.ID) bool { return false } })
		for _, id := range gossipProtocols {
			deaf.host.SetStreamHandler(id, func(network.Stream) {})
		}
		deaf.dial(t, a)
		await(t, "the peer to join the mesh", func() bool { return slices.Contains(a.Mesh(), deaf.host.ID()) })

		// Virtual time stands still during this loop, so no timeout can free the ledger.
		for nonce := uint64(0); a.messageCount(topicBlocks, "unsent") == 0; nonce++ {
			if nonce > 2*outboundQueue {
				t.Fatalf("the peer's queue does not fill: %+v", a.MessageCounts())
			}
			noise := make([]byte, 3000)
			_, _ = rand.Read(noise) // It never fails.
			tx := rules.Sign(chain.Transaction{Nonce: nonce, Data: base64.StdEncoding.EncodeToString(noise)}, make([]byte, 32))
			b := child(l.Tip(), "", tx)
			done := make(chan error, 1)
			go func() { done <- a.AddAndPublish(t.Context(), fromMiner, b) }()
			synctest.Wait()
			if len(done) == 0 || l.Busy() > 0 {
				t.Fatalf("block %d waits for the peer", b.Height)
			}
			must(0, <-done)
		}
	})
}
