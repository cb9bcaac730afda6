package p2p

import (
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/internal/transfer"
	"github.com/lp2pnode/lp2pnode/p2p/internal/deflate"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
)

const (
	// codeLinkFull resets a stream of transactions that takes the link from other downloads. The peer then relays no
	// transactions to this node for relayPause, and the node gets them in blocks or from a pool (protocol §8).
	codeLinkFull network.StreamErrorCode = 1
	relayPause                           = 30 * time.Second
	// backlogWait is how much longer a stream waits for the link than for anything else before it counts as a download.
	backlogWait = 500 * time.Millisecond
)

// txReader reads a stream of transactions. A peer writes whole lines, and flushes what it compresses, so a wait in the
// middle of a line or before a flush is a wait for the link. While such waits take most of its time, the stream is a
// download, and may have to give way.
type txReader struct {
	stream *peerstream.Stream
	first  *firstRead // that is still to be taken, or nil
	peer   peer.ID
	table  *downloads.Table
	closes time.Time // from when on the peer may no longer pause between lines

	inflater *deflate.Reader // reads from readWire; nil unless the stream is compressed
	isInLine bool
	lastRead time.Time           // when it ended
	backlog  time.Duration       // the waits for the link, less all other time
	download *downloads.Download // or nil

	onlyKnown atomic.Bool // the node had all of the last transactions already
}

func newTxReader(st *peerstream.Stream, first *firstRead, table *downloads.Table) *txReader {
	now := time.Now()
	r := &txReader{stream: st, first: first, peer: st.Conn().RemotePeer(), table: table, closes: now.Add(maxLifetime), lastRead: now}
	if st.Protocol() == deflatedTxProtocol {
		r.inflater = deflate.NewReader(readerFunc(r.readWire))
	}
	return r
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(b []byte) (int, error) { return f(b) }

// Read returns the lines of the stream.
func (r *txReader) Read(b []byte) (int, error) {
	if r.inflater == nil {
		return r.readLines(r.readWire, b)
	}
	// The inflater returns one write of the peer at a time, but what has arrived together is to be checked together.
	n, err := r.readLines(r.inflater.Read, b)
	for err == nil && n < len(b) && r.hasMoreCompressed() {
		var more int
		more, err = r.readLines(r.inflater.Read, b[n:])
		n += more
	}
	return n, err
}

// hasMoreCompressed reports whether the peer's next write has begun to arrive, and will probably be complete soon.
func (r *txReader) hasMoreCompressed() bool { return r.inflater.HasMore() && !r.isSlow() }

// readLines calls read, and notes whether the result ends within a line.
func (r *txReader) readLines(read readerFunc, b []byte) (int, error) {
	n, err := read(b)
	r.isInLine = n > 0 && b[n-1] != '\n'
	return n, err
}

// readWire returns the bytes that cross the link.
func (r *txReader) readWire(b []byte) (n int, err error) {
	began := time.Now()
	isInWrite := r.isInLine || r.inflater != nil && !r.inflater.IsFlushed()
	var waited time.Duration
	switch {
	case !isInWrite:
		n, err = r.awaitLine(b)
	case r.download != nil:
		n, err = r.download.Read(r.stream, b)
		waited = time.Since(began)
	default:
		n, err = r.stream.Read(b)
		waited = time.Since(began)
	}
	other := time.Since(r.lastRead) - waited
	r.backlog = min(max(r.backlog+waited-other, 0), 2*backlogWait)
	r.lastRead = time.Now()
	if r.backlog == 0 {
		r.endDownload()
	} else if r.download == nil && r.backlog >= backlogWait {
		r.beginDownload()
	}
	return n, err
}

// awaitLine reads the beginning of a line. Silence means nothing here, because there may be no transactions.
func (r *txReader) awaitLine(b []byte) (int, error) {
	if r.download != nil {
		defer time.AfterFunc(r.backlog, r.download.End).Stop() // An idle stream must not have to give way.
	} else if time.Since(r.closes) > transfer.Grace {
		return 0, peerstream.ErrTooSlow // A remainder that took so long would be a download.
	}
	within := max(time.Until(r.closes), retryDelay)
	if first := r.first; first != nil {
		r.first = nil
		return first.finish(b, within)
	}
	idle := r.stream.Stream
	if err := idle.SetReadDeadline(time.Now().Add(within)); err != nil {
		return 0, err
	}
	defer func() { _ = idle.SetReadDeadline(time.Time{}) }() // fails only if the stream has ended
	return idle.Read(b)
}

// isSlow reports whether the next bytes will probably have to be waited for.
func (r *txReader) isSlow() bool { return r.download != nil }

func (r *txReader) beginDownload() {
	refuse := func() { _ = r.stream.ResetWithError(codeLinkFull) }
	want := downloads.Want{Kind: downloads.Transactions, Peer: r.peer, IsNeedless: r.onlyKnown.Load}
	d, err := r.table.Begin(want, refuse)
	if err != nil {
		refuse()
	}
	r.download = d
}

func (r *txReader) endDownload() {
	if r.download != nil {
		r.download.End()
	}
	r.download = nil
}
