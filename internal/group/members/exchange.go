package members

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
)

const (
	// Protocol exchanges the lists of two nodes. A node that is not admitted asks for the list with it.
	Protocol = "/lp2p/members/1"
	// StateProtocol is Protocol with the State after each list. Members use it among themselves.
	StateProtocol = "/lp2p/members/2"

	retry = 10 * time.Second // after a failed exchange
)

// message is what each side of an exchange sends: two lines, of which Protocol has only the first.
type message struct{ list, state []byte }

// encode returns the lines that a protocol has.
func (m message) encode(proto protocol.ID) []byte {
	if proto != StateProtocol {
		return m.list
	}
	return slices.Concat(m.list, m.state)
}

// maxMessageBytes limits both lines of a message together.
const maxMessageBytes = MaxBytes + maxStateBytes

func readMessage(from io.Reader, proto protocol.ID) (m message, err error) {
	lines := bufio.NewReader(io.LimitReader(from, maxMessageBytes))
	m.list, err = lines.ReadBytes('\n')
	if err == nil && proto == StateProtocol {
		m.state, err = lines.ReadBytes('\n')
	}
	return m, err
}

// message returns what this node knows.
func (l *List) message() message {
	l.mu.Lock()
	defer l.mu.Unlock()
	return message{l.doc.Line(), l.state.Line()}
}

// parseState returns the state of a message, which is empty with Protocol.
func (m message) parseState(genesis chain.Hash) (State, error) {
	if m.state == nil {
		return State{}, nil
	}
	return ParseState(m.state, genesis)
}

// receive adopts what is new in the message of a peer.
func (l *List) receive(from peer.ID, m message) error {
	state, err := m.parseState(l.cfg.Genesis)
	if err != nil {
		return err
	}
	return l.adopt(from, m.list, state)
}

// Serve answers Protocol and StateProtocol: it reads the list of a peer and sends the newest one
// that it knows.
func (l *List) Serve(st network.Stream) {
	st = peerstream.Guard(st)
	m, err := readMessage(st, st.Protocol())
	if err == nil {
		err = l.receive(st.Conn().RemotePeer(), m)
		if l.checkEnforced(m) == nil { // Only an answer shows the opposite, because a node that waits takes the list first.
			l.cfg.OnExchange(st.Conn(), nil)
		}
	}
	if err == nil {
		_, err = st.Write(l.message().encode(st.Protocol()))
	}
	if err != nil {
		_ = st.Reset()
		return
	}
	_ = st.Close()
}

// exchange sends a message over a new stream, and returns the answer.
func exchange(ctx context.Context, st network.Stream, m message) (answer message, err error) {
	err = peerstream.Ask(ctx, st, m.encode(st.Protocol()), maxMessageBytes, func(from io.Reader) (err error) {
		answer, err = readMessage(from, st.Protocol())
		return err
	})
	if err != nil {
		return message{}, fmt.Errorf("exchange the members: %w", err)
	}
	return answer, nil
}

// Ask returns the list of a connected peer, or nil if it admits everybody.
func Ask(ctx context.Context, h host.Host, id peer.ID, genesis chain.Hash) (*Document, error) {
	st, err := peerstream.Open(ctx, h, id, Protocol)
	if err != nil {
		return nil, err
	}
	m, err := exchange(ctx, st, message{list: (*Document)(nil).Line()})
	if err != nil {
		return nil, err
	}
	return Parse(m.list, genesis)
}

// Offer takes the list of a peer that this node does not admit, if it has a higher version and the present
// owner has signed it. The document must come from Ask or Parse, which check its signature.
func (l *List) Offer(next *Document) error {
	l.lock()
	defer l.unlock()
	if l.doc == nil || next.Version <= l.doc.Version { // adoptNewer takes some of these, but only members may send them
		return nil
	}
	return l.adoptNewer(next)
}

// Network is what Run needs of p2p.
type Network interface {
	Changed() <-chan struct{} // closed when there may be a new connection
}

// Run exchanges the list over each new connection, and over all after a change, until ctx ends. It
// disconnects peers that the list does not admit any more. update is called every few seconds.
func (l *List) Run(ctx context.Context, h host.Host, net Network, log *slog.Logger, update func() error) error {
	if doc, changed := l.watch(); doc == nil && !l.cfg.Closed { // until a member sends its list
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
	var workers sync.WaitGroup
	defer workers.Wait()
	sent := map[network.Conn]<-chan struct{}{} // for each connection, the channel of watch at the last exchange
	var failed sync.Map                        // connections to try again at the next tick
	for tick := time.Tick(retry); ; {
		netChanged := net.Changed()
		_, chainChanged := l.cfg.Validators()
		refreshErr := l.refresh()
		_, changed := l.watch()
		for _, id := range slices.DeleteFunc(h.Network().Peers(), l.Admits) {
			log.Info("disconnecting a peer that is not a member", "peer", id)
			_ = h.Network().ClosePeer(id)
		}
		maps.DeleteFunc(sent, func(c network.Conn, _ <-chan struct{}) bool { return c.IsClosed() })
		for _, c := range h.Network().Conns() {
			if sent[c] == changed || !l.Admits(c.RemotePeer()) {
				continue
			}
			sent[c] = changed
			workers.Go(func() {
				if err := l.send(ctx, c); err != nil && !isUnsupported(err) {
					log.Debug("members not exchanged", "peer", c.RemotePeer(), "error", err)
					failed.Store(c, nil)
				}
			})
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-netChanged:
		case <-chainChanged:
		case <-tick:
			for c := range failed.Range {
				failed.Delete(c)
				delete(sent, c.(network.Conn))
			}
			if err := errors.Join(refreshErr, update()); err != nil {
				log.Error("cannot update the members", "error", err)
			}
		}
	}
}

// watch returns the newest version, and a channel that is closed at the next change of it or of
// the state.
func (l *List) watch() (*Document, <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.doc, l.changed.Next()
}

// isUnsupported reports whether a peer has refused the protocol, as a reader does.
func isUnsupported(err error) bool { return errors.Is(err, multistream.ErrNotSupported[protocol.ID]{}) }

// send sends what this node knows over a connection, adopts what is new in the answer, and tells Config.OnExchange whether
// the other end enforces the list.
func (l *List) send(ctx context.Context, c network.Conn) error {
	own, id := l.message(), c.RemotePeer()
	st, err := peerstream.OpenOver(ctx, c, StateProtocol)
	var answer message
	if err == nil {
		answer, err = exchange(ctx, st, own)
	}
	if err != nil {
		l.cfg.OnExchange(c, err)
		return err
	}
	err = l.receive(id, answer)
	failure := l.checkEnforced(answer)
	l.cfg.OnExchange(c, failure)
	if failure == nil {
		l.withheld.Delete(id)
	} else if len(own.list) > 1 { // Otherwise the peer has had no list to take.
		l.noteWithheld(id, failure)
	}
	return errors.Join(err, failure)
}
