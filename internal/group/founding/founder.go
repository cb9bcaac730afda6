package founding

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/payee"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// Founder gathers the organisations, and gives them the list. It is safe for concurrent use.
type Founder struct {
	cfg  Config
	host host.Host

	mu      sync.Mutex
	state   *State       // guarded by mu; replaced and never changed
	failed  error        // guarded by mu; why nothing is answered any more
	changed waits.Signal // notified at each change of these
}

// ErrNoAddress means that an invitation could not say where the founder is.
var ErrNoAddress = errors.New("the others could not reach this machine: it has no network, or no fixed port")

// NewFounder begins the founding of a chain with other organisations, or continues the one in the
// data directory. It does not listen yet. The caller closes it.
func NewFounder(cfg Config, chainID string, others []string) (*Founder, error) {
	s, err := Load(cfg.FS, cfg.Dir)
	if err != nil {
		return nil, err
	}
	if s == nil {
		s = &State{Own: cfg.member(Internet), Members: []Member{{}}}
		id, err := peer.Decode(string(s.Own.Node))
		if err != nil {
			return nil, err
		}
		s.Invitation = newToken(chainID, id)
		for _, name := range others {
			s.Members = append(s.Members, Member{Organisation: name})
		}
	} else if !s.Founds(chainID, cfg.Organisation, others) {
		return nil, s.busy(cfg.FS, cfg.Dir)
	}
	if s.Invitation.Addrs = cfg.addresses(LocalNetwork); len(s.Invitation.Addrs) == 0 && cfg.listensOnLoopback() {
		s.Invitation.Addrs = cfg.addresses(ThisMachine)
	}
	if len(s.Invitation.Addrs) == 0 {
		return nil, ErrNoAddress
	}
	if err := s.checkKey(&cfg); err != nil {
		return nil, err
	}
	if s.List == nil {
		s.Own = cfg.member(s.Invitation.Scope())
		s.Members[0] = s.Own
	}
	if err := errors.Join(CheckChainID(chainID), checkMembers(s.Members)); err != nil {
		return nil, err
	}
	f := &Founder{cfg: cfg, state: s}
	if f.host, err = cfg.newHost(); err != nil {
		return nil, err
	}
	return f, nil
}

// listensOnLoopback reports whether the user means a founding on one machine.
func (c *Config) listensOnLoopback() bool {
	return slices.ContainsFunc(c.Listen, func(a p2p.Address) bool { return scopeOf(a.Addr) == ThisMachine })
}

// Founds reports whether this is the founder's state for these names.
func (s *State) Founds(chainID, own string, others []string) bool {
	return s.IsFounder() && s.Invitation.ChainID() == chainID && s.Own.Organisation == own &&
		slices.Equal(slices.Sorted(slices.Values(others)), slices.Sorted(slices.Values(names(s.Members[1:], nil))))
}

// Listen saves the founding, and answers the others until Close. It returns how far they have come.
func (f *Founder) Listen() (*State, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.host.SetStreamHandler(Protocol, func(st network.Stream) { serve(st, f.respond) })
	err := p2p.Listen(f.host, f.cfg.Listen, slog.New(slog.DiscardHandler))
	if err == nil {
		err = f.state.save(f.cfg.FS, f.cfg.Dir)
	}
	f.failed = err
	return f.state, err
}

// Close stops answering, and frees the ports. Afterwards the founder writes nothing.
func (f *Founder) Close() error {
	f.mu.Lock()
	f.failed = errors.New("the founder has stopped")
	f.mu.Unlock()
	return f.host.Close()
}

// Gather waits until all organisations have joined. The state has the list then.
func (f *Founder) Gather(ctx context.Context) (*State, error) {
	var reported []string
	return f.await(ctx, func(s *State) bool {
		if open := missing(s.Members); open != nil && !slices.Equal(open, reported) {
			reported = open
			f.cfg.Report(Event{Missing: open})
		}
		return s.List != nil
	})
}

// Deliver waits until all organisations have saved the list, or ctx ends. It returns those that
// have not said so.
func (f *Founder) Deliver(ctx context.Context) (late []string, err error) {
	_, err = f.await(ctx, func(s *State) bool {
		late = names(s.Members[1:], func(m Member) bool { return !slices.Contains(s.Saved, m.Organisation) })
		return late == nil
	})
	return late, err
}

