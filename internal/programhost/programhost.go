// Package programhost wraps a node's libp2p host for the program that embeds the node, so that the program's mistakes
// fail loudly and leave the node intact.
//
// The program runs its topics on a GossipSub of its own, because the node's router has no signatures, and drops the
// messages of topics that it does not know.
package programhost

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/protocol/ping"
)

const (
	// Service is the service of libp2p's resource manager to which all streams of the program belong. A limit for each
	// protocol would not protect the node, because a program may have any number of protocols.
	Service = "lp2pnode.program"

	// StreamsPerPeer is how many streams the program may have with a peer in each direction.
	StreamsPerPeer = 16
)

// These are prefixes, because the node sets some handlers only while it runs, and leaves others out on purpose.
var (
	// The program may neither serve nor open nodeProtocols. A peer would end the node's stream of gossip for a second one.
	nodeProtocols = []string{"/lp2p/", "/meshsub/", "/floodsub/"}
	// The program may open libp2pProtocols, but only libp2p serves them.
	libp2pProtocols = []string{"/ipfs/id/", "/ipfs/ping/", "/libp2p/autonat/", "/libp2p/circuit/", "/libp2p/dcutr"}
)

func hasPrefix(id protocol.ID, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(string(id), prefix) })
}

// IsReserved reports whether a protocol belongs to the node or to libp2p, so that the program may not serve it.
func IsReserved(id protocol.ID) bool {
	return hasPrefix(id, nodeProtocols) || hasPrefix(id, libp2pProtocols)
}

func reservedError(id protocol.ID) error {
	return fmt.Errorf("the protocol %s belongs to the node: use an id of your own, and start your GossipSub "+
		"with Node.GossipSub (see go doc node.Node.Host)", id)
}

// requireUnreserved panics, because the methods for handlers return no error, and the node's log is off by default.
func requireUnreserved(id protocol.ID) {
	if IsReserved(id) {
		panic(reservedError(id))
	}
}

// unreserved narrows a function that matches protocols to those that the program may serve.
func unreserved(matches func(protocol.ID) bool) func(protocol.ID) bool {
	return func(asked protocol.ID) bool { return !IsReserved(asked) && matches(asked) }
}

func exactly(id protocol.ID) func(protocol.ID) bool {
	return func(asked protocol.ID) bool { return asked == id }
}

// Wrap returns the program's view of a node's host. The resource manager of that host limits Service.
func Wrap(h host.Host) host.Host { return &programHost{Host: h} }

type programHost struct {
	host.Host
	charging sync.Mutex // held while an outbound stream or its placeholder is charged to Service
}

// SetStreamHandler implements host.Host.
func (h *programHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.SetStreamHandlerMatch(id, exactly(id), handle)
}

// SetStreamHandlerMatch implements host.Host.
func (h *programHost) SetStreamHandlerMatch(id protocol.ID, matches func(protocol.ID) bool, handle network.StreamHandler) {
	requireUnreserved(id)
	h.Host.SetStreamHandlerMatch(id, unreserved(matches), func(st network.Stream) {
		if err := charge(st); err == nil {
			handle(st)
		}
	})
}

// RemoveStreamHandler implements host.Host.
func (h *programHost) RemoveStreamHandler(id protocol.ID) {
	requireUnreserved(id)
	h.Host.RemoveStreamHandler(id)
}

// NewStream implements host.Host.
func (h *programHost) NewStream(ctx context.Context, to peer.ID, ids ...protocol.ID) (network.Stream, error) {
	for _, id := range ids {
		if hasPrefix(id, nodeProtocols) {
			return nil, reservedError(id)
		}
	}
	if slices.Equal(ids, []protocol.ID{ping.ID}) { // Package ping charges the stream to its own, smaller service.
		return h.Host.NewStream(ctx, to, ids...)
	}
	// The peer counts a stream as soon as it is opened, but it can be charged only once it has a protocol. Without the
	// placeholder, many calls at once would take all of the peer's streams for a moment.
	placeholder, err := h.reserve(to)
	if err != nil {
		return nil, limitError(to, err)
	}
	st, err := h.Host.NewStream(ctx, to, ids...)
	h.charging.Lock()
	defer h.charging.Unlock()
	placeholder.Done()
	if err != nil {
		return nil, err
	}
	if err := charge(st); err != nil {
		return nil, limitError(to, err)
	}
	return st, nil
}

// reserve charges an outbound stream to Service without opening one.
func (h *programHost) reserve(to peer.ID) (network.StreamManagementScope, error) {
	h.charging.Lock()
	defer h.charging.Unlock()
	scope, err := h.Network().ResourceManager().OpenStream(to, network.DirOutbound)
	if err != nil {
		return nil, err
	}
	err = scope.SetProtocol(Service) // Only a scope with a protocol can have a service.
	if err == nil {
		err = scope.SetService(Service)
	}
	if err != nil {
		scope.Done()
		return nil, err
	}
	return scope, nil
}

// charge counts a stream against the program's share, and resets the stream if that share is used up.
func charge(st network.Stream) error {
	err := st.Scope().SetService(Service)
	if err != nil {
		_ = st.ResetWithError(network.StreamResourceLimitExceeded) // The stream is gone even after an error.
	}
	return err
}

func limitError(to peer.ID, cause error) error {
	return fmt.Errorf("cannot open another stream to %s: a program may have %d to each peer, so close one first: %w", to, StreamsPerPeer, cause)
}

// Close implements host.Host.
func (*programHost) Close() error {
	return errors.New("the host belongs to the node: call Node.Close to close both")
}

// Mux implements host.Host.
func (h *programHost) Mux() protocol.Switch { return programMux{h.Host.Mux(), h} }

// programMux changes handlers through the program's host, so that the same rules apply.
type programMux struct {
	protocol.Switch
	host *programHost
}

// AddHandler implements protocol.Switch.
func (m programMux) AddHandler(id protocol.ID, handle protocol.HandlerFunc) {
	m.AddHandlerWithFunc(id, exactly(id), handle)
}

// AddHandlerWithFunc implements protocol.Switch.
func (m programMux) AddHandlerWithFunc(id protocol.ID, matches func(protocol.ID) bool, handle protocol.HandlerFunc) {
	m.host.SetStreamHandlerMatch(id, matches, func(st network.Stream) {
		_ = handle(st.Protocol(), st) // libp2p ignores this error too.
	})
}

// RemoveHandler implements protocol.Switch.
func (m programMux) RemoveHandler(id protocol.ID) { m.host.RemoveStreamHandler(id) }
