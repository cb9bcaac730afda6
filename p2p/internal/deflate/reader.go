package deflate

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/flate"
)

const (
	// readAhead is how many bytes a Reader takes from its stream at a time.
	readAhead = 4 << 10
	// maxAllowance caps the unused allowance. Half of it covers a Writer's credit and one piece. The other half makes
	// up for the Reader's buffers: it credits readAhead bytes before it decodes them, which earn 32 KiB, and it charges
	// for up to DEFLATE's window of 32 KiB only after it has decoded them.
	maxAllowance = 128 << 10
	// maxWithoutContent is how many bytes in a row may yield nothing.
	maxWithoutContent = 64 << 10
	// flushMark is the last four bytes of an empty stored block.
	flushMark = 0x0000ffff
	// maxFlushBytes is how many bytes can follow the content of a message: the code that ends its block, and an empty block.
	maxFlushBytes = 2 + len(emptyBlock)
)

// ErrInvalid is the error of a stream that is no DEFLATE, or that breaks the bounds.
var ErrInvalid = errors.New("invalid compressed stream")

var (
	errTooCompressed = fmt.Errorf("%w: it is compressed more than eightfold", ErrInvalid)
	errNoContent     = fmt.Errorf("%w: 64 KiB of it have no content", ErrInvalid)
)

// Reader decompresses a stream. It is not safe for concurrent use.
type Reader struct {
	meter   meter
	ahead   *bufio.Reader // of meter
	content io.Reader     // decodes ahead
	err     error         // the result of all further reads
}

// NewReader returns a Reader for a new stream.
func NewReader(in io.Reader) *Reader {
	r := &Reader{meter: meter{in: in, tail: flushMark}}
	r.ahead = bufio.NewReaderSize(&r.meter, readAhead)
	r.content = flate.NewReader(r.ahead)
	return r
}

// HasMore reports whether the Reader has taken the beginning of further content from the stream. A few undecoded bytes do not
// show that, because the decoder returns its content whenever its window is full, and so before it has read a flush that follows.
func (r *Reader) HasMore() bool { return r.ahead.Buffered() > maxFlushBytes }

// IsFlushed reports whether the bytes that the Reader has taken from the stream end as a flush does, or are none.
// Otherwise the writer has certainly not finished its message. The stream's own Read may call it.
func (r *Reader) IsFlushed() bool { return r.meter.tail == flushMark }

// Read returns content. It returns io.EOF after a final block, and if the stream ends at any other byte. Any other error
// either wraps ErrInvalid, or is that of the stream.
func (r *Reader) Read(b []byte) (int, error) {
	if r.err != nil {
		return 0, r.err
	}
	n, err := r.content.Read(b)
	switch {
	case n > r.meter.allowance:
		r.err = errTooCompressed
	case n > 0:
		r.meter.allowance -= n
		r.meter.withoutContent = 0
		return n, nil // The decoder repeats its error in the next call.
	case errors.Is(err, io.ErrUnexpectedEOF):
		r.err = io.EOF
	case errors.As(err, new(flate.CorruptInputError)):
		r.err = fmt.Errorf("%w: %w", ErrInvalid, err)
	default:
		r.err = err
	}
	return 0, r.err
}

// meter counts the bytes of a stream.
type meter struct {
	in             io.Reader
	allowance      int    // bytes of content that the Reader may still return
	withoutContent int    // bytes since the Reader last returned content
	tail           uint32 // the last four bytes of the stream so far, big-endian
}

// Read is called only when the decoder has used up all earlier bytes.
func (m *meter) Read(b []byte) (int, error) {
	if m.withoutContent >= maxWithoutContent {
		return 0, errNoContent
	}
	n, err := m.in.Read(b)
	m.allowance = min(m.allowance+maxRatio*n, maxAllowance)
	m.withoutContent += n
	for _, c := range lastBytes(b[:n], 4) {
		m.tail = m.tail<<8 | uint32(c)
	}
	return n, err
}
