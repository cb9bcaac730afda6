package p2p

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/lru"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

const (
	// Sync requests are answered in slots. Peers that dialled this node cannot take the
	// share of the peers that it dialled.
	maxSlots        = 64
	maxInboundSlots = 48
	slotsPerPeer    = 4 // no node asks another for more

	// maxSilent is how many streams may wait for their request at a time.
	maxSilent = 256

	// If all slots are taken, a peer that has read less than minReadRate bytes per second for
	// slowAfter loses its slot to the next peer. For slowFor it then gets free slots only.
	// While there are free slots, slow peers keep theirs.
	slowAfter   = 5 * time.Second
	minReadRate = 64_000
	slowFor     = 10 * time.Minute

	// requestTimeout is how long a peer may take for its request line.
	requestTimeout = 10 * time.Second
)

// server answers the streams that peers open.
type server struct {
	n     *Network
	slots *slots

	mu       sync.Mutex
	closed   bool           // guarded by mu
	handlers sync.WaitGroup // counts the handlers of streams
}

// admit counts a new handler, unless the server is closed.
func (s *server) admit() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.closed {
		s.handlers.Add(1)
	}
	return !s.closed
}

// close refuses further streams and waits for the handlers. One whose connection has stalled ends
// only with that connection. The wait must not be for a mutex, since that stops the time of a simulation.
func (s *server) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	s.handlers.Wait()
}

// handle sets the handler of a protocol. An error or a panic of serve ends only the stream. When
// ctx ends, so do all streams.
func (s *server) handle(ctx context.Context, proto protocol.ID, serve func(context.Context, *remote, lineStream) error) {
	s.n.host.SetStreamHandler(proto, func(st network.Stream) {
		if !s.admit() {
			_ = st.Reset()
			return
		}
		defer s.handlers.Done()
		r := s.n.remote(st.Conn().RemotePeer())
		if r == nil || ctx.Err() != nil { // the peer has just disconnected, or the network is closed
			_ = st.Reset()
			return
		}
		err := useStream(ctx, st, func(st lineStream) error {
			return s.n.safely(func() error { return serve(ctx, r, st) })
		})
		if err != nil {
			s.n.log.Debug("stream failed", "protocol", proto, "peer", r.ID, "error", err)
		}
	})
}

// serveRequest answers one request of /lp2p/sync/1 or /lp2p/finality/1 (protocol §8, §12.7).
func (s *server) serveRequest(ctx context.Context, r *remote, st lineStream) error {
	stream := &syncStream{lineStream: st, peer: r.ID, inbound: r.Direction == inbound}
	s.slots.enter(stream)
	defer s.slots.leave(stream)
	// The timeout counts for the request as a whole, not for each read.
	late := time.AfterFunc(requestTimeout, func() { _ = st.Reset() })
	raw, err := readLine(bufio.NewReaderSize(st, 512), maxLine) // most requests are short
	late.Stop()
	if err != nil {
		if !s.allow(r.ID, nil) {
			r.refuse(tooMany)
		}
		if errors.Is(err, errLongLine) {
			s.n.reputation.ReportFailure(r.ID, reputation.ReasonBadRequest, err)
		}
		return fmt.Errorf("read request: %w", err)
	}
	if st.Protocol() == compressedProtocol {
		return s.n.compression.compress(stream, func(out io.Writer) error { return s.respond(ctx, r, stream, out, raw) })
	}
	return s.respond(ctx, r, stream, stream, raw)
}

