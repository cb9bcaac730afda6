package batchfile

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/signer"
)

// The pauses after a signer's first refusal, and after many.
const (
	firstRefusalPause = 5 * time.Second
	maxRefusalPause   = 15 * time.Minute
)

// signerBackoff asks a signer that has refused one question at a time, with growing pauses. A person
// must not be pushed to agree, and an HSM may count the failures.
type signerBackoff struct {
	pause atomic.Int64  // before the next question; 0 unless the signer has refused the last one
	turn  chan struct{} // has a value while a question waits or is asked
	hurry chan struct{} // is closed when the next refusal will end the call
}

func newSignerBackoff() *signerBackoff {
	return &signerBackoff{turn: make(chan struct{}, 1), hurry: make(chan struct{})}
}

func (s *signerBackoff) hasRefused() bool { return s.pause.Load() > 0 }

// do calls a function that may ask the signer.
func (s *signerBackoff) do(ctx context.Context, try func() error) error {
	pause, err := s.awaitTurn(ctx)
	if err != nil {
		return err
	}
	if pause > 0 {
		defer func() { <-s.turn }()
	}
	if err = try(); errors.As(err, new(*signer.RefusedError)) {
		s.pause.CompareAndSwap(int64(pause), int64(min(max(2*pause, firstRefusalPause), maxRefusalPause)))
	} else if err == nil && pause > 0 {
		s.pause.Store(0)
	}
	return err
}

// awaitTurn returns how long it has paused. Unless that is 0, the caller has the turn.
func (s *signerBackoff) awaitTurn(ctx context.Context) (time.Duration, error) {
	if !s.hasRefused() {
		return 0, nil
	}
	select {
	case s.turn <- struct{}{}:
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	pause := time.Duration(s.pause.Load())
	if pause == 0 {
		<-s.turn
		return 0, nil
	}
	select {
	case <-time.After(pause):
	case <-s.hurry:
	case <-ctx.Done():
		<-s.turn
		return 0, ctx.Err()
	}
	return pause, nil
}
