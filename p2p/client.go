package p2p

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multistream"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/finality"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// client implements chainsync.Network: what sync needs to know of the peers, and the requests of
// /lp2p/sync/1.
type client struct{ n *Network }

// Peers returns the connected peers and those that may come back, if their claims match.
func (c client) Peers(match func(chain.Head) bool) []chainsync.Peer {
	n := c.n
	if n.Outdated() != nil {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	var list []chainsync.Peer
	certified := n.ledger.Certified()
	own := n.ledger.Tip()
	add := func(p *Peer, online bool) {
		head := p.Head
		if online && n.lacksChain(p.ID) && !head.Better(own.Head()) { // A reader cannot confirm that this node is up to date.
			return
		}
		if head.Final.Height >= certified.Height { // what it claims beyond that is not proved
			head.Final = certified
		}
		if !match(head) || n.cfg.MaySync != nil && !n.cfg.MaySync(p.ID) {
			return
		}
		list = append(list, chainsync.Peer{
			ID: p.ID, Head: head, Conn: p.claimedOver, Online: online, Configured: n.cfg.Configured(p.ID),
			Outbound: p.Direction == outbound, Connected: p.Connected, Latency: p.Latency, Reason: p.Reason,
		})
	}
	for _, r := range n.remotes {
		if r.handshaked {
			add(&r.Peer, true)
		}
	}
	mayReturn := []reputation.Reason{reputation.ReasonClosed, reputation.ReasonNoAnswer, reputation.ReasonPruned}
	for i := range n.departed {
		p := &n.departed[i]
		r := n.remotes[p.ID]
		if p.Kind.HasStatus() && (r == nil || !r.handshaked) && slices.Contains(mayReturn, p.Reason) {
			add(p, false)
		}
	}
	return list
}

func (c client) Changed() <-chan struct{} { return c.n.Changed() }
func (c client) Announce()                { c.n.RefreshStatuses() }

// AskStatus exchanges statuses over the connection of the peer's claim.
func (c client) AskStatus(ctx context.Context, p chainsync.Peer) (chain.Head, error) {
	r := c.n.remote(p.ID)
	if r == nil {
		return chain.Head{}, network.ErrNoConn
	}
	theirs, err := r.askStatus(ctx, p.Conn)
	return theirs.head(), err
}

// AskPool asks for the ids of the peer's pool.
func (c client) AskPool(ctx context.Context, id peer.ID, ours []chain.Hash) (theirs []chain.Hash, err error) {
	const maxLines = (chainsync.MaxPool + chainsync.MaxTransactions - 1) / chainsync.MaxTransactions
	request := poolRequest{Digest: poolDigest(ours), Type: "pool"}
	err = c.download(ctx, wantTransactions(id), nil, request, maxLines, func(raw []byte) error {
		ids, err := parsePoolLine(raw)
		if err != nil {
			return reputation.Errorf(reputation.ReasonBadAnswer, "%w", err)
		}
		theirs = append(theirs, ids...)
		return nil
	})
	return theirs, err
}

// AskTransactions asks for transactions of the peer's pool. The answer may lack some,
// because a block has included them meanwhile.
func (c client) AskTransactions(ctx context.Context, id peer.ID, ids []chain.Hash, take func([]byte) error) error {
	request := transactionsRequest{Hashes: ids, Type: "transactions"}
	return c.download(ctx, wantTransactions(id), nil, request, len(ids), take)
}

func wantTransactions(id peer.ID) downloads.Want {
	return downloads.Want{Kind: downloads.Transactions, Peer: id}
}

// ask sends a request, and again a few times if the peer is busy.
func (c client) ask(ctx context.Context, id peer.ID, over network.Conn, request any, maxLines int, take func([]byte) error) error {
	return c.askFor(ctx, nil, id, over, request, maxLines, take)
}

// download is ask for an answer that may be large. It returns downloads.ErrGaveWay if another download comes first.
func (c client) download(ctx context.Context, want downloads.Want, over network.Conn, request any, maxLines int, take func([]byte) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	d, err := c.n.downloads.Begin(want, func() { cancel(downloads.ErrGaveWay) })
	if err != nil {
		return err
	}
	defer d.End()
	wasFree := c.watchQueues(want.Peer)
	var refused error // by take, which counts even if the download gives way at that moment
	err = c.askFor(ctx, d, want.Peer, over, request, maxLines, func(line []byte) error {
		refused = take(line)
		return refused
	})
	if err != nil && refused == nil && errors.Is(context.Cause(ctx), downloads.ErrGaveWay) {
		err = downloads.ErrGaveWay
	}
	bytes, took := d.Progress()
	isAbandoned := errors.Is(err, context.Canceled) && bytes == 0 && took >= downloads.Trial/2
	if isAbandoned && wasFree() {
		err = fmt.Errorf("%w: %w", downloads.ErrUnanswered, err)
	}
	if took >= downloads.Trial {
		c.n.log.Debug("long download ended", "request", fmt.Sprintf("%T", request), "peer", want.Peer, "bytes", bytes, "took", took, "error", err)
	}
	return err
}

// askFor is ask, and counts the answer for a download unless that is nil.
func (c client) askFor(ctx context.Context, d *downloads.Download, id peer.ID, over network.Conn, request any, maxLines int, take func([]byte) error) error {
	for tries := 1; ; tries++ {
		if err := c.n.reputation.Limits(id).Asked.Wait(ctx); err != nil {
			return fmt.Errorf("wait before a request: %w", errors.Join(ctx.Err(), err))
		}
		err := c.askOnce(ctx, d, id, over, request, maxLines, take)
		if err == nil || reputation.ReasonOf(err) != reputation.ReasonBusy || tries == 3 {
			return err
		}
		waits.Sleep(ctx, retryDelay+rand.N(retryDelay))
	}
}

func (c client) askOnce(ctx context.Context, d *downloads.Download, id peer.ID, over network.Conn, request any, maxLines int, take func([]byte) error) error {
	proto, lineLimit, patience := protocol.ID(syncProtocol), maxBlockLine(c.n.rules), transfer.Silence
	if supports(c.n.host, id, compressedProtocol) {
		proto = compressedProtocol
	}
	switch request.(type) {
	case headersRequest, poolRequest:
		lineLimit = maxLine
	case blockTxsRequest:
		patience = blockTxsTimeout
	case finality.Request:
		proto, lineLimit = finalityProtocol, finality.MaxLineBytes
	}
	return c.withStream(ctx, id, over, proto, func(st lineStream) error {
		st.Patience = patience
		if err := st.send(line(request)); err != nil {
			return err
		}
		var answer io.Reader = st
		if d != nil {
			answer = downloadReader{d, st}
		}
		if proto == compressedProtocol {
			return c.n.compression.decompress(answer, func(r io.Reader) error { return readAnswer(r, maxLines, lineLimit, take) })
		}
		return readAnswer(answer, maxLines, lineLimit, take)
	})
}

// readAnswer calls take for each line of an answer.
func readAnswer(r io.Reader, maxLines, lineLimit int, take func([]byte) error) error {
	in := newReader(r)
	defer freeReader(in)
	for size, count := 0, 0; ; count++ {
		raw, err := readLine(in, lineLimit)
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, errLongLine):
			return reputation.Errorf(reputation.ReasonBadAnswer, "%w", err)
		case err != nil:
			return fmt.Errorf("read answer: %w", err)
		}
		text, refused := parseRefusal(raw)
		size += len(raw) + 1
		switch {
		case refused && count == 0 && strings.HasPrefix(text, tooMany):
			return reputation.Errorf(reputation.ReasonBusy, "%.200q", text)
		case refused:
			return reputation.Errorf(reputation.ReasonRefused, "%.200q", text)
		case count >= maxLines || count > 0 && size > maxAnswer:
			return reputation.Errorf(reputation.ReasonBadAnswer, "more than %d lines or %d bytes", maxLines, maxAnswer)
		}
		if err := take(raw); err != nil {
			return err
		}
	}
}

