package system_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// BenchmarkDeepReorg measures a node that reverts so many empty blocks, and applies one more than that. It has stored the other
// branch before, as it does during a sync, and then gets the deciding block. The larger case takes some minutes.
func BenchmarkDeepReorg(b *testing.B) {
	var smallest float64
	for _, blocks := range []int{30_000, 300_000} {
		b.Run(fmt.Sprint("blocks=", blocks), func(b *testing.B) {
			for b.Loop() {
				first := newWorkload(b, blocks, 2)
				second := *first
				second.payees = first.payees[1:] // Its blocks have another miner.
				n := start(b, "node", "--genesis", first.genesis, "--mine=false")
				n.Stop()
				first.grow(b, n.Dir, blocks, 0)
				second.grow(b, n.Dir, blocks, 0)
				deciding := filepath.Join(b.TempDir(), "block.json")
				if err := os.WriteFile(deciding, second.next(nil).Raw(), 0o600); err != nil {
					b.Fatal(err)
				}
				n.run()
				pid := n.PID()
				before := processorTimeOf(b, pid)
				_ = exec.Command("lp2pnode", "chain", "submit", deciding, "--data-dir", n.Dir).Run() // It may give up before the node has finished.
				for tick := time.Tick(100 * time.Millisecond); n.status().Tip != second.state.Tip.Hash.String(); {
					<-tick
				}
				took := (processorTimeOf(b, pid) - before).Seconds()
				if smallest == 0 {
					smallest = took
				}
				report(b, map[string]float64{"cpu-s": took, "peak-MB": peakMB(pid), "of-smallest": took / smallest})
				n.Stop()
			}
		})
	}
}
