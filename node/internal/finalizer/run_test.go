package finalizer

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"testing"

	"github.com/libp2p/go-libp2p/core/peer"
)

// The other tests call step from one goroutine, so this one is what the race detector sees.
func TestRunningValidatorDecidesWhileItIsAsked(t *testing.T) {
	n := newValidatorNode(t)
	f := n.finalizer
	f.cfg.Configured = func(peer.ID) bool { return false }
	f.cfg.SaveEvidence = func([]Evidence) error { return nil }
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() {
		defer stop()
		if err := f.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	running.Go(func() {
		for height := uint64(0); ctx.Err() == nil; runtime.Gosched() {
			final := f.State().Final
			if final.Height < height {
				t.Errorf("block %d was final, and then block %d", height, final.Height)
			}
			height = final.Height
			if _, err := f.Answer(fmt.Appendf(nil, `{"round":0,"seq":%d}`, final.Seq+1)); err != nil {
				t.Error(err)
			}
		}
	})
	for range 20 {
		tip := n.mine()
		for changed := n.ledger.Changed(); n.ledger.Final().Height < tip.Height; changed = n.ledger.Changed() {
			select {
			case <-changed:
			case <-ctx.Done():
				t.Fatalf("the finalizer has ended before block %d was final", tip.Height)
			}
		}
	}
}
