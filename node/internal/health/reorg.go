package health

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// DeepReorg returns the note about a reorg that may have reverted settled transactions. fork is the last block that has
// stayed, and old the tip that was reverted. mayPin is false if the node's own pin may have ruled out the old branch.
func DeepReorg(fork, old chain.Cursor, age time.Duration, mayPin bool) Check {
	detail := fmt.Sprintf("%s ago, a reorg reverted the %d blocks after block %d, which may have had settled transactions",
		max(age, 0).Round(time.Second), old.Height-fork.Height, fork.Height)
	fix := "lp2pnode forks shows which transactions are lost"
	if mayPin {
		fix += fmt.Sprintf("; if somebody has rewritten the history, return to the old branch with --trust %s", old.Hash)
	}
	return Check{Name: "reorg", Code: "deep_reorg", Detail: detail, Fix: fix}
}
