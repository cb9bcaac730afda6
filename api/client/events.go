package client

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	maxEventBytes = 16 << 20         // of one line; a block has at most 8 MiB
	maxSilence    = 45 * time.Second // three heartbeats of the node
	minPause      = 100 * time.Millisecond
	maxPause      = 10 * time.Second
)

// EventKind is the kind of an event.
type EventKind string

// The kinds of events.
const (
	EventStart       EventKind = "start"       // the stream begins
	EventBlock       EventKind = "block"       // a block joined the best chain
	EventRevert      EventKind = "revert"      // a block left the best chain
	EventTransaction EventKind = "transaction" // a transaction came into the pool
	EventPeer        EventKind = "peer"        // the state of a peer has changed
	EventFinal       EventKind = "final"       // validators made a block final, and all before it

	// eventNames comes before a block, and Events adds its data to that block's event.
	eventNames EventKind = "names"
)

// Message is an event in JSON, GET /v1/events.
type Message struct {
	Event EventKind       `json:"event" enum:"start,block,revert,transaction,peer,final,names"`
	ID    string          `json:"id,omitempty" doc:"the position after it, as height:hash, from which a stream can resume"`
	Data  json.RawMessage `json:"data,omitempty" doc:"a block, the header of a reverted block, an account's part of either, a transaction with its id, a peer, the height and hash of a final block, or the organisations of the senders in the next block"`
}

// PoolTransaction is the data of an EventTransaction.
type PoolTransaction struct {
	ID          chain.Hash  `json:"id" doc:"SHA-256 of the canonical bytes"`
	Transaction Transaction `json:"transaction"`

	Organisation string `json:"organisation,omitempty" doc:"of its sender, on a chain with organisations"`
}

// Event is an event of a node. At is the position after it, from which a stream can resume. Of the other
// fields, only that of its kind is set.
type Event struct {
	Kind        EventKind
	At          chain.Cursor
	Block       *chain.Block       // of EventBlock
	Header      *chain.Header      // of EventRevert
	Transaction *chain.Transaction // of EventTransaction
	Peer        *Peer              // of EventPeer
	Final       chain.Cursor       // of EventFinal
	Account     *AccountBlock      // replaces Block and Header with EventFilter.Account

	names *Names // a pointer keeps events comparable
}

// Organisation returns the organisation of a sender in the event's block or transaction, or "".
func (e Event) Organisation(sender chain.Address) string {
	if e.names == nil {
		return ""
	}
	return (*e.names)[sender]
}

var (
	// ErrUnknownBranch means that the node has caught up and does not have the block to resume from,
	// for example because it has another data directory. The *Problem that it wraps says what to do.
	ErrUnknownBranch = errors.New("the node does not know the block to resume from")

	errBadEvent = errors.New("invalid event")
	errStopped  = errors.New("the caller left the loop")
)

// EventID returns the id of the event after which c is the tip: height:hash.
func EventID(c chain.Cursor) string { return fmt.Sprintf("%d:%s", c.Height, c.Hash) }

// ParseEventID parses the id of an event.
func ParseEventID(s string) (chain.Cursor, error) {
	number, digits, _ := strings.Cut(s, ":")
	height, err := strconv.ParseUint(number, 10, 53)
	hash, hashErr := chain.ParseHash(digits)
	if c := (chain.Cursor{Height: height, Hash: hash}); err == nil && hashErr == nil && EventID(c) == s {
		return c, nil
	}
	return chain.Cursor{}, fmt.Errorf("want height:hash, with a hash of 64 lowercase hex digits; got %.100q", s)
}

// parse returns the event of a message that came when at was the tip. It verifies the hash of a
// block, that it follows the tip, and that a reverted block was the tip.
func (m *Message) parse(at chain.Cursor) (Event, error) {
	e := Event{Kind: m.Event, At: at}
	var err error
	switch m.Event {
	case EventStart:
		e.At, err = ParseEventID(m.ID)
		if err == nil && at != (chain.Cursor{}) && at != e.At {
			return e, fmt.Errorf("asked to resume from %s, but the stream starts at %s", EventID(at), m.ID)
		}
		return e, err
	case EventBlock:
		if e.Block, err = parseBlock(m.Data); err != nil {
			return e, err
		}
		if e.Block.PrevHash != at.Hash || e.Block.Height != at.Height+1 {
			return e, fmt.Errorf("block %s does not follow %s", e.Block.Hash, EventID(at))
		}
		e.At = e.Block.Cursor()
	case EventRevert:
		if e.Header, err = parseHeader(m.Data); err != nil {
			return e, err
		}
		if e.Header.Cursor() != at || at.Height == 0 {
			return e, fmt.Errorf("reverted block %s is not the tip, %s", e.Header.Hash, EventID(at))
		}
		e.At = chain.Cursor{Height: at.Height - 1, Hash: e.Header.PrevHash}
	case EventTransaction:
		var tx PoolTransaction
		if err = json.Unmarshal(m.Data, &tx); err == nil && (tx.Transaction.IsZero() || tx.Transaction.ID() != tx.ID) {
			err = fmt.Errorf("transaction %s has another id", tx.ID)
		}
		if e.Transaction = tx.Transaction.Transaction; err == nil && tx.Organisation != "" {
			e.names = &Names{e.Transaction.From: tx.Organisation}
		}
		return e, err
	case EventPeer:
		e.Peer = &Peer{}
		return e, json.Unmarshal(m.Data, e.Peer)
	case EventFinal:
		return e, json.Unmarshal(m.Data, &e.Final)
	}
	if m.ID != EventID(e.At) {
		return e, fmt.Errorf("id %.100q, want %s", m.ID, EventID(e.At))
	}
	return e, nil
}

