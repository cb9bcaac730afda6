package failover

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// headStart is how long a candidate has until the next one is asked as well.
	headStart = time.Second
	// After a node has failed, the search goes on for so long while another node answers but is not fit yet.
	catchUpFor   = 3 * time.Second
	catchUpPause = 100 * time.Millisecond
)

var (
	// ErrOtherChain means that a node has another genesis than the others.
	ErrOtherChain = errors.New("it belongs to another chain than the other nodes")
	errLags       = errors.New("it lacks a settled block")
)

// search is one attempt to find a fit node.
type search struct {
	done chan struct{} // closed when the fields below are set

	changed bool
	from    int
	unfit   []error // why each node was passed over, or nil
	err     error   // why the list cannot be used at all
}

func (f *search) wait(ctx context.Context) error {
	select {
	case <-f.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// explain adds to the error of a node why no other one can take its place. It wraps only that error,
// because another node's refused connection would look as if a submission had not been delivered.
func (f *search) explain(err error) error {
	if f.changed {
		return err
	}
	var others []string
	for node, why := range f.unfit {
		if node != f.from && why != nil {
			others = append(others, fmt.Sprintf("node %d: %v", node+1, why))
		}
	}
	return fmt.Errorf("%w, and no other node can take its place (%s)", err, strings.Join(others, "; "))
}

// leave starts the search for a successor of a session, or joins it. It returns nil if the session
// has ended. The nil session lasts until the first node is chosen.
func (s *Selector) leave(at *session, why error, hasFailed bool) *search {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.session != at {
		return nil
	}
	if s.search == nil {
		s.search = &search{done: make(chan struct{}), from: s.state.Node, unfit: make([]error, s.cfg.Nodes)}
		s.search.unfit[s.state.Node] = why
		go s.find(s.search, at == nil, hasFailed)
	}
	return s.search
}

// answer is the result of the probe of a candidate.
type answer struct {
	node   int
	report Report
	err    error
}

// find runs a search. It asks the nodes after the one in use first, so that it passes over several
// that look fit but fail their calls.
func (s *Selector) find(f *search, isFirst, hasFailed bool) {
	defer close(f.done)
	if isFirst {
		genesis, err := s.survey()
		if err != nil {
			f.err = err
			s.conclude(f, nil)
			return
		}
		s.mu.Lock()
		s.genesis = genesis
		s.mu.Unlock()
	}
	var candidates []int
	for i := range s.cfg.Nodes {
		if i > 0 || isFirst {
			candidates = append(candidates, (f.from+i)%s.cfg.Nodes)
		}
	}
	began := time.Now()
	fit, reachable := s.ask(f, candidates)
	for fit == nil && reachable != nil && hasFailed && time.Since(began) < catchUpFor {
		time.Sleep(catchUpPause)
		fit, reachable = s.ask(f, candidates)
	}
	if fit == nil && isFirst { // No caller has learned anything, so a node that is behind is better than none.
		fit = reachable
	}
	if state, isChange := s.conclude(f, fit); isChange {
		s.cfg.Changed(state)
	}
}

// ask probes candidates in their order until one is fit. Otherwise it returns the first that has answered.
func (s *Selector) ask(f *search, candidates []int) (fit, reachable *answer) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	answers := make(chan answer, len(candidates))
	for open := 0; open > 0 || len(candidates) > 0; {
		var next <-chan time.Time
		if len(candidates) > 0 {
			node := candidates[0]
			candidates = candidates[1:]
			open++
			next = time.After(headStart)
			go func() {
				report, err := s.cfg.Probe(ctx, node)
				answers <- answer{node, report, err}
			}()
		}
		select {
		case <-next:
		case a := <-answers:
			open--
			f.unfit[a.node] = s.judge(a)
			if f.unfit[a.node] == nil {
				return &a, nil
			}
			mayCatchUp := a.err == nil && !errors.Is(f.unfit[a.node], ErrOtherChain)
			if mayCatchUp && (reachable == nil || a.node < reachable.node) {
				reachable = &a
			}
		}
	}
	return nil, reachable
}

// judge applies rule 3 to a candidate.
func (s *Selector) judge(a answer) error {
	if a.err != nil {
		return a.err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	why := s.whyUnfit(a.report, s.floor)
	if !errors.Is(why, errLags) {
		return why
	}
	if s.insistingSince.IsZero() {
		s.insistingSince = time.Now()
	}
	if time.Since(s.insistingSince) >= waiveAfter {
		return nil
	}
	return why
}

// whyUnfit returns why a node that has to have a settled height must not be used, or nil. The caller holds mu.
func (s *Selector) whyUnfit(r Report, height uint64) error {
	switch {
	case s.genesis != (chain.Hash{}) && r.Genesis != s.genesis:
		return ErrOtherChain
	case r.Behind != nil:
		return r.Behind
	case r.Settled < height:
		return fmt.Errorf("%w: it has block %d of %d", errLags, r.Settled, height)
	}
	return nil
}

// ErrSlow is why the first node is passed over if a later one is found fit before it has answered.
var ErrSlow = errors.New("it takes longer than another node to show that it is up to date")

// conclude ends a search, and begins a session with the node that it has found, if there is one.
func (s *Selector) conclude(f *search, fit *answer) (_ State, isChange bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.search = nil
	if fit == nil {
		return s.state, false
	}
	if s.session != nil {
		for cancel := range s.session.calls {
			(*cancel)()
		}
	}
	f.changed = true
	s.session = &session{node: fit.node, calls: map[*context.CancelFunc]struct{}{}}
	s.genesis = fit.report.Genesis
	s.floor = fit.report.Settled // It is lower than before only if the height was waived.
	s.insistingSince = time.Time{}
	s.probed = time.Now()
	if fit.node == f.from {
		return s.state, false
	}
	why := f.unfit[f.from]
	if why == nil {
		why = ErrSlow
	}
	s.state = State{Node: fit.node, Changes: s.state.Changes + 1, Left: f.from, Why: why}
	return s.state, true
}
