package p2p

import (
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/internal/peerlink"
)

// markGuestConn tells the layers below whether a connection is that of a guest. Such a connection has no say in whether
// the node's link is congested, and its receive windows do not grow.
func markGuestConn(c network.Conn, isGuest bool) {
	peerlink.SetApart(c, isGuest)
	if scope, ours := c.Scope().(*connScope); ours {
		scope.hasFixedWindows.Store(isGuest)
	}
}

// connScope is the resource scope of a connection, and can refuse the memory with which a receive window would grow.
// Such a window reaches megabytes while the node reads quickly, and a guest fills it as soon as the node makes it wait.
// QUIC reserves that memory in this scope, and yamux in a span of the peer's scope.
type connScope struct {
	network.ConnManagementScope
	hasFixedWindows atomic.Bool
}

// reserve reserves memory in a scope that belongs to the connection. Only growth has less than the highest priority.
func (s *connScope) reserve(in network.ResourceScope, size int, priority uint8) error {
	if priority < network.ReservationPriorityAlways && s.hasFixedWindows.Load() {
		return network.ErrResourceLimitExceeded
	}
	return in.ReserveMemory(size, priority)
}

// ReserveMemory implements network.ResourceScope.
func (s *connScope) ReserveMemory(size int, priority uint8) error {
	return s.reserve(s.ConnManagementScope, size, priority)
}

// PeerScope implements network.ConnManagementScope.
func (s *connScope) PeerScope() network.PeerScope {
	inner := s.ConnManagementScope.PeerScope()
	if inner == nil {
		return nil
	}
	return connPeerScope{inner, s}
}

type connPeerScope struct {
	network.PeerScope
	conn *connScope
}

// BeginSpan implements network.ResourceScope.
func (s connPeerScope) BeginSpan() (network.ResourceScopeSpan, error) {
	span, err := s.PeerScope.BeginSpan()
	if err != nil {
		return nil, err
	}
	return connSpan{span, s.conn}, nil
}

type connSpan struct {
	network.ResourceScopeSpan
	conn *connScope
}

// ReserveMemory implements network.ResourceScope.
func (s connSpan) ReserveMemory(size int, priority uint8) error {
	return s.conn.reserve(s.ResourceScopeSpan, size, priority)
}
