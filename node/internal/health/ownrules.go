package health

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// BrokenRule is the lowest of the checked blocks that breaks a rule of the embedding program.
type BrokenRule struct {
	Height      uint64
	CheckedFrom uint64 // the height of the lowest block that was checked
	Reason      string
	Dir         string // the data directory
}

// RuleBroken returns a warning about a stored block, or nothing for nil. Its advice begins with the rule's height,
// because a rollback would cost the valid history of a chain that is older than the rule.
func RuleBroken(b *BrokenRule) []Check {
	if b == nil {
		return nil
	}
	block := fmt.Sprint("block ", b.Height)
	fix := fmt.Sprintf("if the rule is new, let it begin at a later height, above the tip; "+
		"otherwise stop this program and remove the blocks with lp2pnode chain rollback %d --data-dir %s", b.Height-1, input.Quote(b.Dir))
	if b.CheckedFrom > 1 {
		fix += fmt.Sprintf(" (the blocks below %d are not checked yet, so the running node may name an earlier one)", b.CheckedFrom)
		if b.Height == b.CheckedFrom {
			block += " or earlier"
		}
	}
	return []Check{failed(condition.RuleBroken, fix, "the stored chain breaks a rule of this program at %s: %s", block, b.Reason)}
}
