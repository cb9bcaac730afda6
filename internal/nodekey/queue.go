package nodekey

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/signer"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// timeout is how long the signer may take for one signature.
	timeout = 2 * time.Second
	// maxCalls limits the calls that have not returned, because a crypto.Signer cannot be interrupted.
	maxCalls = 64

	// Handshakes get one part in peerShare of the signer's time. They can save up their share of peerBurst, which
	// lets a node that starts connect to many at once.
	peerShare = 4
	peerBurst = 8 * time.Second
	// peerWait is how long a signature for a peer may wait for its turn.
	peerWait = 5 * time.Second
)

var errBusy = errors.New("the signer of the node key is too busy to sign for a peer")

// queue asks an external signer for one signature at a time, as agents and hardware modules work. So the
// order is decided here, where votes can pass handshakes.
type queue struct {
	signer crypto.Signer
	turn   chan struct{} // holds one while the signer works, at most until the timeout
	urgent atomic.Int32  // calls of sign that wait for the turn
	calls  atomic.Int32  // of the signer, that have not returned
	failed chan struct{} // holds one: the signer has begun to fail

	handshakeTurn chan struct{} // holds one while the signature of a handshake is under way
	answerTurn    chan struct{} // the same for an answer to a peer

	mu     sync.Mutex
	health health // guarded by mu
}

// health is what is known of the signer.
type health struct {
	err       error           // of the last call
	took      time.Duration   // that call
	answered  time.Time       // when that call ended
	peersFrom time.Time       // until then, handshakes have used up their share
	failures  int             // in a row
	retry     time.Time       // when the pause after the last failure ends; zero unless err is set
	watched   <-chan struct{} // closed when watch ends; nil unless it runs

	starting bool  // see hostKey.Starting
	startErr error // the first failure since then
}

func newQueue(s crypto.Signer) *queue {
	return &queue{
		signer: s, turn: make(chan struct{}, 1), failed: make(chan struct{}, 1),
		handshakeTurn: make(chan struct{}, 1), answerTurn: make(chan struct{}, 1),
	}
}

func (q *queue) state() health {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.health
}

func (q *queue) update(change func(*health)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	change(&q.health)
}

// knownFailure returns the signer's error if watch will find out when that ends.
func (q *queue) knownFailure() error {
	if h := q.state(); h.watched != nil {
		return h.err
	}
	return nil
}

func (q *queue) sign(ctx context.Context, message []byte) (chain.Signature, error) {
	q.urgent.Add(1)
	err := q.takeTurn(ctx)
	q.urgent.Add(-1)
	if err != nil {
		return chain.Signature{}, err
	}
	return q.call(ctx, message, false)
}

// signForPeer signs when no call of sign waits. Handshakes and answers wait in separate lines, so that a
// flood of one kind does not hold up the other. Only handshakes are limited to a share of the time.
func (q *queue) signForPeer(ctx context.Context, message []byte, isHandshake bool) (none chain.Signature, err error) {
	line := q.answerTurn
	if isHandshake {
		line = q.handshakeTurn
	}
	waiting, cancel := context.WithTimeoutCause(ctx, peerWait, errBusy)
	defer cancel()
	if err := take(waiting, line); err != nil {
		return none, err
	}
	defer func() { <-line }()
	for {
		if h := q.state(); time.Now().Before(h.retry) { // also without watch, no peer can make it ask again
			return none, h.err
		}
		if err := q.takeTurn(waiting); err != nil {
			return none, err
		}
		var early time.Duration
		if isHandshake {
			early = time.Until(q.state().peersFrom)
		}
		if early <= 0 && q.urgent.Load() == 0 {
			return q.call(ctx, message, isHandshake)
		}
		<-q.turn
		waits.Sleep(waiting, early)
	}
}

// takeTurn waits until the signer is free, unless it is known to fail.
func (q *queue) takeTurn(ctx context.Context) error {
	if err := q.knownFailure(); err != nil {
		return err
	}
	if err := take(ctx, q.turn); err != nil {
		return err
	}
	err := q.knownFailure()
	if err != nil {
		<-q.turn
	}
	return err
}

// call asks the signer. The caller has the turn, which ends when the signer is done, even if ctx ends earlier.
func (q *queue) call(ctx context.Context, message []byte, isHandshake bool) (chain.Signature, error) {
	done := make(chan result, 1)
	go func() {
		began := time.Now()
		r := q.ask(message)
		q.note(r.err, began, isHandshake)
		<-q.turn
		done <- r
	}()
	select {
	case r := <-done:
		return r.signature, r.err
	case <-ctx.Done():
		return chain.Signature{}, context.Cause(ctx)
	}
}

type result struct {
	signature chain.Signature
	err       error
}

// ask returns within the timeout. A signature that comes later is dropped.
func (q *queue) ask(message []byte) result {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	done := make(chan result, 1)
	if q.calls.Load() < maxCalls {
		q.calls.Add(1)
		go func() {
			defer q.calls.Add(-1)
			signature, err := signer.Sign(ctx, q.signer, message)
			if ctx.Err() == nil {
				done <- result{signature, err}
			}
		}()
	}
	select {
	case r := <-done:
		return r
	case <-ctx.Done():
		return result{err: q.cannotSign(fmt.Errorf("its signer has not answered within %v; it must be running, and must not ask for a confirmation", timeout))}
	}
}

func (q *queue) cannotSign(cause error) error {
	address, _ := signer.Address(q.signer) // External has checked it
	return fmt.Errorf("cannot sign with key %s: %w", address, cause)
}

// note records the end of a call.
func (q *queue) note(err error, began time.Time, isHandshake bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	h := &q.health
	if err != nil && h.err == nil {
		select {
		case q.failed <- struct{}{}:
		default:
		}
	}
	h.err, h.took, h.answered = err, time.Since(began), time.Now()
	if err != nil {
		h.failures++
		h.retry = h.answered.Add(q.pause(h.failures))
	} else {
		h.failures = 0
		h.retry = time.Time{}
	}
	if isHandshake && err == nil {
		if oldest := began.Add(-peerBurst); h.peersFrom.Before(oldest) {
			h.peersFrom = oldest
		}
		h.peersFrom = h.peersFrom.Add(peerShare * h.took)
	}
}

// take puts one into a channel, unless ctx ends first.
func take(ctx context.Context, turn chan<- struct{}) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	select {
	case turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
