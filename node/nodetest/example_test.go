package nodetest_test

import (
	"fmt"
	"log"

	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// A test passes these settings to nodetest.Start. Without a *testing.T, you open the node yourself.
func ExampleConfig() {
	n, err := node.Open(nodetest.Config())
	if err != nil {
		log.Fatal(err)
	}
	defer n.Close()
	fmt.Println("chain", n.Rules().Params.ChainID, "at height", n.Ledger().Tip().Tip.Height)
	// Output: chain test at height 0
}
