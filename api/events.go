package api

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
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
