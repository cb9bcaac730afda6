package nodetest_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestNodesInOneProcessAgree(t *testing.T) {
	cfg := nodetest.Config()
	first := nodetest.Start(t, cfg)
	cfg.Bootstrap, cfg.Mine, cfg.MaxHashrate = []string{first.Addrs()[0]}, true, 20_000
	second := nodetest.Start(t, cfg)
	nodetest.AwaitPeers(t, 1, first, second)
	nodetest.AwaitHeight(t, 2, first, second)
	nodetest.AwaitOneTip(t, 3, first, second)
	second.Stop()
}

func TestProcessesAgreeAndKeepTheirIdentity(t *testing.T) {
	tier.Need(t, tier.Processes)
	program := nodetest.Build(t)
	first := nodetest.StartProcess(t, program, "--mine-alone", "--max-hashrate", "50000")
	second := nodetest.StartProcess(t, program, "--mine=false", "--bootstrap", first.Addr())
	nodetest.AwaitPeers(t, 1, first, second)
	nodetest.AwaitOneTip(t, 0, first, second)
	id := first.Status().PeerID
	first.Stop()
	first.Start(t)
	if got := first.Status().PeerID; got != id {
		t.Errorf("want peer id %s after a restart, got %s", id, got)
	}
}
