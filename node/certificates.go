package node

import (
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
)

// ErrFetchingCertificates is the case of ErrIncomplete in which the store has all blocks, but the node's first search for
// their certificates has not ended.
var ErrFetchingCertificates = fmt.Errorf("%w", ErrIncomplete)

// LacksCertificates reports whether the store lacks certificates that may give receipts an earlier date. A backup or an
// export lacks them too. No node may have them any more, so they keep neither from being made.
func (d *Directory) LacksCertificates(ctx context.Context) (bool, error) {
	return d.store.Finality().LacksCertificates(ctx)
}

func (n *Node) whyFetchingCertificates() string {
	if n.finalizer == nil || !n.finalizer.IsSearching() {
		return ""
	}
	return "it is still fetching the certificates that date its receipts"
}

// checkSearchEnded returns an error if the directory's node has just been stopped during its first search for
// certificates, as by a script that is about to move the ledger. A stopped node makes no progress, so its search ends
// after the usual timeout. Otherwise the last copy of a ledger could never be exported.
func (d *Directory) checkSearchEnded() error {
	since := d.cfg.Now().Sub(time.Unix(readCatchUpNote(d.cfg.FS, d.cfg.dir).Searching, 0))
	if since.Abs() >= finalizer.SearchTimeout {
		return nil
	}
	return fmt.Errorf("%w: it was stopped while it fetched the certificates that date its receipts; let it run until it is ready, or try again in %s to do without them",
		ErrFetchingCertificates, finalizer.SearchTimeout)
}
