package export

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// pollInterval is the longest pause of a stream, which matters if it gets no events.
	pollInterval = time.Second

	// idleCheck is how often an idle stream asks whether its node is up to date, for which that node may
	// have to ask the validators.
	idleCheck = 5 * time.Second

	// shortRounds is how often a node that calls itself up to date may lack the block of the
	// position. That block may still be on its way from the node that the stream read before.
	shortRounds = 4
)

// ErrGivenUp means that the block of a stream's position is not in the node's chain.
var ErrGivenUp = errors.New("is not in the chain of the node")

// Record is a settled record, with its whole text and the position that continues after it.
type Record struct {
	client.RecordEntry
	Position Position `json:"position"`
}

// Stream reads the settled records of a node in the order of the chain. Settled means final, or
// confirmed six times on a chain without validators.
type Stream struct {
	Node   *client.Client
	Filter client.RecordQuery // its order, After, Limit and Truncate are ignored
	After  Position           // of the last record that the reader has; zero is the start of the chain

	// Waiting is called when the node is away or behind, once for each outage. If a node that is behind
	// then begins to fail, it is called again, because only the failure stops the stream.
	Waiting func(why string)

	searched Position  // at or after After; no record that the reader lacks is before it
	short    int       // rounds in which the node's chain has ended before After
	checked  time.Time // when an idle round last asked whether the node is behind
	waiting  bool      // Waiting was called, and the node has not been up to date since

	status *client.Status // of the last round
}

// Run passes each record to take, exactly once, until ctx ends or take fails. It waits for a node that
// has answered before. Its error matches ErrGivenUp if the node's chain lacks the last record that
// the reader has, at the start or at any later time. It returns nil after the last record of a ledger that has ended.
func (s *Stream) Run(ctx context.Context, take func(Record) error) error {
	status, err := s.Node.Status(ctx)
	if err != nil {
		return err
	}
	var listener sync.WaitGroup
	defer listener.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	changed := make(chan struct{}, 1)
	listener.Go(func() { s.listen(ctx, status.Final != nil, changed) })

	s.searched = s.After
	var takeErr error
	failing := false // The previous round has failed.
	for {
		err := s.round(ctx, func(r Record) error {
			takeErr = take(r)
			return takeErr
		})
		isComplete := false
		if err == nil {
			isComplete, err = s.hasSearchedLastBlock(ctx)
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case takeErr != nil, err != nil && !client.MayPass(err):
			return err
		case isComplete:
			return nil
		case err != nil && !failing:
			s.waiting = false
			s.wait(err.Error())
		}
		failing = err != nil
		wake := changed
		if err != nil || s.short > 0 {
			wake = nil
		}
		select {
		case <-wake:
		case <-time.After(pollInterval):
		case <-ctx.Done():
		}
	}
}

// hasSearchedLastBlock reports whether the ledger has ended, and the stream has all its records.
func (s *Stream) hasSearchedLastBlock(ctx context.Context) (bool, error) {
	last, err := s.Node.ProvedEnd(ctx, s.status)
	return last != nil && s.searched.Block == last.Hash && s.searched.Index == math.MaxUint32, err
}

