package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/httpguard"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const eventsDescription = `Server-sent events. With the header "Upgrade: websocket" the same events are messages
{"event":…,"id":…,"data":…} of a WebSocket. The kinds are:
start: the position where the stream begins. The data is its height and hash, and repeats the parameters account and confirmations.
block: a block joined the best chain. The data is the block, or its header if headers=true.
names: on a chain with organisations, it comes just before a block with transactions. The data maps each sender to its organisation.
revert: the last block left the best chain. The data is its header.
transaction: a transaction came into the mempool. The data is its id, the transaction and the sender's organisation.
peer: a peer connected, disconnected or was refused. The data is as in /v1/peers. A host that only asks
something with a temporary key, such as a joining node, causes no event.
final: on a chain with validators, a block became final, and all before it. The data is its height and hash. Each
stream begins with the last final block.
The parameter kinds chooses among them. Those that you leave out cost the node nothing.
With account, the data of each block and revert is height, hash, prev_hash, timestamp and transactions. That list has
id, from, to, amount, fee, nonce and data of those that the account has sent or received, and may be empty. It has no rewards.
With confirmations, a block is sent once it has so many, or once it is final on a chain with validators. It is reverted
if it leaves the best chain, or if a reorg to a shorter chain takes its confirmations away.
The id of start, block and revert is the position after the event, as height:hash. To resume a stream without gaps or
repeats, send the last id as from or in the header Last-Event-ID, as a browser's EventSource does. Events of
transactions and peers are not repeated. An idle stream sends a comment or ping every 15 s. If the node does not know
the position, it answers with status 410. A node that is behind opens the stream instead, with the header
Lp2p-Behind-Code, and sends start once it has reached the position. If it catches up without that, it ends the
stream, a WebSocket with the code 4410, and the next request gets status 410. A node that lacks its pinned block
opens every stream in that way, and sends start only once it has the block.`

const (
	heartbeat           = 15 * time.Second // between two pings of an idle stream
	pongTimeout         = 10 * time.Second
	maxTransactions     = 64          // sent between two blocks
	maxTransactionBytes = 256 << 10   // of these; the last one may exceed it
	lastWrite           = time.Second // for a message under way when the node stops, replaces a stream or revokes its token
)

type eventsInput struct {
	From          string             `query:"from" doc:"the position to continue from, height:hash; or genesis for all blocks; if absent, the tip or the last confirmed block"`
	Headers       bool               `query:"headers" doc:"send only the headers of blocks"`
	Kinds         []client.EventKind `query:"kinds" enum:"block,transaction,peer,final" doc:"send only events of these kinds, and start; block includes revert; if absent, all"`
	Account       chain.Address      `query:"account" doc:"send only the transactions that this address has sent or received, also with a revert"`
	Confirmations uint64             `query:"confirmations" maximum:"1000000" doc:"send a block only once it has this many confirmations, or is final on a chain with validators"`
	LastEventID   string             `header:"Last-Event-ID" doc:"overrides from"`
}

// Resolve implements huma.Resolver. It refuses an empty filter, which huma takes for an absent one, so that a script with
// an unset variable does not get the unconfirmed payments of everybody.
func (in *eventsInput) Resolve(ctx huma.Context) []error {
	url := ctx.URL()
	query := url.Query()
	if query.Has("confirmations") && query.Get("confirmations") == "" {
		return []error{&huma.ErrorDetail{Location: "query.confirmations", Message: "want a number, got nothing"}}
	}
	if _, err := chain.ParseAddress(string(in.Account)); err != nil && query.Has("account") {
		return []error{&huma.ErrorDetail{Location: "query.account", Message: err.Error()}}
	}
	return nil
}

// events streams what happens until the client disconnects or the node stops.
func (h *handlers) events(ctx context.Context, in *eventsInput) (*huma.StreamResponse, error) {
	at, err := h.position(in)
	if err != nil {
		return nil, err
	}
	state := lookupStateOf(ctx)
	lacksPin := h.node.Ledger().LacksPin()
	if at == (chain.Cursor{}) && !lacksPin {
		at, err = h.node.Ledger().LastConfirmed(in.Confirmations)
		if err != nil {
			return nil, err
		}
	}
	f, err := newFollower(h.node, at, in.Headers, in.Kinds...)
	f.filter = client.EventFilter{Account: in.Account, Confirmations: in.Confirmations}
	f.shared = &h.streamBlocks
	p, isProblem := errors.AsType[*problem](err)
	switch {
	case lacksPin:
		code, why := h.node.KnownBehind()
		state.announce(lag{code, why})
		f.waiting = true
	case isProblem && p.denies() && state.lag.code != "":
		state.announce(state.lag)
		f.waiting = true
	case err != nil:
		return nil, err
	}
	memoryOf(ctx).work.shrink(0)
	return &huma.StreamResponse{Body: func(ctx huma.Context) {
		r, w := humago.Unwrap(ctx)
		h.stream(w, r, f)
	}}, nil
}

func (h *handlers) stream(w http.ResponseWriter, r *http.Request, f *follower) {
	stream := streamSSE
	if strings.EqualFold(r.Header.Get("Upgrade"), "websocket") {
		stream = streamWebSocket
	}
	if err := stream(w, r, f); err != nil && !errors.Is(err, errPositionUnknown) {
		h.log.Error("event stream failed", "error", err)
		panic(http.ErrAbortHandler) // the client must see that the stream has failed
	}
}

// position returns where the client wants to begin, or zero if it has not said so.
func (h *handlers) position(in *eventsInput) (chain.Cursor, error) {
	name, text := "query.from", in.From
	if in.LastEventID != "" {
		name, text = "header.Last-Event-ID", in.LastEventID
	}
	if height, digits, found := strings.Cut(text, ":"); found {
		text = cleanValue(reflect.TypeFor[uint64](), height) + ":" + cleanValue(reflect.TypeFor[chain.Hash](), digits)
	}
	switch text {
	case "":
		return chain.Cursor{}, nil
	case "genesis":
		return h.node.Rules().Genesis().Cursor(), nil
	}
	at, err := client.ParseEventID(text)
	if err != nil {
		return at, newProblem(http.StatusUnprocessableEntity, "%s: %v", name, err)
	}
	if at == (chain.Cursor{}) {
		return at, unknownPosition(at)
	}
	return at, nil
}

// unknownPosition returns the problem for a position that names a block which the node lacks.
func unknownPosition(at chain.Cursor) *problem {
	return newProblem(http.StatusGone, "from %s: %v; continue from a block that this node has "+
		"(GET /v1/blocks/HEIGHT shows its hash), or read all blocks with from=genesis", client.EventID(at), ledger.ErrUnknownCursor)
}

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

// streamSSE sends server-sent events (WHATWG HTML §9.2).
func streamSSE(w http.ResponseWriter, r *http.Request, f *follower) error {
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // nginx would delay events
	if r.Method == http.MethodHead {
		return nil
	}
	out := sseWriter{w, http.NewResponseController(w)}
	if err := httpguard.RemoveDeadlines(w); err != nil { // of a server in which a program has mounted the API
		return fmt.Errorf("remove the deadlines: %w", err)
	}
	defer context.AfterFunc(r.Context(), func() { httpguard.TransferOf(r.Context()).EndWritesWithin(lastWrite) })()
	if f.waiting && out.ping(r.Context()) != nil { // this sends the headers, which the first event would
		return nil
	}
	return f.run(r.Context(), out, heartbeat)
}

type sseWriter struct {
	http.ResponseWriter
	*http.ResponseController
}

func (w sseWriter) send(_ context.Context, e client.Message) error {
	b := make([]byte, 0, len(e.ID)+len(e.Data)+64)
	if e.ID != "" {
		b = fmt.Appendf(b, "id: %s\n", e.ID)
	}
	b = fmt.Appendf(b, "event: %s\n", e.Event)
	if e.Data != nil {
		b = fmt.Appendf(b, "data: %s\n", e.Data)
	}
	_, err := w.Write(append(b, '\n'))
	return err
}

func (w sseWriter) flush() error { return w.Flush() }

func (w sseWriter) ping(context.Context) error {
	if _, err := w.Write([]byte(":\n\n")); err != nil {
		return err
	}
	return w.Flush()
}