// respond writes an answer or a refusal to out, which leads to the stream.
func (s *server) respond(ctx context.Context, r *remote, stream *syncStream, out io.Writer, raw []byte) (err error) {
	var request any = finalityRequest(raw)
	if stream.Protocol() != finalityProtocol {
		request, err = parseRequest(raw)
	}
	withheld := s.n.awaitMemberList(ctx, stream.Conn())
	switch {
	case !s.allow(r.ID, request):
		r.refuse(tooMany)
		return writeRefusal(out, tooMany)
	case withheld != nil:
		return writeRefusal(out, withheld.Error())
	case err != nil:
		return writeRefusal(out, err.Error())
	case s.mayLeadOffPin(r.ID, request):
		return writeRefusal(out, tooMany+" while this node looks for its pinned block")
	case mayBeLarge(request) && !s.awaitUplink(ctx, stream):
		return writeRefusal(out, tooMany+" for this node's link")
	case !s.slots.serve(stream):
		r.refuse(tooMany + " at a time")
		return writeRefusal(out, tooMany+" at a time")
	}
	if mayBeLarge(request) {
		defer s.shareUplink(stream)()
	}
	a := &answer{out: newWriter(out)}
	defer freeWriter(a.out)
	if err = s.answer(a, request); err == nil {
		return a.out.Flush()
	}
	s.n.log.Error("cannot answer a request of a peer", "request", fmt.Sprintf("%T", request), "error", err)
	if a.size > 0 {
		return err
	}
	return writeRefusal(out, "this node cannot read its own chain")
}

// mayLeadOffPin reports whether a request asks for the headers of a chain that this node refuses, and comes from a node
// that may have the pinned block. If that node adopted the refused chain first, it could no longer supply the pinned one.
func (s *server) mayLeadOffPin(id peer.ID, request any) bool {
	r, isForHeaders := request.(headersRequest)
	return isForHeaders && len(r.Locator) > 0 && s.n.sync.MayHoldPin(id, r.Locator[0]) && !s.n.isGuest(id)
}

// allow reports whether a peer's request is within its limits.
func (s *server) allow(id peer.ID, request any) bool {
	limits := s.n.reputation.Limits(id)
	switch request.(type) {
	case poolRequest, wholePoolRequest:
		if !limits.PoolRequests.Allow() {
			return false
		}
	}
	return limits.Requests.Allow()
}

// answer adds the lines that a request asks for. It returns errors of this node.
func (s *server) answer(a *answer, request any) (err error) {
	ledger := s.n.ledger
	var lines [][]byte
	switch r := request.(type) {
	case headersRequest:
		lines, err = ledger.RawHeadersAfter(r.Locator, int(min(r.Limit, chainsync.MaxHeaders)))
	case blocksRequest:
		for _, hash := range r.Hashes { // one block in memory at a time
			if raw, err := storedBlock(ledger, hash); err != nil || raw == nil || !a.add(raw) {
				return err // the answer ends at the first unknown block
			}
		}
	case poolRequest:
		if ids := s.n.poolIDs.TransactionIDs(chainsync.MaxPool); poolDigest(ids) != r.Digest {
			for some := range slices.Chunk(ids, chainsync.MaxTransactions) {
				lines = append(lines, must(canonical.Marshal(poolLine{some})))
			}
		}
	case transactionsRequest:
		lines = s.n.pool.RawTransactions(r.Hashes)
	case wholePoolRequest:
		lines = s.n.pool.RawTransactions(s.n.pool.TransactionIDs(maxWholePool))
	case blockTxsRequest:
		lines, err = s.n.gossip.blockTxs(r)
	case finalityRequest:
		if lines, err = s.n.cfg.Finality.Answer(r); err != nil {
			return writeRefusal(a.out, err.Error())
		}
	}
	if err == nil {
		a.add(lines...)
	}
	return err
}

// storedBlock returns the bytes of a block, or nil if the ledger does not have it. It also returns a block that the
// ledger has reverted for being ahead of this node's clock, because the peer judges each block by its own clock.
func storedBlock(l Ledger, hash chain.Hash) ([]byte, error) {
	raw, err := l.RawBlock(hash)
	if errors.Is(err, chain.ErrNotStored) {
		return nil, nil
	}
	return raw, err
}

// answer writes the lines of one answer, up to its limit.
type answer struct {
	out  *bufio.Writer
	size int
}

