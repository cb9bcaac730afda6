package node_test

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func demand(t *testing.T, n *node.Node, count int) int {
	t.Helper()
	blocks, err := n.MineOnDemand(t.Context(), node.Demand{Parent: n.Ledger().Tip().Tip.Hash, Miner: n.MinerAddress(), Count: count})
	succeed(t, err)
	return len(blocks)
}

func TestNodeMinesOnDemandOnlyWhatIsCheapAndWithinItsHashrate(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*node.Config)
		want   int
	}{
		"a low difficulty":              {func(*node.Config) {}, 2},
		"a higher difficulty":           {func(c *node.Config) { c.Params.InitialDifficulty = 1001 }, 0},
		"a limit at a fixed difficulty": {func(c *node.Config) { c.MaxHashrate = 1 }, 2},
		"a chain that retargets":        {func(c *node.Config) { c.Params.RetargetWindow = 20 }, 2},
		"a limit on such a chain":       {func(c *node.Config) { c.Params.RetargetWindow = 20; c.MaxHashrate = 1 }, 0},
		"a rule against the second block": {func(c *node.Config) {
			c.CheckHeader = func(h chain.Header) error {
				if h.Height > 1 {
					return errors.New("one is enough")
				}
				return nil
			}
		}, 1},
	} {
		cfg := nodetest.Config()
		cfg.Params.InitialDifficulty = 10
		c.change(&cfg)
		n := nodetest.Open(t, cfg)
		if got := demand(t, n, 2); got != c.want || n.Ledger().Tip().Tip.Height != uint64(got) {
			t.Errorf("%s: want %d blocks, got %d", name, c.want, got)
		}
	}
}

func TestBlocksOnDemandUseAtMostHalfOfThePermittedDrift(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) }) // until the last timeouts of libp2p have ended
		cfg := nodetest.Config()
		cfg.Params.InitialDifficulty = 1
		n := simulate(t, cfg).Node.Node
		half := time.Duration(cfg.Params.MaxAheadMS()/2) * time.Millisecond
		tip := n.Ledger().Tip()
		h := tip.NextHeader(n.MinerAddress(), "", uint64(time.Now().Add(half).UnixMilli()))
		h.Hash = h.ComputeHash()
		succeed(t, n.SubmitBlock(t.Context(), chain.NewBlock(h, nil)))
		demand(t, n, 50)
		if ahead := time.Until(time.UnixMilli(int64(n.Ledger().Tip().Tip.Timestamp))); ahead > half {
			t.Errorf("want the tip at most %s ahead, got %s", half, ahead)
		}
	})
}

func TestGuestOfTheNodeOrOfItsPeerMissesNoBlockOnDemand(t *testing.T) {
	tier.Need(t, tier.Slow)
	for _, isAtPeer := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Hour) }) // until the last timeouts of libp2p have ended
			cfg := nodetest.Config()
			cfg.Params.InitialDifficulty = 1
			n := simulate(t, cfg)
			host := n
			if isAtPeer {
				m := addMachine(t, n.lan)
				cfg.Listen = []string{fmt.Sprintf("/ip4/%s/tcp/1", m.Addr())}
				cfg.Libp2p = m.HostOptions()
				cfg.Bootstrap = n.Addrs()[:1]
				peer := nodetest.Open(t, cfg)
				synctest.Wait()
				host = simulated{nodetest.Run(t, peer), n.lan}
			}
			blocks := dialAsGuest(t, host)
			var received atomic.Int32
			go func() {
				for _, err := blocks.Next(t.Context()); err == nil; _, err = blocks.Next(t.Context()) {
					received.Add(1)
				}
			}()
			const wanted = 1100
			for left := wanted; left > 0; {
				mined := demand(t, n.Node.Node, min(left, 1000))
				if isAtPeer && mined != 1 {
					t.Fatalf("want one block at a time beside a peer, got %d", mined)
				}
				left -= mined
			}
			time.Sleep(time.Minute)
			if got := received.Load(); got != wanted {
				t.Errorf("at a peer %t: want %d blocks, got %d", isAtPeer, wanted, got)
			}
		})
	}
}
