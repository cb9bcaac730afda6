package finalizer

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// TestTrustedBlockIsFoundAfterARepair begins as a start does that could not read the trusted block.
func TestTrustedBlockIsFoundAfterARepair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := openValidator(t, vfs.NewMem())
		f := n.finalizer
		must(f.step(t.Context()))
		f.cfg.Trust = n.ledger.Final().Hash
		f.trust.pending.Store(true)
		ctx, cancel := context.WithTimeout(t.Context(), askEvery+time.Millisecond)
		defer cancel()
		if err := f.pollPeers(ctx); err != nil || f.AwaitsTrusted() != "" {
			t.Errorf("want the final block %d to be enough, got %q, %v", n.ledger.Final().Height, f.AwaitsTrusted(), err)
		}
	})
}
