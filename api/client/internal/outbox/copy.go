package outbox

import (
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// copySuffix ends the name of a batch that may be torn. It ends like every batch, because every program that uses
// the outbox has to see that its nonces are taken. Otherwise a command that does not wait could lose its record to
// the copy's transaction at another node, and with an external key, two equal texts could become one record.
const copySuffix = ".copy" + batchSuffix

// AddCopy is Add for transactions that a journal has on the disk already, so it syncs nothing. The journal makes
// each record exactly once, and the copy only tells other programs which nonces are taken.
//
// The file gets its name when it is complete, so a crash of the process leaves the whole copy or none. A power cut
// may also leave it empty, which reads as a batch without transactions, or torn. Lock removes a torn
// copy. Without the copy, another program
// may take the nonce. The journal's owner submits its own bytes all the same, and signs again only after a settled
// block has given the nonce to the other transaction.
func (o *Outbox) AddCopy(txs []*chain.Transaction) (name string, err error) {
	return o.add(unsyncedDisk{}, copySuffix, txs)
}

// unsyncedDisk is safefile.OS without its syncs.
type unsyncedDisk struct{ safefile.OS }

func (d unsyncedDisk) Create(path string) (safefile.File, error) {
	f, err := d.OS.Create(path)
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

func (unsyncedDisk) SyncName(string) error { return nil }

type unsyncedFile struct{ safefile.File }

func (unsyncedFile) Sync() error { return nil }
