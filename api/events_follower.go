package api

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// eventWriter sends events to one client. An error means that the client has left or is too slow.
type eventWriter interface {
	send(ctx context.Context, e client.Message) error // may keep the event until flush
	flush() error
	ping(ctx context.Context) error
}

// follower finds what a client has not seen yet. It keeps positions only, no events, so slow
// clients cost nothing.
type follower struct {
	node    *node.Node
	headers bool
	filter  client.EventFilter
	kinds   []client.EventKind      // that the client asked for; empty: all
	at      chain.Cursor            // the position after the last event; zero while a stream without one waits for the pin
	pool    uint64                  // position in the log of the pool
	peers   map[peer.ID]peerSummary // as last sent
	final   uint64                  // height of the final block that was last sent
	waiting bool                    // when the stream was opened, the node lacked its pin, or was behind and lacked the position

	shared   *sharedBlocks // for a stream with a filter
	caughtUp ledger.Ends   // of the chain for which such a stream has no more blocks, or zero
}

// peerSummary has the fields of a peer whose change is an event.
type peerSummary struct {
	state  client.PeerState
	since  time.Time
	reason string
}

// newFollower returns a follower of the blocks after a position, and of transactions and peers
// from now on. If the node does not know the position, it also returns a problem with status 410.
func newFollower(n *node.Node, at chain.Cursor, headers bool, kinds ...client.EventKind) (*follower, error) {
	err := n.Ledger().CheckCursor(at)
	if errors.Is(err, ledger.ErrUnknownCursor) {
		err = unknownPosition(at)
	}
	f := &follower{node: n, headers: headers, kinds: kinds, at: at}
	_, f.pool = n.Ledger().Pool().AddedSince(0, 0)
	f.peerEvents()
	return f, err
}

// wants reports whether the client gets events of a kind.
func (f *follower) wants(kind client.EventKind) bool {
	return len(f.kinds) == 0 || slices.Contains(f.kinds, kind)
}

// run sends events until ctx ends or the client has left. Its error is errPositionUnknown or a
// failure of the node.
func (f *follower) run(ctx context.Context, out eventWriter, heartbeat time.Duration) error {
	idle := time.NewTicker(heartbeat)
	defer idle.Stop()
	if f.waiting {
		if reached, err := f.awaitPosition(ctx, out, idle.C); !reached {
			return err
		}
	}
	memory := memoryOf(ctx).work
	events := []client.Message{f.startEvent()}
	for {
		for _, e := range events {
			if ctx.Err() != nil || out.send(ctx, e) != nil {
				return nil
			}
		}
		if len(events) > 0 && out.flush() != nil {
			return nil
		}
		chainChanged, peersChanged := f.node.Ledger().Changed(), f.node.Network().Changed()
		if !f.wants(client.EventPeer) {
			peersChanged = nil
		}
		var err error
		events, err = f.next(ctx)
		if ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		memory.shrink(2 * dataBytes(events)) // a writer copies the data
		if len(events) > 0 {
			continue
		}
		select {
		case <-ctx.Done():
			return nil
		case <-chainChanged:
		case <-peersChanged:
		case <-idle.C:
			if out.ping(ctx) != nil {
				return nil
			}
		}
	}
}

// startEvent returns the first event. It has data, because an EventSource drops an event without any, and it repeats the
// filter, so that a client can tell that this applies.
func (f *follower) startEvent() client.Message {
	e := newEvent(client.EventStart, struct {
		chain.Cursor
		client.EventFilter
	}{f.at, f.filter})
	e.ID = client.EventID(f.at)
	return e
}

