package ledger_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain/ledger"
)

func TestAwaitCursorWaitsOnlyWhileTheBlockMayArrive(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		at := w.grow("a", "g").Cursor()
		require := func(ctx context.Context, mayArrive func() bool, want error, after time.Duration) {
			t.Helper()
			began := time.Now()
			if err := w.ledger.AwaitCursor(ctx, at, mayArrive); !errors.Is(err, want) || time.Since(began) != after {
				t.Fatalf("want %v after %s, got %v after %s", want, after, err, time.Since(began))
			}
		}
		always := func() bool { return true }
		require(t.Context(), func() bool { return false }, ledger.ErrUnknownCursor, time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		require(ctx, always, context.DeadlineExceeded, 2500*time.Millisecond)

		fetched := make(chan error, 1)
		time.AfterFunc(1500*time.Millisecond, func() {
			_, err := w.fetch("a")
			fetched <- err
		})
		require(t.Context(), always, nil, 1500*time.Millisecond)
		if err := <-fetched; err != nil {
			t.Fatal(err)
		}
	})
}
