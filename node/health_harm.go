package node

import (
	"fmt"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/internal/blockwatch"
)

// removalFix says how the operators remove a validator that harms them.
func removalFix(params *chain.Params, address string) string {
	if params.Consensus == "stake" { // Nobody votes on the validators there.
		return fmt.Sprintf("each other operator runs lp2pnode ban add %s", address)
	}
	return fmt.Sprintf("each other operator runs lp2pnode expel %s, after lp2pnode ban add %[1]s if those votes do not become final", address)
}

// checkConflictingBlocks fails while a validator is known to sign two children of one parent again and again.
func checkConflictingBlocks(n *Node) Check {
	f, _ := n.Finality()
	var details, fixes []string
	for _, v := range f.Validators {
		if v.ConflictingBlocks != "" {
			details = append(details, fmt.Sprintf("validator %s %s", v.Address, v.ConflictingBlocks))
			fixes = append(fixes, removalFix(&n.cfg.Params, string(v.Address)))
		}
	}
	if details == nil {
		return passed("validators", "no validator is known to sign conflicting blocks")
	}
	fix := "if its key runs on two machines, stop one of them. Otherwise " + strings.Join(fixes, "; ") + " (lp2pnode help validators)"
	return failed("validators", fix, "%s", strings.Join(details, "; ")).withCode("conflicting_blocks")
}

func describeConflict(c blockwatch.Conflict) string {
	return fmt.Sprintf("has signed conflicting blocks %d times, last %s and %s at height %d", c.Parents, c.Blocks[0].Short(), c.Blocks[1].Short(), c.Height)
}

// checkGrowth fails while the blocks would fill the disk within a week.
func checkGrowth(n *Node) Check {
	d := n.Disk()
	g, fills := n.blocks.Growth(d.Free-min(d.Free, d.MinFree), n.cfg.Now())
	if d.Unknown || !fills {
		return passed("growth", "the blocks will not fill the disk within a week")
	}
	const fix = "add disk space, or limit the growth with --record-rate on all nodes (lp2pnode help consensus). " +
		"If one producer has far more than its share of the power, ask its operator why"
	return failed("growth", fix, "blocks of %.1f GB a day would fill the disk in %s; their producers are %s",
		float64(g.BytesPerDay)/1e9, g.FullIn.Round(time.Minute), describeShares(g.Shares)).withCode("disk_filling")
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
