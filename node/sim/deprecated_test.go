package sim_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/node/sim"
)

func TestDeprecatedNamesConfigureASimulation(t *testing.T) {
	cfg := sim.Config{HashPower: sim.Same(3), Latencies: sim.FiveRegions()}
	if cfg.HashPower(7) != 3 || len(cfg.Latencies) != 5 || len(sim.OneLAN()) != 1 {
		t.Errorf("got power %v, regions %v and LAN %v", cfg.HashPower(7), cfg.Latencies, sim.OneLAN())
	}
}
