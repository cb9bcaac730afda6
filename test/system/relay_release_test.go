package system_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestTransactionsAreRelayedToAndFromEachRelease counts only what is relayed, and not what a node finds in its peer's mempool.
func TestTransactionsAreRelayedToAndFromEachRelease(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	releases.Each(t, releases.Newest(), func(t *testing.T, release string) {
		program := releasedProgram(t, release)
		w := newWorkload(t, 0, 1000)
		current := start(t, "current", "--genesis", w.genesis, "--mine=false")
		old := newProcess(t, release, t.TempDir(), "--genesis", w.genesis, "--mine=false", "--bootstrap", current.Addr())
		old.Program = []string{program}
		old.run()
		var unsent []*chain.Transaction
		current.await("a relayed transaction in each direction", func() bool {
			requireNoPenalty(t, current, old)
			if len(unsent) == 0 {
				unsent = w.transactions(len(w.seeds))
			}
			// A transaction that is submitted before the nodes have a stream is not relayed, so others follow it.
			for _, p := range []*process{current, old} {
				if _, err := p.API.Submit(t.Context(), unsent[0]); err != nil {
					t.Fatal(err)
				}
				unsent = unsent[1:]
			}
			const accepted = `"accept".*topic="transactions"`
			return current.countsAny(accepted) != nil && old.countsAny(accepted) != nil
		})
	})
}
