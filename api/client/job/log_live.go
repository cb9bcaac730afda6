package job

import (
	"fmt"
	"os"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// watchGrowth returns a function that takes back a node's word on a later batch, if the receipt file
// has grown since this call. A running recorder may have added that batch after the file was read.
func watchGrowth(receiptFile string) func(*record.Options) {
	before, err := os.Stat(receiptFile)
	return func(facts *record.Options) {
		if err != nil || facts.Continued == (chain.Hash{}) {
			return
		}
		if now, err := os.Stat(receiptFile); err == nil && now.Size() > before.Size() {
			facts.Continued, facts.Unanswered.Continued = chain.Hash{}, fmt.Errorf("%s has grown meanwhile, so try again", receiptFile)
		}
	}
}
