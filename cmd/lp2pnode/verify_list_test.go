package main

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestVerifyChoosesTheLedgerOfTheReceiptAmongItsNodes(t *testing.T) {
	tier.Need(t, tier.Slow)
	earlier, _ := newEndingDesk(t)
	later, _ := newEndingDesk(t)
	later.dir = earlier.dir
	earlier.want("record --text earlier --key default --receipt @earlier.json", exitSuccess, "")
	later.want("record --text later --key default --receipt @later.json", exitSuccess, "")
	earlier.want("withdraw "+earlier.last+" --key default --wait", exitSuccess, "")
	later.want("chain end test", exitSuccess, "has ended") // so that it needs no peers

	nodes := []string{environment(earlier.env).setting("api"), environment(later.env).setting("api")}
	genesisOf := func(d *desk) string { return d.node.Path() + "/genesis.json" }
	both := " --genesis " + genesisOf(later) + " --predecessor " + genesisOf(earlier)
	for _, list := range []string{nodes[0] + "," + nodes[1], nodes[1] + "," + nodes[0]} {
		current := " --current --api " + list
		for _, ledgers := range []string{" --genesis " + genesisOf(later), both} {
			later.want("verify @later.json"+ledgers+current, exitSuccess, "(?m)^VALID: ")
		}
		// A hash may be that of the other ledger's recovery, so it rules out no node.
		for _, ledgers := range []string{" --genesis " + genesisOf(earlier), both, both + " --recovery " + strings.Repeat("1", 64)} {
			later.want("verify @earlier.json"+ledgers+current, exitFailure, "(?m)^NOT VALID: withdrawn: ")
		}
	}
}
