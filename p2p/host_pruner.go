package p2p

import (
	"sync"
	"sync/atomic"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/connmgr"
)

// pruner is libp2p's connection manager. It also reports the peers that it disconnects:
// otherwise they would seem to have disconnected themselves.
type pruner struct {
	*connmgr.BasicConnMgr
	onPrune atomic.Pointer[func(peer.ID)] // called before the connection is closed; may be nil

	mu      sync.Mutex
	exempt  map[peer.ID]bool      // guarded by mu; the peers whose connections the manager must not count
	counted map[network.Conn]bool // guarded by mu; the connections that the manager knows
}

func newPruner(m *connmgr.BasicConnMgr) *pruner {
	return &pruner{BasicConnMgr: m, exempt: map[peer.ID]bool{}, counted: map[network.Conn]bool{}}
}

// Notifee implements connmgr.ConnManager.
func (p *pruner) Notifee() network.Notifiee {
	return &network.NotifyBundle{
		ConnectedF: func(on network.Network, c network.Conn) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.setCounted(on, c, !p.exempt[c.RemotePeer()])
		},
		DisconnectedF: func(on network.Network, c network.Conn) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.setCounted(on, c, false)
		},
	}
}

// setExempt hides the present and future connections of a peer from the manager, or shows them again.
func (p *pruner) setExempt(on network.Network, id peer.ID, isExempt bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if isExempt {
		p.exempt[id] = true
	} else {
		delete(p.exempt, id)
	}
	for _, c := range on.ConnsToPeer(id) { // libp2p removes a connection from this list before it calls Disconnected.
		p.setCounted(on, c, !isExempt)
	}
}

// setCounted tells the manager that a connection has begun or ended, unless it knows that. The caller holds mu.
func (p *pruner) setCounted(on network.Network, c network.Conn, isCounted bool) {
	switch manager := p.BasicConnMgr.Notifee(); {
	case isCounted && !p.counted[c]:
		p.counted[c] = true
		manager.Connected(on, prunedConn{c, p})
	case !isCounted && p.counted[c]:
		delete(p.counted, c)
		manager.Disconnected(on, prunedConn{c, p})
	}
}

// prunedConn is a connection as the manager sees it. It is comparable, because the manager
// uses it as a key.
type prunedConn struct {
	network.Conn
	by *pruner
}

// CloseWithError implements network.Conn.
func (c prunedConn) CloseWithError(code network.ConnErrorCode) error {
	if f := c.by.onPrune.Load(); f != nil && code == network.ConnGarbageCollected {
		(*f)(c.RemotePeer())
	}
	return c.Conn.CloseWithError(code)
}
