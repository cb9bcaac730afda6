package bootstrap

import (
	"runtime"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestMain runs the simulations on one processor, because a synctest bubble is faster on one than on two.
func TestMain(m *testing.M) {
	if tier.Asked(tier.Simulation) {
		runtime.GOMAXPROCS(1)
	}
	m.Run()
}
