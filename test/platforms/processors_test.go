package platforms_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// A Haswell has AVX2, but neither AVX-512 nor the SHA instructions. A Nehalem has no AVX at all.
func TestOlderProcessorsMineValidBlocks(t *testing.T) {
	tier.Need(t, tier.Long)
	for _, model := range []string{"Haswell", "Nehalem"} {
		t.Run(model, func(t *testing.T) {
			m := newMachine(t, "linux", "amd64")
			m.runner = []string{m.need("qemu-x86_64", "qemu-user"), "-cpu", model}
			m.install()
			m.run("genesis", "new", "old.json", "--chain-id", "old", "--difficulty", "100000")
			n := m.startNode("--genesis", "old.json", "--data-dir", "node", "--mine-alone")
			n.await("a mined block", func() bool { return n.status().Height > 0 })
			n.stop()
			m.run("chain", "verify", "--data-dir", "node")
		})
	}
}