// add writes lines. It returns false if the answer is full or cannot be written.
func (a *answer) add(lines ...[]byte) bool {
	for _, raw := range lines {
		if a.size > 0 && a.size+len(raw)+1 > maxAnswer || writeLine(a.out, raw) != nil {
			return false
		}
		a.size += len(raw) + 1
	}
	return true
}

// writeRefusal writes a refusal, which is the only line of its answer.
func writeRefusal(out io.Writer, text string) error {
	_, err := out.Write(line(refusal{strings.ToValidUTF8(fmt.Sprintf("%.1000s", text), "?")}))
	return err
}

// syncStream is an inbound sync stream.
type syncStream struct {
	lineStream
	peer      peer.ID
	inbound   bool      // the peer dialled this node
	since     time.Time // of its slot; guarded by the slots' mu
	moved     int64     // bytes, when furthest last looked; guarded by the slots' mu
	movedAt   time.Time // when furthest found that they had grown; likewise
	followers sync.Map  // the peers that wait until this stream has ended
}

// isSlow reports whether the peer had its slot for slowAfter and has read less than
// minReadRate since. The caller holds the slots' mu.
func (s *syncStream) isSlow(now time.Time) bool {
	age := now.Sub(s.since)
	return age > slowAfter && float64(s.Moved()) < minReadRate*age.Seconds()
}

// slots limits how many sync streams are open at a time. If there are too many, it closes
// streams of the peers that have most or read slowly, so that many identities cannot block
// sync for others.
type slots struct {
	mu      sync.Mutex
	waiting []*syncStream // guarded by mu; without a request yet, oldest first
	served  []*syncStream // guarded by mu; oldest first

	slow lru.Cache[peer.ID, time.Time] // peers that read slowly while others waited, and until when that counts
}

func newSlots() *slots { return &slots{slow: must(lru.New[peer.ID, time.Time](1024))} }

func (s *slots) isSlow(id peer.ID) bool {
	until, known := s.slow.Peek(id)
	return known && time.Now().Before(until)
}

// enter adds a stream whose request has not arrived yet. If there are too many, it closes
// the oldest stream of the peer that has most of them. An honest peer has few, and only
// briefly.
func (s *slots) enter(st *syncStream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting = append(s.waiting, st); len(s.waiting) <= maxSilent {
		return
	}
	count := map[peer.ID]int{}
	for _, other := range s.waiting {
		count[other.peer]++
	}
	worst := slices.MaxFunc(s.waiting, func(a, b *syncStream) int { return count[a.peer] - count[b.peer] })
	s.waiting = without(s.waiting, worst)
	go func() { _ = worst.Reset() }() // which may block
}

// serve gives a slot to a stream whose request has arrived. If no slot is free, it takes
// one from a slow reader. It reports whether the stream has a slot.
func (s *slots) serve(st *syncStream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = without(s.waiting, st)
	now := time.Now()
	var inbound, same int
	for _, other := range s.served {
		if other.inbound {
			inbound++
		}
		if other.peer == st.peer {
			same++
		}
	}
	if same >= slotsPerPeer {
		return false
	}
	if len(s.served) >= maxSlots || st.inbound && inbound >= maxInboundSlots {
		slowest := s.slowest(now, st.inbound)
		if slowest == nil || s.isSlow(st.peer) {
			return false
		}
		s.served = without(s.served, slowest)
		go func() { _ = slowest.Reset() }()
	}
	st.since = now
	s.served = append(s.served, st)
	return true
}

// slowest remembers which peers read slowly, and returns the oldest stream of such a peer,
// or nil. If inbound is set, it considers only peers that dialled this node. The caller
// holds mu.
func (s *slots) slowest(now time.Time, inbound bool) *syncStream {
	for _, st := range s.served {
		if st.isSlow(now) {
			s.slow.Add(st.peer, now.Add(slowFor))
		}
	}
	for _, st := range s.served {
		if s.isSlow(st.peer) && (st.inbound || !inbound) {
			return st
		}
	}
	return nil
}

// leave removes a stream that has ended.
func (s *slots) leave(st *syncStream) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting, s.served = without(s.waiting, st), without(s.served, st)
}
