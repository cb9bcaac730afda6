package invite

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

const (
	// Protocol is the protocol of a node that joins.
	Protocol    = "/lp2p/join/1"
	joinTimeout = 30 * time.Second // for the connection, for the request line, and for the inviter to begin its answer
	maxAttempts = 6
	retryFor    = time.Minute
	maxRequest  = 256 // bytes
	endedAdvice = "has expired, was revoked or is used up; ask for a new one"
)

// request is what a new node sends, with the key of the invitation.
type request struct {
	Peer chain.Address `json:"peer"` // the new node's own id
}

// answer is what it gets, or a refusal.
type (
	answer struct {
		Genesis chain.Params `json:"genesis"`
	}
	refusal struct {
		Error string `json:"error"`
	}
)

// Server answers nodes that join.
type Server struct {
	List   *List
	Params chain.Params
	Admit  func(chain.Address) error // makes the new node a member
	Logger *slog.Logger
}

// Serve answers Protocol.
func (s *Server) Serve(st network.Stream) {
	line, err := s.answer(st)
	if err == nil {
		_, err = peerstream.Guard(st).Write(append(line, '\n'))
	}
	if err != nil {
		s.Logger.Debug("cannot answer a node that joins", "error", err)
		_ = st.Reset()
		return
	}
	_ = st.Close()
}

func (s *Server) answer(st network.Stream) ([]byte, error) {
	if err := st.SetReadDeadline(time.Now().Add(joinTimeout)); err != nil {
		return nil, err
	}
	joiner, err := readRequest(st)
	if err != nil {
		return nil, err
	}
	err = s.List.use(st.Conn().RemotePeer(), joiner, func() error { return s.Admit(chain.Address(joiner.String())) })
	if err != nil {
		return canonical.Marshal(refusal{err.Error()})
	}
	s.Logger.Info("a node joins with an invitation", "peer", joiner)
	return canonical.Marshal(answer{s.Params})
}

// readRequest returns the id of the node that wants to join.
func readRequest(from io.Reader) (peer.ID, error) {
	raw, err := bufio.NewReader(io.LimitReader(from, maxRequest)).ReadBytes('\n')
	if err != nil {
		return "", err
	}
	var r request
	if err := canonical.Unmarshal(raw[:len(raw)-1], &r); err != nil {
		return "", err
	}
	if _, err := r.Peer.Key(); err != nil {
		return "", err
	}
	return peer.Decode(string(r.Peer))
}

// connectionError is a failure after which another attempt may succeed.
type connectionError struct{ error }

func (e connectionError) Unwrap() error { return e.error }

// Join asks the inviter for the chain's parameters, and for the members of its group if it admits
// only these. joiner is the new node.
//
// It tries again for up to a minute if the connection fails. All nodes with one invitation connect
// with the same key, and the inviter accepts only eight connections of a key at a time.
func Join(ctx context.Context, t Token, joiner chain.Address, agent string, options ...libp2p.Option) (chain.Params, *members.Document, error) {
	began := time.Now()
	for attempt := 1; ; attempt++ {
		params, group, err := JoinOnce(ctx, t, joiner, agent, options...)
		if !errors.As(err, new(connectionError)) || attempt == maxAttempts || time.Since(began) > retryFor {
			return params, group, err
		}
		if !waits.Sleep(ctx, rand.N(time.Duration(attempt)*time.Second)) {
			return params, group, err
		}
	}
}

// JoinOnce is Join with a single attempt, for an invitation that may have ended long ago.
func JoinOnce(ctx context.Context, t Token, joiner chain.Address, agent string, options ...libp2p.Option) (chain.Params, *members.Document, error) {
	key, _ := t.key()
	// Only a simulated network needs options, and it has no relays.
	h, err := p2p.NewHost(p2p.HostConfig{Key: key, Agent: agent, Reach: options == nil, Options: options})
	if err != nil {
		return chain.Params{}, nil, err
	}
	defer func() { _ = h.Close() }()
	p2p.AnswerStatus(h, t.Genesis, p2p.ProbeAgent) // relays serve peers of their chain only
	dialling, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	if err := h.Connect(dialling, peer.AddrInfo{ID: t.Inviter, Addrs: t.Addrs}); err != nil {
		// A group refuses an ended invitation by closing the connection, which can fail the dial.
		failure := fmt.Errorf("cannot reach the inviter: %s; its node is offline or has too many connections from your network, or the invitation %s", bootstrap.Reason(err), endedAdvice)
		const refusedOnWindows = syscall.Errno(10061)
		if len(t.Addrs) <= 1 && (errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, refusedOnWindows)) { // no node runs there
			return chain.Params{}, nil, failure
		}
		return chain.Params{}, nil, connectionError{failure}
	}
	st, err := peerstream.Open(ctx, h, t.Inviter, Protocol)
	if err != nil {
		return chain.Params{}, nil, connectionError{errors.New("the inviter refuses this invitation: it " + endedAdvice)}
	}
	line, err := canonical.Marshal(request{joiner})
	if err == nil {
		guarded := peerstream.Guard(st)
		guarded.Patience = joinTimeout
		line, err = peerstream.Fetch(ctx, guarded, append(line, '\n'), chain.MaxParamsBytes+maxRequest)
	}
	if err != nil {
		return chain.Params{}, nil, connectionError{fmt.Errorf("ask the inviter: %w", err)}
	}
	params, err := parseAnswer(line, t.Genesis)
	if err != nil {
		return params, nil, err
	}
	group, err := members.Ask(ctx, h, t.Inviter, t.Genesis)
	if err != nil {
		return params, nil, connectionError{err}
	}
	if group != nil && string(group.Owner) != t.Inviter.String() {
		err = fmt.Errorf("the inviter does not own its network; ask %s for an invitation", group.Owner)
	}
	return params, group, err
}

// parseAnswer reads an answer, whose parameters must have this genesis hash.
func parseAnswer(line []byte, genesis chain.Hash) (chain.Params, error) {
	var refused refusal
	if len(line) == 0 || line[len(line)-1] != '\n' {
		return chain.Params{}, errors.New("the inviter's answer ends too early; try again")
	}
	line = line[:len(line)-1]
	if canonical.Unmarshal(line, &refused) == nil {
		return chain.Params{}, errors.New(reputation.Printable(refused.Error))
	}
	var a answer
	if err := canonical.Unmarshal(line, &a); err != nil {
		return a.Genesis, fmt.Errorf("the inviter's answer is invalid: %w", err)
	}
	rules, err := chain.NewRules(a.Genesis)
	if err != nil {
		return a.Genesis, fmt.Errorf("the inviter's answer is invalid: %w", err)
	}
	if rules.Genesis().Hash != genesis {
		return a.Genesis, fmt.Errorf("the inviter sent another chain than the invitation names: genesis %s, want %s", rules.Genesis().Hash.Short(), genesis.Short())
	}
	return a.Genesis, nil
}
