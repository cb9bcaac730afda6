package keytable

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// maxCachedBuckets is the size of the largest table whose slots stay in memory, which saves a system call for each
// request. They take 4 MiB, and those of all later tables together at most as much.
const maxCachedBuckets = 1 << 15

// table is an open file. Each read checks what it gets, so damage is never taken for a missing key.
type table struct {
	span
	header
	path   string
	file   safefile.RandomAccess
	cached []byte                // all slots, or nil
	damage atomic.Pointer[error] // nil until a read has met some
}

func openTable(disk Disk, path string, sp span) (*table, error) {
	file, size, err := disk.OpenFile(path)
	if err != nil {
		return nil, err
	}
	t := &table{span: sp, path: path, file: file}
	err = t.readHeader(size)
	if err == nil && t.buckets <= maxCachedBuckets {
		t.cached = make([]byte, t.buckets*slotBytes)
		err = t.readAt(t.cached, t.slotOffset(0))
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return t, nil
}

func (t *table) readHeader(size int64) error {
	var raw slot
	if err := t.readAt(raw[:], 0); err != nil {
		return err
	}
	h, ok := decodeHeader(&raw, uint64(size))
	if !ok {
		return t.damaged()
	}
	t.header = h
	return nil
}

func (t *table) readAt(to []byte, offset int64) error {
	if _, err := t.file.ReadAt(to, offset); err != nil {
		return t.failed(err)
	}
	return nil
}

// slot returns the slot of a bucket, unchecked.
func (t *table) slot(bucket uint64) (*slot, error) {
	if t.cached != nil {
		return (*slot)(t.cached[bucket*slotBytes:]), nil
	}
	s := new(slot)
	return s, t.readAt(s[:], t.slotOffset(bucket))
}

// damaged notes that the table is damaged, and returns the error for that.
func (t *table) damaged() error {
	err := fmt.Errorf("%s is damaged: stop lp2pnode serve and remove that file; a repeat of one of its requests may then make a second record", t.path)
	t.damage.Store(&err)
	return err
}

// failed returns the error for a failed read.
func (t *table) failed(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.EIO) {
		return t.damaged()
	}
	return fmt.Errorf("cannot read the request keys: %w", err)
}

// isValid reports whether s is the slot of a bucket, and lies within the table.
func (t *table) isValid(s *slot, bucket uint64) bool {
	return s.isIntact(bucket) && s.firstRow() <= t.rows && s.rowCount() <= t.rows-s.firstRow()
}

// find returns the row of a hash, or nil.
func (t *table) find(hash chain.Hash) (*row, error) {
	bucket := t.bucketOf(hash)
	s, err := t.slot(bucket)
	if err != nil {
		return nil, err
	}
	if !t.isValid(s, bucket) {
		return nil, t.damaged()
	}
	if !s.mayInclude(hash) {
		return nil, nil
	}
	rows := make([]byte, s.rowCount()*rowBytes)
	if err := t.readAt(rows, t.rowOffset(s.firstRow())); err != nil {
		return nil, err
	}
	if !s.matches(rows) {
		return nil, t.damaged()
	}
	for raw := range slices.Chunk(rows, rowBytes) {
		if r := (*row)(raw); r.hash() == hash {
			return r, nil
		}
	}
	return nil, nil
}

// bufferBytes is the size of one read or write of a merge.
const bufferBytes = 128 << 10

// cursor reads the rows of a table in their order.
type cursor struct {
	table       *table
	slots, rows *bufio.Reader
	bucket      uint64 // the next one
	slot        slot
	buffer      []byte // the rows of the last bucket
	left        []byte // the end of buffer that is not used yet
}

func newCursor(t *table) *cursor {
	section := func(from, to int64) *bufio.Reader {
		return bufio.NewReaderSize(io.NewSectionReader(t.file, from, to-from), bufferBytes)
	}
	return &cursor{table: t, slots: section(t.slotOffset(0), t.rowOffset(0)), rows: section(t.rowOffset(0), t.rowOffset(t.rows))}
}

// next returns the next row, or nil at the end. The row is valid until the next call.
func (c *cursor) next(ctx context.Context) (*row, error) {
	for len(c.left) == 0 {
		if err := ctx.Err(); err != nil || c.bucket == c.table.buckets {
			return nil, err
		}
		if err := c.readBucket(); err != nil {
			return nil, err
		}
	}
	r := (*row)(c.left)
	c.left = c.left[rowBytes:]
	return r, nil
}

func (c *cursor) readBucket() error {
	t := c.table
	if _, err := io.ReadFull(c.slots, c.slot[:]); err != nil {
		return t.failed(err)
	}
	if !t.isValid(&c.slot, c.bucket) {
		return t.damaged()
	}
	size := int(c.slot.rowCount() * rowBytes)
	c.buffer = slices.Grow(c.buffer[:0], size)[:size]
	if _, err := io.ReadFull(c.rows, c.buffer); err != nil {
		return t.failed(err)
	}
	if !c.slot.matches(c.buffer) {
		return t.damaged()
	}
	c.left = c.buffer
	c.bucket++
	return nil
}
