package health

import (
	"fmt"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/blockwatch"
	"github.com/lp2pnode/lp2pnode/node/internal/condition"
)

// CheckInclusion fails while a record is left out. It does not fail if nothing becomes final, which has a check of its
// own. The chain must have validators.
func CheckInclusion(f *Facts) Check {
	left := f.Finality.LeftOut
	if left == nil {
		return passed("inclusion", "no record is being left out")
	}
	suspect := chain.Address("ADDRESS")
	if len(left.Producers) == 1 && left.Producers[0].Producer != f.Self {
		suspect = left.Producers[0].Producer
	}
	fix := "compare --record-rate, --free-rate and --min-fee with those of the producers. If they are equal and one producer keeps the others out, " +
		f.removalFix(suspect) + " (lp2pnode help validators)"
	return failed(condition.RecordsLeftOut, fix, "transaction %s has been ready for a block for %s, but blocks become final without it; their producers are %s",
		left.ID, left.Waited.Round(time.Second), describeShares(left.Producers))
}

// ConflictingBlocks returns a warning for each validator that signs two children of one parent again and again.
func ConflictingBlocks(f *Facts) (warnings []Check) {
	for _, v := range f.Finality.those(func(v Validator) bool { return v.ConflictingBlocks != "" }) {
		warnings = append(warnings, failed(condition.ConflictingBlocks, f.equivocationFix(v.Address), "validator %s %s", v.Address, v.ConflictingBlocks))
	}
	return warnings
}

func warnContradictions(f *Facts) (warnings []Check) {
	for _, v := range f.Finality.those(func(v Validator) bool { return v.Contradicts }) {
		warnings = append(warnings, failed(condition.ValidatorContradicts, f.equivocationFix(v.Address), "validator %s has signed votes that contradict each other", v.Address))
	}
	return warnings
}

// DescribeConflict says what a validator has done. The sentence follows its name.
func DescribeConflict(c blockwatch.Conflict) string {
	return fmt.Sprintf("has signed conflicting blocks %d times, last %s and %s at height %d", c.Parents, c.Blocks[0].Short(), c.Blocks[1].Short(), c.Height)
}

func (f *Facts) equivocationFix(validator chain.Address) string {
	return "if its key runs on two machines, stop one of them. Otherwise " + f.removalFix(validator) + " (lp2pnode help validators)"
}

// removalFix says how the operators remove a validator that harms them.
func (f *Facts) removalFix(validator chain.Address) string {
	if f.Params.Consensus == "stake" { // Nobody votes on the validators there.
		return fmt.Sprintf("the operator of every other node runs lp2pnode ban add %s --for 8760h", validator)
	}
	return fmt.Sprintf("each other operator runs lp2pnode expel %s, after lp2pnode ban add %[1]s if those votes do not become final", validator)
}

// describeShares names the producers with the largest shares.
func describeShares(shares []blockwatch.Share) string {
	const most = 16
	var parts []string
	for _, s := range shares[:min(len(shares), most)] {
		parts = append(parts, fmt.Sprintf("%s (%.0f%%)", s.Producer, 100*s.Fraction))
	}
	if len(shares) > most {
		parts = append(parts, fmt.Sprintf("and %d more", len(shares)-most))
	}
	return strings.Join(parts, ", ")
}
