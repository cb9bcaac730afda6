package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/signer"
)

// The user can give a running node an address to dial once. That address never becomes an entry, and enters the peer book
// only with a handshake. So a failure leaves nothing to try again, and a peer counts like any other that the node has dialled.

const (
	connectTimeout = 25 * time.Second // less than a client of the API waits for an answer
	connectLookup  = 15 * time.Second // of that time, so that one silent address of a name leaves some for the others

	handshakeFix = "check that the address is that of a node of this chain, and read the log of that node"
)

// Connect dials the peers at an address once, and returns those that have completed the handshake. If there is none,
// the error is a *ConnectError, or that of ctx. Call it while Run runs. It blocks for less than 30 seconds.
func (c *Connector) Connect(ctx context.Context, e Entry) ([]peer.ID, error) {
	if c.duplicates.yields() {
		return nil, connectError("this node stays out of the network, because another node runs with its key", "lp2pnode doctor says what to do")
	}
	limited, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	lookup, cancelLookup := context.WithTimeout(limited, connectLookup)
	defer cancelLookup()
	found, err := e.FindPeers(lookup, c.host, c.cfg.Resolver)
	if err != nil {
		return nil, cmp.Or(ctx.Err(), c.explainDial(err))
	}
	peers := MergeByID(found)
	failures := make([]error, len(peers))
	var dials sync.WaitGroup
	for i, to := range peers {
		dials.Go(func() { failures[i] = c.connectPeer(limited, e, to) })
	}
	dials.Wait()
	var reached []peer.ID
	for i, to := range peers {
		if failures[i] == nil {
			reached = append(reached, to.ID)
		}
	}
	if len(reached) == 0 {
		return nil, cmp.Or(ctx.Err(), failures[0])
	}
	return reached, nil
}

// MergeByID returns each peer once, with all its addresses, in the order of their first appearance.
func MergeByID(found []peer.AddrInfo) (peers []peer.AddrInfo) {
	index := map[peer.ID]int{}
	for _, info := range found {
		if i, isListed := index[info.ID]; isListed {
			peers[i].Addrs = append(peers[i].Addrs, info.Addrs...)
			continue
		}
		index[info.ID] = len(peers)
		peers = append(peers, info)
	}
	return peers
}

// connectPeer dials one of the peers at the user's address, waits for its handshake, and remembers it.
func (c *Connector) connectPeer(ctx context.Context, e Entry, to peer.AddrInfo) error {
	if to.ID == c.host.ID() {
		return connectError(c.explainOther(to))
	}
	wasConnected := c.connected(to.ID)
	if !wasConnected {
		c.cfg.Network.ResumeDialing(to.ID) // The user may just have corrected the peer's chain.
	}
	isAddressUntried := wasConnected && slices.ContainsFunc(to.Addrs, relayed) // A relay takes no probe for an unknown peer.
	if c.cfg.Network.Banned(to.ID) {
		if wasConnected && !isAddressUntried { // The advice names the address, so the peer has to be there.
			if failure, ok := errors.AsType[*ConnectError](c.probe(ctx, to)); ok {
				return failure
			}
		}
		return connectError(c.explainRefusal(to.ID, e.Text))
	}
	switch {
	case !wasConnected:
		if err := c.dialOnce(ctx, to); err != nil {
			return c.explainDial(err)
		}
	case !isAddressUntried:
		if failure, ok := errors.AsType[*ConnectError](c.probe(ctx, to)); ok {
			return connectError("the peer is already connected, but not reachable at this address: "+failure.Problem, failure.Fix)
		}
	}
	if err := c.cfg.Network.AwaitHandshake(ctx, to.ID); err != nil {
		return c.explainHandshake(e, to.ID, err)
	}
	remembered := make(chan struct{})
	c.send(ctx, func(now time.Time) {
		defer close(remembered)
		c.poll(now)
		if !isAddressUntried {
			c.rememberEntry(e, to.ID)
		}
	})
	select {
	case <-remembered:
	case <-ctx.Done(): // The peer is connected all the same, and the next poll remembers it.
	}
	return nil
}

// dialOnce dials a peer only at the given addresses, and lets libp2p forget them if that fails.
func (c *Connector) dialOnce(ctx context.Context, to peer.AddrInfo) error {
	c.clearPeerstore(to.ID)
	defer c.clearPeerstore(to.ID)
	endDial := c.noteDial(to, FoundByConnect)
	defer endDial()
	err := dial(ctx, c.host, to)
	err = c.passBalancer(ctx, to.ID, err)
	return c.resolveRefusal(ctx, to.ID, err)
}

// explainDial turns the error of a lookup or a dial into one for the user.
func (c *Connector) explainDial(err error) error {
	if refused, ok := errors.AsType[*ownRefusal](err); ok {
		return connectError(refused.problem, refused.fix)
	}
	others := answers(err, c.host.ID())
	switch {
	case len(others) > 0:
		return connectError(c.explainOther(others[0]))
	case errors.As(err, new(*signer.HandshakeError)):
		return connectError(Reason(err), signerFix)
	case lacksRoute(err):
		return connectError(Reason(err), noRouteFix)
	}
	return connectError(Reason(err), cmp.Or(entryFix(err), addressFix))
}

// explainHandshake says why a peer that has answered has not completed the handshake.
func (c *Connector) explainHandshake(e Entry, id peer.ID, err error) error {
	switch {
	case c.cfg.Network.Banned(id): // as a peer of another chain now is
		return connectError(c.explainRefusal(id, e.Text))
	case errors.Is(err, peerstream.ErrHungUp):
		return connectError("it has closed the connection before the handshake", closesFix)
	}
	return connectError("it answers, but there is no handshake ("+Reason(err)+")", handshakeFix)
}

func connectError(problem, fix string) error {
	return &ConnectError{Problem: problem, Fix: fix}
}

// ConnectError says why an address that the user has given to a running node has led to no peer.
type ConnectError struct{ Problem, Fix string }

func (e *ConnectError) Error() string { return e.Problem + "; " + e.Fix }
