package p2p

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

const (
	retryDelay = time.Second // after a stream has failed

	bufferBytes = 16 << 10
	maxWindow   = 256 << 10 // bytes of a compressed answer that its rest may refer to (protocol §8)
)

// useStream calls use and closes the stream. It resets the stream if ctx ends or use fails.
func useStream(ctx context.Context, st network.Stream, use func(lineStream) error) error {
	err := peerstream.Use(ctx, st, func() error { return use(lineStream{peerstream.Guard(st)}) })
	if err != nil {
		return errors.Join(ctx.Err(), err)
	}
	return nil
}

// lineStream is a stream of one of this package's protocols. It ends by the rule of package transfer.
type lineStream struct{ *peerstream.Stream }

// send writes one line and ends this side of the stream.
func (s lineStream) send(line []byte) error {
	if _, err := s.Write(line); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	return s.CloseWrite()
}

// readers and writers keep buffers of bufferBytes for the next stream.
var (
	readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, bufferBytes) }}
	writers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, bufferBytes) }}
)

// newReader returns a buffered reader. Pass it to freeReader after its last use.
func newReader(r io.Reader) *bufio.Reader {
	in := readers.Get().(*bufio.Reader)
	in.Reset(r)
	return in
}

func freeReader(in *bufio.Reader) {
	in.Reset(nil)
	readers.Put(in)
}

// newWriter returns a buffered writer. Pass it to freeWriter after its last use.
func newWriter(w io.Writer) *bufio.Writer {
	out := writers.Get().(*bufio.Writer)
	out.Reset(w)
	return out
}

func freeWriter(out *bufio.Writer) {
	out.Reset(nil)
	writers.Put(out)
}

var errLongLine = errors.New("line too long")

// readLine returns the next line without its newline, in memory of its own. It returns
// io.EOF only between lines, and reads at most limit bytes and one buffer.
func readLine(r *bufio.Reader, limit int) ([]byte, error) {
	var parts [][]byte // joined at the end: a slice that grows to a block leaves four times as much garbage
	for size := 0; ; {
		part, err := r.ReadSlice('\n')
		if size += len(part); size > limit+1 {
			return nil, fmt.Errorf("%w: more than %d bytes", errLongLine, limit)
		}
		switch {
		case err == nil:
			return bytes.Join(append(parts, part[:len(part)-1]), nil), nil
		case errors.Is(err, io.EOF) && size > 0:
			return nil, io.ErrUnexpectedEOF
		case !errors.Is(err, bufio.ErrBufferFull):
			return nil, err
		}
		parts = append(parts, bytes.Clone(part))
	}
}

// hasLine reports whether a whole line can be read without waiting.
func hasLine(r *bufio.Reader) bool {
	ahead, _ := r.Peek(r.Buffered()) // cannot fail
	return bytes.IndexByte(ahead, '\n') >= 0
}

// maxLineBuffer limits the memory that a stream keeps for readLineInto.
const maxLineBuffer = 256 << 10

// readLineInto is readLine for lines that are soon forgotten. It appends a short line to a buffer, which
// the caller empties when it needs none of them any more.
func readLineInto(buffer *[]byte, r *bufio.Reader, limit int) ([]byte, error) {
	ahead, _ := r.Peek(r.Buffered()) // cannot fail
	size := bytes.IndexByte(ahead, '\n')
	if size < 0 || size > limit || len(*buffer)+size > maxLineBuffer {
		return readLine(r, limit)
	}
	start := len(*buffer)
	*buffer = append(*buffer, ahead[:size]...)
	_, err := r.Discard(size + 1)
	return (*buffer)[start:], err
}

// writeLine writes raw and a newline. After an error, all writes and Flush return it too.
func writeLine(out *bufio.Writer, raw []byte) error {
	_, _ = out.Write(raw)
	return out.WriteByte('\n')
}

// compression keeps compressors and decompressors for the next answer. Half of a transaction is
// hex digits, so compressed answers take half the bytes. Each Network has its own pools: their
// values contain channels, which simulated networks must not share.
type compression struct{ compressors, decompressors sync.Pool }

// compress compresses what write writes, and writes it to out. An empty answer stays empty.
func (c *compression) compress(out io.Writer, write func(io.Writer) error) error {
	w := &compressor{pool: &c.compressors, out: out}
	err := write(w)
	if w.encoder == nil {
		return err
	}
	defer c.compressors.Put(w.encoder)
	defer w.encoder.Reset(nil)
	if err != nil {
		return err
	}
	return w.encoder.Close()
}

// compressor takes an encoder at the first write. Most answers are empty, and an encoder takes 500 kB.
type compressor struct {
	pool    *sync.Pool
	out     io.Writer
	encoder *zstd.Encoder
}

func (c *compressor) Write(b []byte) (int, error) {
	if c.encoder == nil {
		if c.encoder, _ = c.pool.Get().(*zstd.Encoder); c.encoder == nil {
			c.encoder = must(zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
				zstd.WithWindowSize(maxWindow), zstd.WithLowerEncoderMem(true)))
		}
		c.encoder.Reset(c.out)
	}
	return c.encoder.Write(b)
}

// decompress lets read read the decompressed data of in, if there is any. Invalid data is a bad answer.
func (c *compression) decompress(in io.Reader, read func(io.Reader) error) error {
	// A decompressor takes 300 kB. Most requests are waiting for their answer, or get an empty one.
	buffered := bufio.NewReaderSize(in, 16)
	if _, err := buffered.Peek(1); errors.Is(err, io.EOF) {
		return nil
	} else if err != nil {
		return fmt.Errorf("read answer: %w", err)
	}
	d, ok := c.decompressors.Get().(*zstd.Decoder)
	if !ok {
		d = must(zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow), zstd.WithDecoderLowmem(true)))
	}
	defer c.decompressors.Put(d)
	defer func() { _ = d.Reset(nil) }() // always nil
	compressed, plain := &trackedReader{Reader: buffered}, &trackedReader{Reader: d}
	if err := d.Reset(unpadded{compressed, plain}); err != nil {
		return fmt.Errorf("decompress: %w", err)
	}
	err := read(plain)
	if plain.err != nil && compressed.err == nil && errors.Is(err, plain.err) {
		return reputation.Errorf(reputation.ReasonBadAnswer, "compressed data: %w", err)
	}
	return err
}

// unpadded reads compressed data, and fails if that is much longer than what it stands for. A peer could otherwise
// send empty frames for ever, at a rate above the floor.
type unpadded struct{ compressed, plain *trackedReader }

func (u unpadded) Read(b []byte) (int, error) {
	if u.compressed.bytes > u.plain.bytes+u.plain.bytes/8+maxWindow {
		return 0, errors.New("it is longer than its content")
	}
	return u.compressed.Read(b)
}

// trackedReader counts the bytes that it reads, and remembers why reading has failed.
type trackedReader struct {
	io.Reader
	err   error // never io.EOF
	bytes int
}

func (r *trackedReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.bytes += n
	if err != nil && !errors.Is(err, io.EOF) {
		r.err = err
	}
	return n, err
}
