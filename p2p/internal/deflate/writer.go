// Package deflate compresses a long-lived stream of small messages with DEFLATE, and bounds the work that the other
// side of such a stream can cause (protocol §8).
//
// DEFLATE can expand a byte a thousand times. Here, each byte of the stream earns an allowance of maxRatio bytes of
// content. The allowance begins at zero, so that a new stream brings no credit, and it is capped, so that little can be
// saved up for a burst. A Reader fails if the content exceeds the allowance, and a Writer pads to stay within it.
//
// GossipSub's stream is compressed as a whole, because a vote repeats most of the one before it, and compressing each
// message alone would save nothing. Compressing the whole connection would save a little more, but invitations and
// other secrets would then share a window with a stranger's text (see docs/defence.md).
package deflate

import (
	"bytes"
	"io"
	"math"
	"slices"

	"github.com/klauspost/compress/flate"
)

const (
	// maxRatio is how many bytes of content each byte of the stream pays for.
	maxRatio = 8
	// historySize is how much earlier content a message can refer to. It is all that a Writer keeps between
	// messages, whereas a streaming encoder would take a megabyte for each peer.
	historySize = 4 << 10
	// A Writer pays for each pieceSize bytes of a message in advance, and saves at most maxCredit. So the content of
	// no section of its stream exceeds maxRatio times its length by more than their sum, which maxAllowance covers.
	pieceSize = 16 << 10
	maxCredit = 32 << 10
	// maxWrite is about how much a Writer writes at a time, so that a peer that does not read holds no further copy of a
	// whole block in memory.
	maxWrite = 128 << 10
	// emptyBlock is a stored block without content.
	emptyBlock = "\x00\x00\x00\xff\xff"
)

// Writer compresses messages. It is not safe for concurrent use, and is of no use after an error.
type Writer struct {
	out     io.Writer
	history []byte // the last historySize bytes of content
	credit  int    // bytes of content that the stream has paid for, but not carried yet
	budget  int64  // bytes of content that may still be compressed
}

// NewWriter returns a Writer for a new stream.
func NewWriter(out io.Writer) *Writer { return NewWriterWithBudget(out, math.MaxInt64) }

// NewWriterWithBudget returns a Writer that compresses only within the first budget bytes of content, and stores the rest.
func NewWriterWithBudget(out io.Writer, budget int64) *Writer {
	return &Writer{out: out, history: make([]byte, 0, historySize), budget: budget}
}

// Write sends a message so that a Reader returns all of it without waiting for the next one. It compresses only a
// message that fits into one piece. Larger ones come under full load, when the processor is the limit and not the link.
func (w *Writer) Write(message []byte) (int, error) {
	w.budget -= int64(len(message))
	compress := len(message) <= pieceSize && w.budget >= 0
	for part := range slices.Chunk(message, maxWrite) {
		var wire bytes.Buffer
		for piece := range slices.Chunk(part, pieceSize) {
			w.encode(&wire, piece, compress)
		}
		if _, err := w.out.Write(wire.Bytes()); err != nil {
			return 0, err
		}
	}
	return len(message), nil
}

// encode appends the padding that a piece needs, the piece, and an empty block.
func (w *Writer) encode(wire *bytes.Buffer, piece []byte, compress bool) {
	for w.credit < len(piece) {
		wire.WriteString(emptyBlock)
		w.credit += maxRatio * len(emptyBlock)
	}
	before := wire.Len()
	if compress {
		_ = flate.StatelessDeflate(wire, piece, false, w.history) // It fails only if the buffer does, which it cannot.
	} else {
		size := uint16(len(piece))
		wire.Write([]byte{0, byte(size), byte(size >> 8), ^byte(size), ^byte(size >> 8)}) // the header of a stored block
		wire.Write(piece)
		wire.WriteString(emptyBlock)
	}
	w.credit = min(w.credit-len(piece)+maxRatio*(wire.Len()-before), maxCredit)
	w.remember(piece)
}

// remember adds content to the history, which never grows beyond its capacity.
func (w *Writer) remember(content []byte) {
	added := lastBytes(content, historySize)
	kept := lastBytes(w.history, historySize-len(added))
	w.history = append(append(w.history[:0], kept...), added...)
}

func lastBytes(b []byte, count int) []byte { return b[max(0, len(b)-count):] }