func (f *Founder) await(ctx context.Context, done func(*State) bool) (*State, error) {
	for {
		f.mu.Lock()
		s := *f.state
		failed := f.failed
		changed := f.changed.Next()
		f.mu.Unlock()
		if failed != nil || done(&s) {
			return &s, failed
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-changed:
		}
	}
}

// respond saves what a request changes before it answers.
func (f *Founder) respond(from chain.Address, r request) (answer, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failed != nil {
		return answer{}, f.failed
	}
	next, a := f.state.admit(from, r)
	var err error
	if next.List == nil && missing(next.Members) == nil {
		if next.List, err = newList(next.Invitation.ChainID(), next.Members, time.Now(), f.cfg.Key); err == nil {
			next.rules, err = next.List.check(next.Invitation, next.Own)
		}
		a = answer{List: next.List}
	}
	if err == nil && reflect.DeepEqual(next.Members, f.state.Members) && len(next.Saved) == len(f.state.Saved) && len(next.Contested) == len(f.state.Contested) {
		return a, nil
	}
	if err == nil {
		err = next.save(f.cfg.FS, f.cfg.Dir)
	}
	if len(next.Contested) > len(f.state.Contested) {
		f.cfg.Report(Event{Contested: r.Organisation})
	}
	if f.failed = err; err == nil { // after an error the disk may have either state, so the command has to start again
		f.state = &next
	}
	f.changed.Notify()
	return a, err
}

// admit returns the founder's state after a request, and the answer.
func (s State) admit(from chain.Address, r request) (State, answer) {
	m := Member{r.Addresses, r.Administrator, from, r.Organisation}
	at := slices.IndexFunc(s.Members, func(other Member) bool { return other.Organisation == m.Organisation })
	own := slices.IndexFunc(s.Members, func(other Member) bool { return other.Node == from })
	switch {
	case !r.knows(s.Invitation):
		return s, refuse("the founder does not know this invitation: it belongs to an earlier genesis ceremony; ask for the present one")
	case own >= 0 && own != at:
		return s, refuse("this node has joined as %s; each organisation needs a node of its own", s.Members[own].Organisation)
	case at < 0:
		return s, refuse("this genesis ceremony has no organisation %.60q; it has %s", m.Organisation, strings.Join(names(s.Members, nil), ", "))
	case own < 0 && s.Members[at].joined():
		s.Contested = with(s.Contested, m.Organisation)
		return s, refuse("the name %s is taken by the node %s; if that node is not yours, tell the others not to confirm, and ask the founder to start again", m.Organisation, s.Members[at].Node)
	case s.List != nil:
		if r.Saved {
			s.Saved = with(s.Saved, m.Organisation)
		}
		return s, answer{List: s.List}
	}
	joined := slices.Clone(s.Members)
	joined[at] = m
	if err := checkMembers(joined); err != nil {
		return s, refuse("%s", err)
	}
	if err := payee.CheckSigner(m.Administrator); err != nil { // A list that is stored already may have such a key.
		return s, refuse("%s", err)
	}
	s.Members = joined
	return s, answer{Missing: missing(joined)}
}

func with(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}
	return append(slices.Clone(names), name)
}

// Serve answers Protocol on the node of a founder that has confirmed, for members that come late.
func (s *State) Serve(st network.Stream) {
	serve(st, func(from chain.Address, r request) (answer, error) {
		_, a := s.admit(from, r)
		return a, nil
	})
}

// Entries returns the addresses of the other members' nodes that admits accepts, each with its peer id.
func (s *State) Entries(admits func(peer.ID) bool) (entries []string) {
	for _, m := range s.List.Members {
		if id, err := peer.Decode(string(m.Node)); err != nil || m.Node == s.Own.Node || !admits(id) {
			continue
		}
		for _, a := range m.Addresses {
			entries = append(entries, fmt.Sprintf("%s/p2p/%s", a, m.Node))
		}
	}
	if !s.IsFounder() && admits(s.Invitation.Inviter) { // the list has only its addresses with the widest scope
		for _, entry := range s.Invitation.Entries() {
			entries = with(entries, entry)
		}
	}
	return entries
}
