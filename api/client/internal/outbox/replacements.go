package outbox

import (
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// replacementsSuffix ends the name of a batch of replacements. It differs from batchSuffix, so that no program
// takes a replacement for a second record.
const replacementsSuffix = ".replacements"

func holdsReplacements(name string) bool { return strings.HasSuffix(name, replacementsSuffix) }

// AddReplacements keeps transactions that were signed again with another fee, so that they can be found by their own ids.
// Entries leaves them out, because their originals stand for them and hold their nonces.
func (o *Outbox) AddReplacements(txs []*chain.Transaction) error {
	size := 0
	for i, tx := range txs {
		size += len(tx.Raw()) + len("\n")
		if size > maxFileBytes { // Lock would refuse such a file. One transaction always fits, because a block is smaller.
			if err := o.AddReplacements(txs[:i]); err != nil {
				return err
			}
			return o.AddReplacements(txs[i:])
		}
	}
	_, err := o.add(safefile.OS{}, replacementsSuffix, txs)
	return err
}

// Replacements is like Entries for the transactions of AddReplacements.
func (o *Outbox) Replacements() []Entry { return o.entriesOf(holdsReplacements) }
