package api

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// submissions joins the transactions of concurrent requests into groups, which share a batch of
// signatures and a sync of the disk. A group gathers while the one before it is submitted, so a
// request that comes alone does not wait.
//
// Clients that wait for each answer would split into many small groups. So if several were active
// during the last group, the next one waits a moment for as many.
type submissions struct {
	submit func(context.Context, []*chain.Transaction) []error // returns an error or nil for each
	turn   chan struct{}                                       // full while a group is submitted

	mu       sync.Mutex
	open     *submissionGroup // that still takes transactions, or nil; guarded by mu
	expected int              // requests that were under way when the last group ended; guarded by mu
	until    time.Time        // how long the next group waits for so many; guarded by mu
}

type submissionGroup struct {
	txs  []*chain.Transaction
	errs []error // written before done is closed
	done chan struct{}
	full chan struct{} // if it is not nil, it is closed when the expected requests have come
}

// A group waits for the expected requests so many times as long as the last one took, at most.
const (
	gatheringFactor = 3
	maxGathering    = 10 * time.Millisecond
)

var errGroupFailed = errors.New("another request has failed that was submitted together with this one")

func newSubmissions(submit func(context.Context, []*chain.Transaction) []error) *submissions {
	return &submissions{submit: submit, turn: make(chan struct{}, 1)}
}

// add submits a transaction and returns its error. The first request of a group does the work.
func (s *submissions) add(ctx context.Context, tx *chain.Transaction) error {
	s.mu.Lock()
	if s.open == nil {
		s.open = &submissionGroup{done: make(chan struct{})}
	}
	g, at := s.open, len(s.open.txs)
	if g.txs = append(g.txs, tx); g.full != nil && len(g.txs) == s.expected {
		close(g.full)
	}
	s.mu.Unlock()
	if at == 0 {
		s.run(context.WithoutCancel(ctx), g)
	}
	<-g.done
	return g.errs[at]
}

func (s *submissions) run(ctx context.Context, g *submissionGroup) {
	s.turn <- struct{}{}
	defer func() {
		<-s.turn
		close(g.done)
	}()
	s.gather(g)
	began := time.Now()
	g.errs = slices.Repeat([]error{errGroupFailed}, len(g.txs)) // stays after a panic
	g.errs = s.submit(ctx, g.txs)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expected, s.until = len(g.txs), time.Now().Add(min(gatheringFactor*time.Since(began), maxGathering))
	if s.open != nil {
		s.expected += len(s.open.txs)
	}
}

// gather waits for the expected requests, and then closes the group.
func (s *submissions) gather(g *submissionGroup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if left := time.Until(s.until); len(g.txs) < s.expected && left > 0 {
		g.full = make(chan struct{})
		s.mu.Unlock()
		select {
		case <-g.full:
		case <-time.After(left):
		}
		s.mu.Lock()
	}
	s.open = nil
}
