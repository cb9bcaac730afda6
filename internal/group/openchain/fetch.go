package openchain

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const (
	retryAfter     = 500 * time.Millisecond
	statusProtocol = "/lp2p/status/1"
	maxStatusBytes = 1024
)

// Found is a chain that a peer has handed out.
type Found struct {
	Params chain.Params
	Entry  bootstrap.Entry // that led to the peer
	Peer   peer.AddrInfo
}

// Fetch returns the chain of the first entry that begins to hand one out within a time. It asks all entries at
// once, and repeats a failed connection, because the node there may be starting too. If no entry has an
// open chain, the error is that of the first one. Fetch bounds only the size of the answer, as Ask does with
// known, so the caller has to call CheckBounds before a node takes a chain that its user has not chosen.
func Fetch(ctx context.Context, entries []bootstrap.Entry, agent string, within time.Duration, known ...chain.Params) (Found, error) {
	if len(entries) == 0 {
		return Found{}, errors.New("an empty list of addresses")
	}
	h, err := newHost(agent)
	if err != nil {
		return Found{}, err
	}
	defer func() { _ = h.Close() }()
	var asking sync.WaitGroup
	defer asking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	found := make([]Found, len(entries))
	results := make([]chan error, len(entries))
	for i, entry := range entries {
		results[i] = make(chan error, 1)
		asking.Go(func() {
			var err error
			found[i], err = keepAsking(ctx, h, entry, within, known)
			results[i] <- err
		})
	}
	var first error
	for i, result := range results {
		err := <-result
		if err == nil {
			return found[i], nil
		}
		err = fmt.Errorf("%s: %w", entries[i].Text, err)
		if errors.Is(err, ErrBeyondBounds) { // this entry has a chain, so a later one must not decide
			return Found{}, err
		}
		if first == nil {
			first = err
		}
	}
	return Found{}, first
}

// newHost returns a host with a new key. It has no chain yet, so it leaves a peer's status unanswered. The
// peer waits ten seconds for an answer, but would disconnect a host without the protocol after one.
func newHost(agent string) (host.Host, error) {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		return nil, err
	}
	h, err := p2p.NewHost(p2p.HostConfig{Key: key, Agent: p2p.ProbeAgent + " " + agent})
	if err != nil {
		return nil, err
	}
	h.SetStreamHandler(statusProtocol, func(st network.Stream) {
		_, _ = io.CopyN(io.Discard, st, maxStatusBytes) // The stream ends with the host.
	})
	return h, nil
}

// keepAsking returns the first error that it has met, since the last one may only be the end of its time.
func keepAsking(ctx context.Context, h host.Host, entry bootstrap.Entry, within time.Duration, known []chain.Params) (Found, error) {
	trying, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	var first error
	for {
		found, err := askEntry(ctx, trying, h, entry, within/2, known)
		if err == nil || errors.Is(err, ErrDeclined) || errors.Is(err, ErrBeyondBounds) {
			return found, err
		}
		if first == nil {
			first = errors.New(bootstrap.Reason(err))
		}
		if !waits.Sleep(trying, retryAfter) {
			return Found{}, first
		}
	}
}

// askEntry asks the peers of an entry. The lookup has less time than trying, because it waits for every
// address of a name, and one of them may be silent. An answer may outlast trying, since a slow link takes its time.
func askEntry(ctx, trying context.Context, h host.Host, entry bootstrap.Entry, lookupTime time.Duration, known []chain.Params) (Found, error) {
	lookup, cancel := context.WithTimeout(trying, lookupTime)
	defer cancel()
	peers, err := withoutCircuit(entry).FindPeers(lookup, h, nil)
	// All addresses of a peer are dialled together, so that a silent one does not hold up the others.
	for _, info := range bootstrap.MergeByID(peers) {
		// A forced dial ignores libp2p's backoff.
		if err = h.Connect(network.WithForceDirectDial(trying, Protocol), info); err != nil {
			continue
		}
		var a Answer
		if a, err = Ask(ctx, h, info.ID, known...); err == nil {
			return Found{Params: a.Genesis, Entry: entry, Peer: withEntryAddr(info, entry)}, nil
		}
	}
	return Found{}, err
}

// withEntryAddr adds the address of an entry without a peer id to those at which its peer has answered. The peer book
// then shows where a host name has led, before the new node has looked that name up.
func withEntryAddr(info peer.AddrInfo, entry bootstrap.Entry) peer.AddrInfo {
	if entry.ID != "" || ma.Contains(info.Addrs, entry.Addr) {
		return info
	}
	addr := entry.Addr
	if len(addr) == 1 { // The peer book takes /dnsaddr/NAME only with an id.
		addr = addr.Encapsulate(ma.StringCast("/p2p/" + info.ID.String()))
	}
	info.Addrs = append(info.Addrs, addr)
	return info
}

// withoutCircuit replaces a relayed address with that of its relay, which serves only peers of its own chain.
func withoutCircuit(entry bootstrap.Entry) bootstrap.Entry {
	relay, circuit := ma.SplitFunc(entry.Addr, func(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT })
	if len(circuit) > 0 {
		entry.Addr, entry.ID = peer.SplitAddr(relay)
	}
	return entry
}
