package founding

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/signer"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

const (
	firstTries = 3               // to reach a founder that has not answered in this run
	ackTimeout = 3 * time.Second // to tell the founder that the list is saved
	maxAhead   = time.Minute     // of the list's time
)

// refusal is an error after which the founder has certainly not taken the request.
type refusal struct{ error }

// Join asks the founder until all organisations have joined, and saves the list. It continues the
// founding in the data directory. Once the founder has answered, Join waits for it if it goes away.
func Join(ctx context.Context, cfg Config, t Token) (*State, error) {
	before, err := Load(cfg.FS, cfg.Dir)
	if err != nil {
		return nil, err
	}
	s, err := resume(&cfg, before, t)
	if err != nil {
		return nil, err
	}
	h, err := cfg.newHost()
	if err != nil {
		return nil, err
	}
	defer func() { _ = h.Close() }()
	if s.List == nil {
		err = s.fetchList(ctx, &cfg, h)
	}
	switch refused := errors.As(err, new(refusal)); { // a mistyped name must not block the directory
	case refused && before == nil:
		return nil, errors.Join(err, cfg.FS.Remove(cfg.FS.PathJoin(cfg.Dir, FileName)))
	case refused:
		return nil, errors.Join(err, before.save(cfg.FS, cfg.Dir))
	case err != nil:
		return nil, err
	}
	ack, cancel := context.WithTimeout(ctx, ackTimeout)
	defer cancel()
	_, _ = s.ask(ack, h) // the founder waits for this only for a while
	return s, nil
}

// Joins reports whether this is the state of an organisation that has joined with an invitation.
func (s *State) Joins(t Token, own string) bool {
	return !s.IsFounder() && s.Invitation.Same(t) && s.Own.Organisation == own
}

// resume returns the state with which to go on. Until there is a list, the user may change everything.
func resume(cfg *Config, before *State, t Token) (*State, error) {
	switch {
	case before != nil && before.List != nil && before.Joins(t, cfg.Organisation):
		before.Invitation = t
		return before, before.checkKey(cfg)
	case before != nil && (before.List != nil || before.IsFounder()):
		return nil, before.busy(cfg.FS, cfg.Dir)
	}
	s := &State{Invitation: t, Own: cfg.member(t.Scope())}
	if s.IsFounder() {
		return nil, errors.New("this node has made the invitation: send it to the other organisations")
	}
	return s, s.Own.check()
}

func (s *State) fetchList(ctx context.Context, cfg *Config, h host.Host) error {
	if err := s.save(cfg.FS, cfg.Dir); err != nil {
		return err
	}
	var reported []string
	for failures, sent := 0, false; ; {
		a, err := s.ask(ctx, h)
		if unsent, ok := errors.AsType[refusal](err); !ok {
			sent = true
		} else if sent {
			err = unsent.error
		}
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, errInvalid):
			return fmt.Errorf("the founder has sent an %w; compare lp2pnode version on both machines", err)
		case err != nil:
			if failures++; reported == nil && failures == firstTries {
				return err
			} else if reported != nil && failures == 1 {
				cfg.Report(Event{Away: err})
			}
		case a.Error != "":
			return refusal{errors.New(reputation.Printable(a.Error))}
		case a.List != nil:
			return s.accept(cfg, a.List)
		case failures > 0 || !slices.Equal(a.Missing, reported):
			failures, reported = 0, a.Missing
			cfg.Report(Event{Missing: a.Missing})
		}
		if !waits.Sleep(ctx, cfg.Poll*time.Duration(min(max(failures, 1), 4))) {
			return ctx.Err()
		}
	}
}

// accept checks the list, and saves it.
func (s *State) accept(cfg *Config, l *List) (err error) {
	if s.rules, err = l.check(s.Invitation, s.Own); err != nil {
		return fmt.Errorf("the founder's list is wrong: %w; tell the others not to confirm it", err)
	}
	if ahead := time.Until(l.Time()); ahead > maxAhead {
		return fmt.Errorf("the founder's list is dated %s ahead of this clock: correct this clock and run the command again, or let the founder correct its clock and start again", ahead.Round(time.Second))
	}
	s.List = l
	return s.save(cfg.FS, cfg.Dir)
}

func (s *State) ask(ctx context.Context, h host.Host) (answer, error) {
	dialling, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	t := s.Invitation
	// A closed group refuses a stranger by closing the connection, which can fail the dial too.
	const used = "its ledger is founded already, and this invitation is used up (ask for an ordinary one)"
	if err := h.Connect(network.WithForceDirectDial(dialling, "no backoff"), peer.AddrInfo{ID: t.Inviter, Addrs: t.Addrs}); err != nil {
		if unsigned, ok := errors.AsType[*signer.HandshakeError](err); ok {
			return answer{}, refusal{fmt.Errorf("cannot connect to the founder: %w", unsigned)}
		}
		return answer{}, refusal{fmt.Errorf("cannot reach the founder: %s; check that lp2pnode found still runs there and that its port is open; or %s", bootstrap.Reason(err), used)}
	}
	silent := errors.New("the founder does not answer: it has just stopped, or " + used)
	st, err := peerstream.Open(ctx, h, t.Inviter, Protocol)
	if err != nil {
		return answer{}, refusal{silent}
	}
	a, err := exchange(ctx, st, newRequest(s))
	if err != nil && !errors.Is(err, errInvalid) {
		err = silent
	}
	return a, err
}