// listen signals when more blocks may be settled. It ends if the node refuses the events.
func (s *Stream) listen(ctx context.Context, validators bool, changed chan<- struct{}) {
	kind := client.EventBlock
	if validators {
		kind = client.EventFinal
	}
	for range s.Node.Events(ctx, chain.Cursor{}, kind) {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}

func (s *Stream) wait(why string) {
	if !s.waiting && s.Waiting != nil {
		s.Waiting(why)
	}
	s.waiting = true
}

// round passes on the records up to the block that is settled now.
func (s *Stream) round(ctx context.Context, take func(Record) error) error {
	settled, err := s.settledBlock(ctx)
	if err != nil {
		return err
	}
	if pin := s.status.Pin; pin != nil && pin.Missing { // Its chain says nothing about the stream's position.
		return s.checkWhileIdle(ctx)
	}
	if settled == s.searched.cursor() && s.searched.Index == math.MaxUint32 {
		return s.checkWhileIdle(ctx)
	}
	if found, err := s.findPosition(ctx, settled); err != nil || !found {
		return err
	}
	s.short = 0
	if settled.Height < s.searched.Height {
		return s.checkWhileIdle(ctx)
	}
	return s.readUpTo(ctx, settled, take)
}

// checkWhileIdle tells a quiet chain from a node without a quorum, which settles no block either.
func (s *Stream) checkWhileIdle(ctx context.Context) error {
	if !s.waiting && time.Since(s.checked) < idleCheck {
		return nil
	}
	page, err := s.Node.FindRecords(ctx, client.RecordQuery{Limit: 1})
	if err == nil {
		s.checked = time.Now()
		s.noteBehind(page)
	}
	return err
}

func (s *Stream) noteBehind(page *client.RecordPage) {
	if page.Behind == "" {
		s.waiting = false
	} else if s.Node.CutOff() == "" && s.Node.KnownBehind() == "" { // which the client reports itself
		s.wait("the node may lack the latest records, because " + page.Behind)
	}
}

// settledBlock returns the last block whose records the stream may pass on.
func (s *Stream) settledBlock(ctx context.Context) (chain.Cursor, error) {
	status, err := s.Node.Status(ctx)
	if err != nil {
		return chain.Cursor{}, err
	}
	s.status = status
	if status.Final != nil {
		return *status.Final, nil
	}
	headers, err := s.Node.Headers(ctx, status.SettledHeight(), 1)
	if err != nil || len(headers) == 0 { // after a reorg to a shorter chain
		return chain.Cursor{Hash: status.Genesis}, err
	}
	return headers[0].Cursor(), nil
}

// has reports whether a block is in the node's chain. The zero cursor is.
func (s *Stream) has(ctx context.Context, block chain.Cursor) (bool, error) {
	if block == (chain.Cursor{}) {
		return true, nil
	}
	headers, err := s.Node.Headers(ctx, block.Height, 1)
	return len(headers) > 0 && headers[0].Hash == block.Hash, err
}

// findPosition reports whether the node's chain has the block from which the search goes on. If only
// blocks without a record for the reader were given up, their successors are searched again.
func (s *Stream) findPosition(ctx context.Context, settled chain.Cursor) (bool, error) {
	if s.searched != s.After {
		if found, err := s.has(ctx, s.searched.cursor()); found || err != nil {
			return found, err
		}
		s.searched = s.After
	}
	if found, err := s.has(ctx, s.After.cursor()); found || err != nil {
		return found, err
	}
	if found, err := s.has(ctx, settled); !found { // the chain has changed between the questions
		return false, err
	}
	if settled.Height < s.After.Height {
		page, err := s.Node.FindRecords(ctx, client.RecordQuery{Limit: 1})
		if err != nil {
			return false, err
		}
		if page.Lag() != "" {
			s.wait(fmt.Sprintf("the node lacks block %d, and %s", s.After.Height, page.Behind))
			return false, nil
		}
		s.short++
		if s.short < shortRounds {
			return false, nil
		}
	}
	if isGivenUp, err := s.Node.IsGivenUp(ctx, s.After.cursor()); !isGivenUp { // The answers above may be from different nodes.
		return false, err
	}
	return false, fmt.Errorf("block %d of position %s %w at %s", s.After.Height, s.After, ErrGivenUp, s.Node.Redacted())
}

// readUpTo passes on the records up to a settled block. A node may be restarted with a recovery between
// two requests, so a page counts only if the node still has that block afterwards.
func (s *Stream) readUpTo(ctx context.Context, settled chain.Cursor, take func(Record) error) error {
	q := s.Filter
	q.All, q.NewestFirst, q.After, q.Limit = true, false, s.searched.after(), pageSize
	q.Truncate = false
	for page, err := range s.Node.RecordPages(ctx, q) {
		if err != nil {
			return err
		}
		if found, err := s.has(ctx, settled); !found || page.Height < settled.Height {
			return err
		}
		s.noteBehind(page)
		reached, err := s.takePage(page, settled.Height, take)
		if err != nil {
			return err
		}
		if reached {
			break
		}
	}
	s.searched = Position{Height: settled.Height, Index: math.MaxUint32, Block: settled.Hash}
	return nil
}

// takePage passes on the records of a page up to a height, and reports whether the page has later ones.
func (s *Stream) takePage(page *client.RecordPage, height uint64, take func(Record) error) (bool, error) {
	for _, e := range page.Records {
		if e.Height > height {
			return true, nil
		}
		at := Position{Height: e.Height, Index: e.Index, Block: e.Block}
		if err := take(Record{e, at}); err != nil {
			return false, err
		}
		s.After, s.searched = at, at
	}
	return false, nil
}
