package p2p

import (
	"context"
	"io"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/p2p/internal/deflate"
)

// A node gets each transaction from two or three peers, and little more than its signature and its addresses is new
// to a stream. So both directions of a stream of transactions are compressed if the peer offers that (protocol §8).

// maxCompressedTxBytes is how much of its content each direction of a stream compresses. That is about 13,500 transfers in
// the half minute that a stream lasts. Beyond that rate the processor is the limit and not the link, and compressing every
// copy would take about a tenth of it.
const maxCompressedTxBytes = 4 << 20

// withStream opens a stream of transactions, which is compressed if possible, and hands it to use. It resets the stream
// if ctx ends or use fails.
func (t *txRelay) withStream(ctx context.Context, id peer.ID, use func(lineStream) error) error {
	st, err := peerstream.Open(ctx, t.n.host, id, deflatedTxProtocol, transactionsProtocol)
	if err != nil {
		t.n.noteUnsupported(id, transactionsProtocol, err)
		return err
	}
	return useStream(ctx, st, func(st lineStream) error {
		return t.n.safely(func() error { return use(st) })
	})
}

// txContent returns where the lines for a stream of transactions are written.
func txContent(st lineStream) io.Writer {
	if st.Protocol() == deflatedTxProtocol {
		return deflate.NewWriterWithBudget(st, maxCompressedTxBytes)
	}
	return st
}
