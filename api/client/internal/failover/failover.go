// Package failover chooses which of several nodes of one chain a client uses. It follows four rules:
//
//  1. It uses one node at a time. It leaves that node if a call or a probe fails, or if the node is
//     behind while another one is not.
//  2. When it changes nodes, it cancels all calls to the old one.
//  3. It changes only to a node that is not behind, and that has reached the highest settled block that
//     the node in use has reported. It waives that height after ten seconds, because a recovery can lower it.
//  4. It repeats reads, but never a submission.
//
// Callers combine the answers to several calls. Rules 2 and 3 keep a later answer from being older than
// an earlier one, which would look like a chain that has lost its records.
package failover

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	// probeInterval is the time between two probes of the node in use, while there are calls.
	probeInterval = 2 * time.Second
	// waiveAfter is how long rule 3 insists on the height.
	waiveAfter = 10 * time.Second
)

// ErrLeft ends a submission whose node was left before it answered. The node may have taken it.
var ErrLeft = errors.New("the client has changed to another node before the answer came")

// Report is what a node says about itself.
type Report struct {
	Genesis chain.Hash
	Settled uint64 // the height of its last settled block
	Behind  error  // why it may lack the latest blocks, or nil
}

// Config describes the nodes, which are numbered from 0.
type Config struct {
	Nodes int
	// Probe asks a node about itself, within a time limit of its own.
	Probe func(ctx context.Context, node int) (Report, error)
	// Identify asks a node only for its genesis, likewise.
	Identify func(ctx context.Context, node int) (chain.Hash, error)
	// Unusable reports a node that has failed Identify or has another chain, when the first node is chosen.
	Unusable func(node int, why error)
	// IsFault reports whether the error of a call is a reason to leave its node.
	IsFault func(error) bool
	// Changed reports a change, before any call that has waited for it goes on.
	Changed func(State)
}

// State says which node is in use, and why.
type State struct {
	Node    int
	Changes uint64
	Left    int   // the node before the last change
	Why     error // why that was left; nil without a change
}

// Call uses a node. If its result tells the caller of a settled block, it returns that block's height.
type Call func(ctx context.Context, node int) (settled uint64, err error)

// Selector sends calls to the node in use. It is safe for concurrent use, and needs no Close, because
// it probes only while there are calls.
type Selector struct {
	cfg Config

	mu             sync.Mutex // guards the following
	state          State
	session        *session // nil until a node has answered
	search         *search  // nil unless one runs
	genesis        chain.Hash
	floor          uint64    // the height of rule 3
	insistingSince time.Time // when a successor was first passed over only for its height, or zero
	open           int       // calls
	probing        bool
	probed         time.Time   // when the last probe ended
	timer          *time.Timer // starts the next probe; nil unless calls are open
}

// session is the time during which one node is in use.
type session struct {
	node  int
	calls map[*context.CancelFunc]struct{} // guarded by Selector.mu
}

// New returns a Selector that prefers the first node.
func New(cfg Config) *Selector { return &Selector{cfg: cfg} }

// State returns which node is in use. Before any has answered, that is the first one.
func (s *Selector) State() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// Read runs a call that changes nothing. If its node is left, it runs the call again at the next one.
func (s *Selector) Read(ctx context.Context, call Call) (err error) {
	for range s.cfg.Nodes + 1 {
		var left bool
		left, err = s.run(ctx, call)
		if !left {
			break
		}
	}
	return err
}

// Submit runs a call once. If that fails because of its node, the next call goes to another one.
func (s *Selector) Submit(ctx context.Context, call Call) error {
	_, err := s.run(ctx, call)
	return err
}

// run runs a call at the node in use, and reports whether it has failed and that node was left.
func (s *Selector) run(ctx context.Context, call Call) (left bool, err error) {
	callCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	at, err := s.enter(ctx, &cancel)
	if err != nil {
		return false, err
	}
	defer s.exit(at, &cancel)
	settled, err := call(callCtx, at.node)
	switch {
	case err == nil:
		return s.pass(ctx, at, settled)
	case ctx.Err() != nil:
		return false, err
	case callCtx.Err() != nil && errors.Is(err, context.Canceled):
		return true, ErrLeft
	case !s.cfg.IsFault(err):
		return false, err
	}
	found := s.leave(at, err, true)
	if found == nil { // The node has been left already.
		return true, err
	}
	if found.wait(ctx) != nil {
		return false, err
	}
	return found.changed, found.explain(err)
}

// enter registers a call with the node in use. The first call waits until one is chosen.
func (s *Selector) enter(ctx context.Context, cancel *context.CancelFunc) (*session, error) {
	if first := s.leave(nil, nil, false); first != nil {
		if err := first.wait(ctx); err != nil {
			return nil, err
		}
		if first.err != nil {
			return nil, first.err
		}
		if !first.changed {
			return nil, first.explain(first.unfit[0])
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.session.calls[cancel] = struct{}{}
	s.open++
	s.scheduleProbe()
	return s.session, nil
}

func (s *Selector) exit(at *session, cancel *context.CancelFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(at.calls, cancel)
	s.open--
	if s.open == 0 && s.timer != nil {
		s.timer.Stop()
		s.timer = nil
	}
}

// pass lets a caller learn of a settled height. During a search that has to wait, or no other node
// could ever be seen to have reached the height of a busy chain.
func (s *Selector) pass(ctx context.Context, at *session, settled uint64) (left bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if running := s.search; running != nil && s.session == at && settled > s.floor {
		s.mu.Unlock()
		err = running.wait(ctx)
		s.mu.Lock()
	}
	switch {
	case err != nil || settled <= s.floor:
		return false, err
	case s.session != at:
		return true, ErrLeft
	}
	s.floor = settled
	return false, nil
}

// scheduleProbe starts the next probe when it is due, if calls are open. The caller holds mu.
func (s *Selector) scheduleProbe() {
	if s.probing || s.timer != nil || s.open == 0 {
		return
	}
	if wait := probeInterval - time.Since(s.probed); wait > 0 {
		var timer *time.Timer
		timer = time.AfterFunc(wait, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.timer == timer {
				s.timer = nil
				s.scheduleProbe()
			}
		})
		s.timer = timer
		return
	}
	s.probing = true
	go s.probe(s.session)
}

// probe checks the node in use, and looks for another one if it is unfit.
func (s *Selector) probe(at *session) {
	report, err := s.cfg.Probe(context.Background(), at.node)
	s.mu.Lock()
	unfit := err
	if err == nil {
		unfit = s.whyUnfit(report, 0)
	}
	if unfit == nil && s.session == at && s.search == nil {
		s.insistingSince = time.Time{}
		s.floor = max(s.floor, report.Settled)
	}
	s.mu.Unlock()
	if unfit != nil {
		s.leave(at, unfit, err != nil)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.probing = false
	s.probed = time.Now()
	s.scheduleProbe()
}
