package packed

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// xzFrames passes a file of xz on unchanged, and follows its structure on the way. The decoder alone would
// take a file that is cut between two blocks for complete, and its error for a further filter would look like
// damage. It still checks all fields and checksums.
type xzFrames struct {
	file *bufio.Reader
	next func() (int, error) // returns the size of the part that comes next, and sets next for the one after it
	left int                 // bytes of the present part

	aligned   int    // bytes since the start of the file, modulo 4
	checkSize int    // of each block of this stream
	numbers   uint64 // that the index still has
}

func newXZFrames(file *bufio.Reader) *xzFrames {
	x := &xzFrames{file: file}
	x.next = x.streamHeader
	return x
}

func (x *xzFrames) Read(p []byte) (n int, err error) {
	if x.left == 0 {
		if x.left, err = x.next(); err != nil {
			return 0, err
		}
		x.aligned = (x.aligned + x.left) % 4
	}
	n, err = x.file.Read(p[:min(len(p), x.left)])
	x.left -= n
	return n, unexpected(err)
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

func (x *xzFrames) peek(n int) ([]byte, error) {
	b, err := x.file.Peek(n)
	return b, unexpected(err)
}

// padding returns how many bytes follow a part of a size, up to the next multiple of four.
func (x *xzFrames) padding(size int) int { return (4 - (x.aligned+size)%4) % 4 }

func (x *xzFrames) streamHeader() (int, error) {
	const size, paddingSize = 12, 4
	if first, err := x.file.Peek(1); err != nil {
		return 0, err // the only place where the file may end
	} else if first[0] == 0 {
		return paddingSize, nil
	}
	header, err := x.peek(size)
	if err != nil {
		return 0, err
	}
	x.checkSize = 0
	if check := header[7] & 0x0f; check > 0 {
		x.checkSize = 4 << ((check - 1) / 3)
	}
	x.next = x.blockHeader
	return size, nil
}

func (x *xzFrames) blockHeader() (int, error) {
	first, err := x.peek(1)
	if err != nil {
		return 0, err
	} else if first[0] == 0 {
		x.next = x.indexCount
		return 1, nil
	}
	header, err := x.peek(4 * (int(first[0]) + 1))
	if err != nil {
		return 0, err
	}
	if furtherFilters := header[1] & 3; furtherFilters > 0 { // beside LZMA2
		return 0, fmt.Errorf("the xz file has a filter that %w: unpack it first", ErrUnreadable)
	}
	x.next = x.chunk
	return len(header), nil
}

// chunk is a chunk of LZMA2, or the end of a block. At least five bytes follow either.
func (x *xzFrames) chunk() (int, error) {
	b, err := x.peek(5)
	switch {
	case err != nil:
		return 0, err
	case b[0] == 0:
		x.next = x.blockHeader
		return 1 + x.padding(1) + x.checkSize, nil
	case b[0] < 0x80: // not compressed
		return 3 + int(binary.BigEndian.Uint16(b[1:])) + 1, nil
	case b[0] < 0xc0:
		return 5 + int(binary.BigEndian.Uint16(b[3:])) + 1, nil
	}
	return 6 + int(binary.BigEndian.Uint16(b[3:])) + 1, nil // with new properties
}

func (x *xzFrames) indexCount() (int, error) {
	records, size, err := x.number()
	x.numbers, x.next = 2*records, x.indexRest
	return size, err
}

func (x *xzFrames) indexRest() (int, error) {
	const checksumSize, footerSize = 4, 12
	if x.numbers == 0 {
		x.next = x.streamHeader
		return x.padding(0) + checksumSize + footerSize, nil
	}
	x.numbers--
	_, size, err := x.number()
	return size, err
}

// number reads an integer of the index. The footer follows, so the file has enough bytes for the longest one.
func (x *xzFrames) number() (value uint64, size int, err error) {
	b, err := x.peek(binary.MaxVarintLen64)
	if err != nil {
		return 0, 0, err
	}
	if value, size = binary.Uvarint(b); size <= 0 {
		return 0, 0, ErrDamaged
	}
	return value, size, nil
}
