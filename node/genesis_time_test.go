package node_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestNodeWaitsForTheGenesisTime(t *testing.T) {
	for _, consensus := range []string{"pow", "authority"} {
		synctest.Test(t, func(t *testing.T) {
			cfg := minerConfig()
			cfg.FS, cfg.Params.Timestamp = vfs.NewMem(), uint64(time.Now().Add(time.Minute).UnixMilli())
			address, err := node.Address(cfg)
			if err != nil {
				t.Fatal(err)
			}
			cfg.Params.Validators = chain.Validators{address: 1}
			var n simulated
			if consensus == "pow" {
				n = simulate(t, cfg)
			} else {
				cfg.Params.Consensus, cfg.Params.InitialDifficulty, cfg.Params.BlockIntervalMS = consensus, 1, 1000
				lan := simnet.NewNetwork(simnet.OneLAN(), 1)
				m := addMachine(t, lan)
				cfg.Listen, cfg.Libp2p = []string{"/ip4/" + m.Addr().String() + "/tcp/1"}, m.HostOptions()
				opened := nodetest.Open(t, cfg)
				synctest.Wait()
				n = simulated{nodetest.Run(t, opened), lan}
			}
			time.Sleep(time.Minute - time.Second)
			if why := n.Miner().State().Reason; n.State().Height > 0 || !strings.Contains(why, "genesis time") || node.Healthy(n.Checks()) {
				t.Errorf("%s: want a node that waits and is not ready, got height %d and %q", consensus, n.State().Height, why)
			}
			time.Sleep(7 * time.Second)
			if n.Ledger().Final().Height == 0 || !node.Healthy(n.Checks()) {
				t.Errorf("%s: want a final block after the genesis time, got %+v", consensus, n.Checks())
			}
		})
	}
}