// awaitMemory is reserve for a stream, which has begun and therefore waits until ctx ends.
func awaitMemory(ctx context.Context, bytes int64) error {
	for reserve(ctx, bytes) != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

func dataBytes(events []client.Message) (size int64) {
	for _, e := range events {
		size += int64(len(e.Data))
	}
	return size
}

// next returns the next events: some transactions and the block after them, or changes of peers.
// It returns none if the client has seen everything.
func (f *follower) next(ctx context.Context) (events []client.Message, err error) {
	// The stream of an account mostly needs little memory, and reserves more only where it does.
	if f.filter.Account == "" && (f.wants(client.EventBlock) || f.wants(client.EventTransaction)) {
		if err := awaitMemory(ctx, blockCost(f.node)); err != nil {
			return nil, err
		}
	}
	if f.wants(client.EventTransaction) {
		events, err = f.transactionEvents(ctx)
	}
	if err == nil && f.wants(client.EventBlock) {
		events, err = f.blockEvents(ctx, events)
	}
	if err != nil || len(events) > 0 {
		return events, err
	}
	final := f.node.Ledger().Final()
	if f.wants(client.EventFinal) && final.Height > f.final && (final.Height <= f.at.Height || !f.wants(client.EventBlock)) {
		f.final = final.Height
		return []client.Message{newEvent(client.EventFinal, final.Cursor)}, nil
	}
	if f.wants(client.EventPeer) {
		return f.peerEvents(), nil
	}
	return nil, nil
}

// blockEvents appends the next new or reverted block to events.
func (f *follower) blockEvents(ctx context.Context, events []client.Message) ([]client.Message, error) {
	if f.filter != (client.EventFilter{}) {
		return f.filteredBlockEvents(ctx, events)
	}
	steps, _, err := f.node.Ledger().Since(f.at, 1) // a block may have 8 MiB
	switch {
	case err != nil || len(steps) == 0:
		return events, err
	case steps[0].Revert:
		return f.appendBlock(events, steps[0].Block, client.EventRevert)
	}
	return f.appendBlock(events, steps[0].Block, client.EventBlock)
}

// appendBlock appends the events that add or revert a block, and moves the position. In the stream of an account, b has only
// that account's transactions.
func (f *follower) appendBlock(events []client.Message, b *chain.Block, kind client.EventKind) ([]client.Message, error) {
	e := client.Message{Event: kind, Data: b.Raw()}
	if f.filter.Account != "" {
		e = newEvent(kind, client.NewAccountBlock(b, f.filter.Account))
	} else if kind == client.EventRevert || f.headers {
		e.Data = b.Header.Canonical()
	}
	f.at = chain.Cursor{Height: b.Height - 1, Hash: b.PrevHash}
	if kind == client.EventBlock {
		f.at = b.Cursor()
		names, err := namesOf(f.node, b.Transactions...)
		if err != nil {
			return nil, err
		}
		if len(names) > 0 {
			events = append(events, newEvent("names", names))
		}
	}
	e.ID = client.EventID(f.at)
	return append(events, e), nil
}

// transactionEvents returns the next transactions of the mempool that concern the client, or none if it has seen them all.
func (f *follower) transactionEvents(ctx context.Context) ([]client.Message, error) {
	for {
		before := f.pool
		events, err := f.scanPool(ctx)
		if err != nil || len(events) > 0 || f.pool == before {
			return events, err
		}
	}
}

// scanPool returns the events for a limited part of the mempool's log, all of which may concern other accounts.
func (f *follower) scanPool(ctx context.Context) (events []client.Message, err error) {
	ids, last := f.node.Ledger().Pool().AddedSince(f.pool, maxTransactions)
	f.pool = last
	for i, id := range ids {
		if dataBytes(events) >= maxTransactionBytes {
			f.pool -= uint64(len(ids) - i)
			break
		}
		e, isPending := f.node.Ledger().Pool().Get(id)
		if isPending && !f.concerns(e.Transaction) {
			continue
		}
		if err := awaitMemory(ctx, blockCost(f.node)); err != nil {
			return nil, err
		}
		var tx *chain.Transaction
		if isPending {
			tx = e.Transaction
		} else if s, err := f.node.Ledger().Transactions().Status(id); err != nil {
			return nil, err
		} else if tx = s.Transaction; tx == nil {
			continue // it has left the pool again
		}
		if !f.concerns(tx) {
			continue
		}
		data := client.PoolTransaction{ID: id, Transaction: client.Transaction{Transaction: tx}}
		if data.Organisation, err = nameOf(f.node, tx); err != nil {
			return nil, err
		}
		events = append(events, newEvent(client.EventTransaction, data))
	}
	return events, nil
}

// peerEvents leaves out probes and guests, because no event could say that one has vanished from the list.
func (f *follower) peerEvents() (events []client.Message) {
	network := f.node.Network()
	known := slices.DeleteFunc(network.Peers(), func(p p2p.Peer) bool { return p.IsTransient })
	now := make(map[peer.ID]peerSummary, len(known))
	for _, p := range known {
		info := describePeer(network, p)
		now[p.ID] = peerSummary{info.State, info.Since, info.Reason}
		if f.peers[p.ID] != now[p.ID] {
			events = append(events, newEvent(client.EventPeer, info))
		}
	}
	f.peers = now
	return events
}

// newEvent returns an event whose data is one line of JSON. Canonical bytes in it stay unchanged.
func newEvent(kind client.EventKind, data any) client.Message {
	var line bytes.Buffer
	if err := marshalBody(&line, data); err != nil {
		panic(err) // all types of data can be marshalled
	}
	return client.Message{Event: kind, Data: bytes.TrimSpace(line.Bytes())}
}