// Events returns everything that happens after a block, in order, each block and revert once. The
// zero cursor starts at the node's tip, and the genesis block's at the beginning. If the
// connection breaks, Events reconnects and resumes after the last event, until ctx ends. It
// waits for a node that lacks its pinned block, or is behind and lacks the position, and reports that to [Client.OnWarning].
// If it changes to a node that has never had the last blocks of the stream, it reverts up to 1,000 of them.
//
// It ends with an error that a new connection would not fix: ctx's, ErrUnknownBranch, a *Problem,
// an *UnreachableError if nothing answered from the start, or an event that is invalid. Events of
// unknown kinds are skipped.
//
// If you name kinds, the node sends only these, which costs it less. EventBlock includes
// EventRevert.
func (c *Client) Events(ctx context.Context, from chain.Cursor, kinds ...EventKind) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		for e, err := range c.FilteredEvents(ctx, from, EventFilter{}, kinds...) {
			if e.Kind != EventStart && !yield(e, err) {
				return
			}
		}
	}
}

// changes returns a channel that is ready when the tip or the final block may have changed, until ctx
// ends. It stays silent if the node refuses the stream. Under rules 2 only final blocks count, so
// the node need not read each block for it.
func (c *Client) changes(ctx context.Context, rules uint64) <-chan struct{} {
	kinds := []EventKind{EventBlock, EventFinal}
	if rules >= chain.PairRules {
		kinds = []EventKind{EventFinal}
	}
	changed := make(chan struct{}, 1)
	s := &subscription{client: c, kinds: kinds, bare: true, connected: true}
	s.yield = func(Event) bool { offer(changed, struct{}{}); return true }
	go func() { _ = s.run(ctx) }() // a wait polls too
	return changed
}

// run yields events, with an EventStart for each connection, and returns why it has ended.
func (s *subscription) run(ctx context.Context) error {
	for pause := minPause; ; {
		s.received = false
		err := s.client.read(ctx, func(ctx context.Context, node *Client) (chain.Cursor, error) {
			return chain.Cursor{}, s.connect(ctx, node)
		})
		switch {
		case errors.Is(err, errStopped):
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case !worthWaiting(err, s.connected):
			return err
		case s.received: // reconnect at once
			pause = minPause
		default:
			waits.Sleep(ctx, max(pause, s.client.boundPause(pauseOf(err))))
			pause = min(2*pause, maxPause)
		}
	}
}

// subscription is one stream of events, over all its connections.
type subscription struct {
	client     *Client
	kinds      []EventKind // none: all
	filter     EventFilter
	bare       bool // events have only their kind, and a new connection begins at the tip
	yield      func(Event) bool
	at         chain.Cursor // the tip after the last event
	connected  bool         // at least once
	names      *Names       // for the next block
	received   bool         // an event other than start, by this connection
	isFiltered bool         // the node of this connection has acknowledged the filter

	hasStarted bool         // a node has accepted the position
	final      chain.Cursor // of the last EventFinal
	trail      trail
}

