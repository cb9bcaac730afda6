package p2p

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/peerstream"
)

// Streams of transactions move from peer to peer, so that no peer can withhold transactions for long. That is pointless
// while there are none. A new stream therefore rests until something happens, and only then
// do its lifetime and its floor begin.

// awaitUse lets a stream rest until this node or the peer has a use for it. It returns the stream with a new floor,
// and the read by which it has watched the peer.
func awaitUse(ctx context.Context, st lineStream, box *outbox) (lineStream, *firstRead) {
	idle := st.Stream.Stream
	first := &firstRead{done: make(chan struct{})}
	go func() { // It is never interrupted, because that would break a negotiation of the protocol that is still under way.
		defer close(first.done)
		_, first.err = io.ReadFull(idle, first.data[:])
	}()
	select {
	case <-first.done:
	case <-box.restEnded:
	case <-ctx.Done():
	}
	return lineStream{peerstream.Guard(idle)}, first
}

// firstRead is the read of a stream's first byte. It ends with the stream at the latest.
type firstRead struct {
	done chan struct{}
	data [1]byte
	err  error
}

// finish is like a Read with a deadline.
func (f *firstRead) finish(b []byte, within time.Duration) (int, error) {
	select {
	case <-f.done:
	case <-time.After(within):
		return 0, os.ErrDeadlineExceeded
	}
	if f.err != nil {
		return 0, f.err
	}
	return copy(b, f.data[:]), nil
}
