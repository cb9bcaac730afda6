package p2p

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/wiring"
	"github.com/lp2pnode/lp2pnode/internal/wiring/peerwiring"
)

// wires are the functions that only the other parts of a node call.
type wires struct {
	FetchHashes func(ctx context.Context, id peer.ID, locator []chain.Hash, to chain.Cursor,
		visit func(block chain.Cursor, parent chain.Hash)) error
	BusyLink func() *peerwiring.BusyLink
	// IsBlockOnItsWay reports whether a producer should wait for a block that a slow link holds up.
	IsBlockOnItsWay func() bool
	// HasTransactions reports whether the pool has any. A node replaces it before Run by a function that lists nothing.
	HasTransactions func() bool
	// TakeUnblocked is Pool.UnblockedTransactions. A node replaces it before Run by a function that knows which were reverted.
	TakeUnblocked func() (reverted, others []*chain.Transaction)
	// DialSource says what has led to the dial of a peer that is under way, or returns "". A node replaces it before
	// Run by the function of its bootstrap.Connector. It must not block.
	DialSource func(peer.ID) string
	// WasAnnounced reports whether mDNS has announced a peer. A node replaces it like DialSource.
	WasAnnounced func(peer.ID) bool
	// LastAnnounced returns when mDNS last announced a peer, or zero if it has said goodbye since. A node replaces it like DialSource.
	LastAnnounced func(peer.ID) time.Time
	// IsOutdated reports whether a peer of Peers has disconnected in an ordinary way, and should no longer be shown as absent.
	IsOutdated func(Peer) bool
	// FoundBy says how the node has found a peer of Peers, as one of the constants of package peerwiring, or returns "".
	FoundBy func(Peer) string
	// IsProbe reports whether a connected peer of Peers will no longer be listed if it disconnects now.
	IsProbe func(Peer) bool
	// Nodes returns the peers of Handshaked that are not readers.
	Nodes func() []peer.ID
	// LacksChain reports whether a connected peer is known to be a program without a chain. It does not block.
	LacksChain func(peer.ID) bool
	// IsReader reports whether a peer of Peers has completed the handshake, and has no chain.
	IsReader func(Peer) bool
	// HasMetNetwork reports whether a peer of Handshaked is known to be a node, or was named by the user.
	HasMetNetwork func() bool
	// GuestLimit returns how many guests are admitted now, and the reason if that is none. A node replaces it before Run.
	// It must not block.
	GuestLimit func() (limit int, whyNone string)
	// IsGuest reports whether a peer of Peers is a guest.
	IsGuest func(Peer) bool
	// AwaitHandshake waits until a peer that has just been dialled has completed the handshake, or says why it will not.
	// The error may be peerwiring.ErrHungUp or that of ctx.
	AwaitHandshake func(ctx context.Context, id peer.ID) error
	// BlocksTopic returns the outcomes of the validator of the topic blocks.
	BlocksTopic func() peerwiring.TopicCounts
}

type wired = wiring.Wires[wires]

// hostWires are the settings that only a node makes in a HostConfig.
type hostWires struct {
	// MaxGuests is by how many connections the limits are raised, so that guests take none from nodes.
	MaxGuests int
}

type hostWired = wiring.Wires[hostWires]
