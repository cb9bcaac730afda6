package peerstream

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/internal/peerlink"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
)

// fullLink leads to a peer that lives behind a long queue.
type fullLink struct{ peerlink.Link }

func (fullLink) Received() uint64       { return uint64(time.Now().Unix()) }
func (fullLink) IsClear(time.Time) bool { return false }
func (fullLink) Probe()                 {}

func neverOpen(ctx context.Context) (network.Stream, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestOpeningThatWaitsInAQueueEndsAtTheFloor(t *testing.T) {
	for patience, want := range map[time.Duration]error{2 * transfer.Grace: ErrTooSlow, transfer.Grace / 2: context.DeadlineExceeded} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			if _, err := open(ctx, []peerlink.Link{fullLink{}}, neverOpen); !errors.Is(err, want) {
				t.Errorf("want %q for a caller that waits for %v, got %v", want, patience, err)
			}
		})
	}
}