// connect yields the events of one connection, and returns why it ended.
func (s *subscription) connect(ctx context.Context, node *Client) error {
	var kinds []string
	for _, kind := range s.kinds {
		kinds = append(kinds, string(kind))
	}
	query := url.Values{"kinds": {strings.Join(kinds, ",")}}
	if s.filter.Account != "" {
		query.Set("account", string(s.filter.Account))
	}
	if s.filter.Confirmations > 0 {
		query.Set("confirmations", strconv.FormatUint(s.filter.Confirmations, 10))
	}
	if s.bare {
		query.Set("headers", "true")
	} else if s.at != (chain.Cursor{}) {
		query.Set("from", EventID(s.at))
	}
	var r reply
	response, err := node.open(ctx, http.MethodGet, "/v1/events?"+query.Encode(), nil, eventsType, &r)
	if hasStatus(err, http.StatusGone) {
		return s.handleUnknownPosition(ctx, node, r, err)
	}
	if hasStatus(err, http.StatusUnprocessableEntity) && s.onlyFilterMayBeRefused() {
		return cannotFilter(node)
	}
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if why := response.Header.Get(BehindHeader); why != "" {
		s.connected = true // if the stream ends before its start, the next connection learns why
		s.warnOfWait(response.Header.Get(BehindCodeHeader), why)
	}
	lines := bufio.NewScanner(response.Body)
	lines.Buffer(make([]byte, 4096), maxEventBytes)
	m := &Message{}
	s.isFiltered = false
	for lines.Scan() {
		if len(lines.Bytes()) > 0 {
			err = m.addLine(lines.Bytes())
		} else {
			err = s.handle(node, m)
			if err == nil && m.Event == EventStart && r.view.Known && !s.bare {
				s.beginTrail(ctx, node, r.view)
			}
			m = &Message{}
		}
		if err != nil {
			return err
		}
	}
	return passing(CodeUnreachable, "events of %s: %w", node.base, cmp.Or(lines.Err(), io.ErrUnexpectedEOF))
}

// warnOfWait says why a stream has not begun. The wait for a transaction, which has a bare stream, reports its reasons itself.
func (s *subscription) warnOfWait(code, why string) {
	detail := fmt.Sprintf("waiting for block %d, which the node may not have yet, because %s", s.at.Height, why)
	if code == "awaits_trust" { // The node may have that block, but on a branch that it is going to leave.
		detail = "the node sends no events yet, because " + why
	}
	if !s.bare {
		s.client.warn(Diagnosis{Code: CodeBehind, Detail: detail})
	}
}

// handleUnknownPosition returns why the connection to a node that lacks the stream's position has ended.
func (s *subscription) handleUnknownPosition(ctx context.Context, node *Client, r reply, denial error) error {
	if r.stale != "" {
		return passing(CodeBehind, "the node at %s may not have block %d yet, because %s", node.base, s.at.Height, r.stale)
	}
	switch hasMoved, err := s.revertUnknown(ctx, node); {
	case err != nil:
		return err
	case hasMoved:
		s.received = true
		return passing(CodeBehind, "the node at %s has another branch", node.base)
	}
	return fmt.Errorf("%w: %w", ErrUnknownBranch, denial)
}

// addLine parses a line of server-sent events (WHATWG HTML §9.2). Comments have no name.
func (m *Message) addLine(line []byte) error {
	name, value, _ := bytes.Cut(line, []byte{':'})
	value = bytes.TrimPrefix(value, []byte{' '})
	switch string(name) {
	case "event":
		m.Event = EventKind(value)
	case "id":
		m.ID = string(value)
	case "data":
		if m.Data != nil {
			return fmt.Errorf("%w: its data has several lines", errBadEvent)
		}
		m.Data = bytes.Clone(value)
	}
	return nil
}

// handle yields the event of a message, if its kind is known.
func (s *subscription) handle(node *Client, m *Message) error {
	switch m.Event {
	case EventStart, EventBlock, EventRevert, EventTransaction, EventPeer, EventFinal:
	case eventNames:
		if err := json.Unmarshal(m.Data, &s.names); err != nil {
			return fmt.Errorf("%w: %s from %s: %w", errBadEvent, m.Event, s.client.Redacted(), err)
		}
		return nil
	default:
		return nil
	}
	if s.bare {
		s.received = s.received || m.Event == EventBlock
		s.yield(Event{Kind: m.Event})
		return nil
	}
	if !s.isFiltered && !s.filter.isAcknowledgedBy(m) {
		return cannotFilter(node)
	}
	s.isFiltered = true
	e, err := s.parse(m)
	if err != nil {
		return fmt.Errorf("%w: %s from %s: %w", errBadEvent, m.Event, s.client.Redacted(), err)
	}
	if e.Kind == EventBlock {
		e.names = s.names
	}
	s.at, s.connected, s.names = e.At, true, nil
	s.received = s.received || e.Kind != EventStart
	s.hasStarted = true
	s.followTrail(e)
	if !s.yield(e) {
		return errStopped
	}
	return nil
}

// parse returns the event of the stream's next message.
func (s *subscription) parse(m *Message) (Event, error) {
	if s.filter.Account != "" {
		return m.parseOfAccount(s.at, s.filter.Account)
	}
	return m.parse(s.at)
}