// withStream opens a stream and hands it to use. It resets the stream if ctx ends or use fails.
func (c client) withStream(ctx context.Context, id peer.ID, over network.Conn, proto protocol.ID, use func(lineStream) error) error {
	if c.n.lacks(id, proto) {
		return fmt.Errorf("open %s: %w", proto, multistream.ErrNotSupported[protocol.ID]{Protos: []protocol.ID{proto}})
	}
	st, err := c.openStream(ctx, id, over, proto)
	if err != nil {
		c.n.noteUnsupported(id, proto, err)
		return err
	}
	return useStream(ctx, st, func(st lineStream) error {
		return c.n.safely(func() error { return use(st) })
	})
}

// openStream opens a stream to a connected peer, over a certain connection unless that is
// nil.
func (c client) openStream(ctx context.Context, id peer.ID, over network.Conn, proto protocol.ID) (network.Stream, error) {
	st, err := peerstream.Open(ctx, c.n.host, id, proto)
	if err != nil || over == nil || st.Conn() == over {
		return st, err
	}
	_ = st.Reset()
	return peerstream.OpenOver(ctx, over, proto)
}

// supports reports whether a peer has said that it speaks a protocol.
func supports(h host.Host, id peer.ID, proto protocol.ID) bool {
	found, err := h.Peerstore().FirstSupportedProtocol(id, proto)
	return err == nil && found != ""
}
