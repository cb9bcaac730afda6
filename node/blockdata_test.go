package node_test

import (
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// dataConfig returns the settings of a lone miner that asks a function for its data.
func dataConfig(next func(parent chain.Header) (string, bool)) node.Config {
	cfg := nodetest.Config()
	cfg.Mine = true
	cfg.MineAlone = true
	cfg.BlockData = "replaced"
	cfg.NextBlockData = next
	return cfg
}

func requireTipData(t *testing.T, n simulated, height uint64, data string) {
	t.Helper()
	if tip := n.Ledger().Tip().Tip; tip.Height != height || tip.Data != data {
		t.Fatalf("want block %d with %q, got block %d with %q, and the miner's state %+v", height, data, tip.Height, tip.Data, n.Miner().State())
	}
}

func TestMinerMinesTheDataOfTheProgramAndRestsWithoutAny(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start func(node.Config) simulated) {
		var last atomic.Uint64
		n := start(dataConfig(func(parent chain.Header) (string, bool) {
			return strings.Repeat("é", 128-int(parent.Height)), parent.Height < last.Load()
		}))
		time.Sleep(90 * time.Second) // A paused miner would cause a warning by now.
		requireTipData(t, n, 0, n.Rules().Genesis().Data)
		if state := n.Miner().State(); state.Cause != miner.NoTransactions {
			t.Errorf("want a resting miner, got %+v", state)
		}
		for _, warning := range n.Warnings() {
			if warning.Code == "mining_paused" {
				t.Errorf("want no warning about the miner, got %+v", warning)
			}
		}
		last.Store(2)
		time.Sleep(2 * time.Second)
		requireTipData(t, n, 2, strings.Repeat("é", 127))
	})
}

func TestDataIsNeverMinedOnAnotherParent(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, start func(node.Config) simulated) {
		overtaken := make(chan struct{})
		n := start(dataConfig(func(parent chain.Header) (string, bool) {
			<-overtaken
			return "after " + parent.Data, parent.Height < 2
		}))
		synctest.Wait()
		grow(t, n.Node, "a rival")
		close(overtaken)
		time.Sleep(time.Second)
		requireTipData(t, n, 2, "after a rival")
	})
}

func TestMinerSaysWhyItRefusesTheDataOfTheProgram(t *testing.T) {
	for name, data := range map[string]string{"too long": strings.Repeat("x", 257), "no UTF-8": "\xff"} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, start func(node.Config) simulated) {
				n := start(dataConfig(func(chain.Header) (string, bool) { return data, true }))
				time.Sleep(time.Second)
				if reason := n.Miner().State().Reason; !strings.Contains(reason, "NextBlockData: want at most 256 bytes of UTF-8") {
					t.Errorf("want the limit as the reason, got %q", reason)
				}
			})
		})
	}
}
