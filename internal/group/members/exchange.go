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

// receive adopts what is new in the message of a peer.
func (l *List) receive(from peer.ID, m message) (err error) {
	var state State
	if m.state != nil {
		if state, err = ParseState(m.state, l.cfg.Genesis); err != nil {
			return err
		}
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

// exchange sends a message to a connected peer, and returns the answer.
func exchange(ctx context.Context, h host.Host, id peer.ID, m message, proto protocol.ID) (message, error) {
	st, err := peerstream.Open(ctx, h, id, proto)
	if err != nil {
		return message{}, err
	}
	var answer message
	err = peerstream.Ask(ctx, st, m.encode(proto), maxMessageBytes, func(from io.Reader) (err error) {
		answer, err = readMessage(from, proto)
		return err
	})
	if err != nil {
		return message{}, fmt.Errorf("exchange the members: %w", err)
	}
	return answer, nil
}

// Ask returns the list of a connected peer, or nil if it admits everybody.
func Ask(ctx context.Context, h host.Host, id peer.ID, genesis chain.Hash) (*Document, error) {
	m, err := exchange(ctx, h, id, message{list: (*Document)(nil).Line()}, Protocol)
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
	NodesAndReaders() []peer.ID // connected peers of this chain
	Changed() <-chan struct{}   // closed when NodesAndReaders may have changed
}

// Run exchanges the list with each new peer, and with all after a change, until ctx ends. It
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
	sent := map[peer.ID]<-chan struct{}{} // for each peer, the channel of watch at the last exchange
	var failed sync.Map                   // peers to try again at the next tick
	for tick := time.Tick(retry); ; {
		netChanged := net.Changed()
		_, chainChanged := l.cfg.Validators()
		refreshErr := l.refresh()
		_, changed := l.watch()
		for _, id := range slices.DeleteFunc(h.Network().Peers(), l.Admits) {
			log.Info("disconnecting a peer that is not a member", "peer", id)
			_ = h.Network().ClosePeer(id)
		}
		connected := net.NodesAndReaders()
		maps.DeleteFunc(sent, func(id peer.ID, _ <-chan struct{}) bool { return !slices.Contains(connected, id) })
		for _, id := range connected {
			if sent[id] == changed || !l.Admits(id) {
				continue
			}
			sent[id] = changed
			workers.Go(func() {
				if err := l.send(ctx, h, id); err != nil {
					log.Debug("members not exchanged", "peer", id, "error", err)
					failed.Store(id, nil)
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
			for id := range failed.Range {
				failed.Delete(id)
				delete(sent, id.(peer.ID))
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
	return l.doc, l.changed
}

// send sends what this node knows to a peer, and adopts what is new in the answer.
func (l *List) send(ctx context.Context, h host.Host, id peer.ID) error {
	own := l.message()
	m, err := exchange(ctx, h, id, own, StateProtocol)
	if err != nil {
		return err
	}
	if len(m.list) == 1 {
		if len(own.list) > 1 { // a node that waits for a list has just taken this one
			l.open.Store(id, nil)
		}
		return errors.New("the peer has no list yet")
	}
	l.open.Delete(id)
	return l.receive(id, m)
}

// OpenPeers returns the members that admit everybody: they have ignored the list when this node
// last sent it. It knows only of members that were connected in this run.
func (l *List) OpenPeers() (open []peer.ID) {
	for key := range l.open.Range {
		if id := key.(peer.ID); l.Admits(id) {
			open = append(open, id)
		}
	}
	slices.Sort(open)
	return open
}
