package node

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

func TestEachCauseThatStopsBlocksStopsExternalMinersExceptThoseOfTheOwnMiner(t *testing.T) {
	for _, mine := range []bool{true, false} {
		cfg := DefaultConfig()
		cfg.MDNS = false
		cfg.Mine = mine
		n, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Close() })
		for _, cause := range condition.Causes() {
			probe := n.conditions[cause]
			n.conditions[cause] = func() string { return "the cause holds" }
			var wantCode, wantWhy string
			isAboutOwnMiner := cause == condition.Starting || cause == condition.PausedByUser
			if row := cause.Row(); row.Effects&condition.NoBlocks != 0 && !isAboutOwnMiner {
				wantCode, wantWhy = row.Code, "the cause holds"
			}
			if code, why := n.NoExternalMining(); code != wantCode || why != wantWhy {
				t.Errorf("mining %t, cause %d: want %q and %q, got %q and %q", mine, cause, wantCode, wantWhy, code, why)
			}
			n.conditions[cause] = probe
		}
	}
}

func TestOwnMinerStillWaitsForPeersAfterAnExternalOneHasAsked(t *testing.T) {
	n := openWith(t, condition.Starting)
	n.NoExternalMining()
	if !n.policy.update() {
		t.Error("the own miner no longer waits")
	}
}

func TestNodeThatLeavesMiningToOthersIsCutOffUnlessItMinesAlone(t *testing.T) {
	for isAlone, want := range map[bool]string{true: "", false: "no_peers"} {
		cfg := DefaultConfig()
		cfg.MDNS = false
		cfg.Mine = false
		cfg.MineAlone = isAlone
		n, err := Open(cfg)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = n.Close() })
		if code, _ := n.CutOff(); code != want {
			t.Errorf("alone %t: want %q, got %q", isAlone, want, code)
		}
	}
}
