package api

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
)

// submissions joins the transactions of concurrent requests into groups, which share a batch of
// signatures and a sync of the disk. A group gathers while the one before it is submitted, so a
// request that comes alone does not wait.
type submissions struct {
	submit func(context.Context, []*chain.Transaction) []error // returns an error or nil for each
	turn   chan struct{}                                       // full while a group is submitted

	mu   sync.Mutex
	open *submissionGroup // that still takes transactions, or nil; guarded by mu
}

type submissionGroup struct {
	txs  []*chain.Transaction
	errs []error // written before done is closed
	done chan struct{}
}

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
	g.txs = append(g.txs, tx)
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
	s.mu.Lock()
	s.open = nil
	s.mu.Unlock()
	g.errs = slices.Repeat([]error{errGroupFailed}, len(g.txs)) // stays after a panic
	g.errs = s.submit(ctx, g.txs)
}
