package p2p

import (
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/wiring"
)

func TestTopicBlocksKeepsItsOutcomesAndItsLastRejection(t *testing.T) {
	simulate(t, func(t *testing.T) {
		rules := testRules(t, "one")
		a := start(t, newMemory(rules), nil, func(c *Config) { c.Agent = "test/1 mallory" })
		b := start(t, newMemory(rules), nil)
		a.dial(t, b)
		awaitMesh(t, a, b)
		counts := wiring.Of(b.Network).BlocksTopic

		good := child(a.memory.Tip(), "good")
		if err := a.PublishBlock(t.Context(), good); err != nil {
			t.Fatal(err)
		}
		awaitTip(t, b, good.Hash)
		b.gossip.countRejection(topicTransactions, "signature", a.host.ID())
		b.gossip.countRejection("unknown", "signature", a.host.ID())
		if got := counts(); got.Accept != 1 || got.Reject != 0 || got.LastRejection != nil || len(b.gossip.lastRejection) != 1 {
			t.Errorf("after a valid block: got %+v", got)
		}

		// The second forgery gets its sender banned.
		for i, raw := range []string{" " + string(good.Compact()), strings.Replace(string(good.Compact()), "good", "evil", 1)} {
			if err := a.gossip.blocks.Publish(t.Context(), []byte(raw)); err != nil {
				t.Fatal(err)
			}
			await(t, "a rejection", func() bool { return counts().Reject == uint64(i+1) })
		}
		await(t, "the ban", func() bool { return b.remote(a.host.ID()) == nil })
		last := counts().LastRejection
		if last.Rule != string(chain.RuleHash) || last.Peer != a.host.ID().String() || last.Agent != "test/1 mallory" || time.Since(last.At) > time.Minute {
			t.Errorf("got %+v", last)
		}

		// A check can end after its sender has left.
		b.gossip.countRejection(topicBlocks, "late", a.host.ID())
		if last := counts().LastRejection; last.Rule != "late" || last.Agent != "test/1 mallory" {
			t.Errorf("after the sender has left: got %+v", last)
		}
	})
}
