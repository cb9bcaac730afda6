package p2p

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/wiring"
	"github.com/lp2pnode/lp2pnode/internal/wiring/peerwiring"
)

// wires is what only the other parts of a node use. They call its methods, and a node replaces its functions before Run.
type wires struct {
	n *Network

	// HasTransactions reports whether the pool has any. The node's function lists nothing.
	HasTransactions func() bool
	// TakeUnblocked is Pool.UnblockedTransactions. The node's function knows which were reverted.
	TakeUnblocked func() (reverted, others []*chain.Transaction)
	// DialSource says what has led to the dial of a peer that is under way, or returns "". It must not block.
	DialSource func(peer.ID) string
	// WasAnnounced reports whether mDNS has announced a peer.
	WasAnnounced func(peer.ID) bool
	// LastAnnounced returns when mDNS last announced a peer, or zero if it has said goodbye since.
	LastAnnounced func(peer.ID) time.Time
	// GuestLimit returns how many guests are admitted now, and the reason if that is none. It must not block.
	GuestLimit func() (limit int, whyNone string)
}

type wired = wiring.Wires[wires]

func newWires(n *Network) wires {
	return wires{
		n:               n,
		HasTransactions: func() bool { return len(n.pool.TransactionIDs(1)) > 0 },
		TakeUnblocked:   func() (reverted, others []*chain.Transaction) { return nil, n.pool.UnblockedTransactions() },
		DialSource:      func(peer.ID) string { return "" },
		WasAnnounced:    func(peer.ID) bool { return false },
		LastAnnounced:   func(peer.ID) time.Time { return time.Time{} },
		GuestLimit:      func() (int, string) { return 0, "" },
	}
}

// FetchHashes is like Network.FetchHeaders, but passes on only each block's height and hash, and the hash of its parent.
func (w *wires) FetchHashes(ctx context.Context, id peer.ID, locator []chain.Hash, to chain.Cursor, visit func(block chain.Cursor, parent chain.Hash)) error {
	return w.n.fetchHashes(ctx, id, locator, to, visit)
}

// BusyLink returns nil unless the node has spent most of the last seconds receiving blocks or headers.
func (w *wires) BusyLink() *peerwiring.BusyLink { return w.n.client.BusyLink() }

// IsBlockOnItsWay reports whether a producer should wait for a block that a slow link holds up.
func (w *wires) IsBlockOnItsWay() bool { return w.n.isBlockOnItsWay() }

// IsOutdated reports whether a peer of Peers has disconnected in an ordinary way, and should no longer be shown as absent.
func (w *wires) IsOutdated(p Peer) bool { return p.isOutdated(w.LastAnnounced(p.ID), w.n.cfg.Now()) }

// FoundBy says how the node has found a peer of Peers, as one of the constants of package peerwiring, or returns "".
func (w *wires) FoundBy(p Peer) string { return p.foundBy }

// IsProbe reports whether a connected peer of Peers will no longer be listed if it disconnects now.
func (w *wires) IsProbe(p Peer) bool { return p.probing }

// IsReader reports whether a peer of Peers has completed the handshake, and has no chain.
func (w *wires) IsReader(p Peer) bool { return p.isReader }

// IsGuest reports whether a peer of Peers is a guest.
func (w *wires) IsGuest(p Peer) bool { return p.isGuest }

// Nodes returns the peers of Handshaked that are not readers.
func (w *wires) Nodes() []peer.ID { return w.n.nodes() }

// LacksChain reports whether a connected peer is known to be a program without a chain. It does not block.
func (w *wires) LacksChain(id peer.ID) bool {
	return w.n.lacksChain(id) || w.n.isGuest(id) // A guest may lack identify.
}

// BlocksTopic returns the outcomes of the validator of the topic blocks.
func (w *wires) BlocksTopic() peerwiring.TopicCounts { return w.n.gossip.blockCounts() }

// hostWires are the settings that only a node makes in a HostConfig.
type hostWires struct {
	// MaxGuests is by how many connections the limits are raised, so that guests take none from nodes.
	MaxGuests int
}

type hostWired = wiring.Wires[hostWires]
