package keytable

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// syncBuckets is how many buckets a writer writes between two syncs. One sync of gigabytes would delay those of the journal.
const syncBuckets = 4096

// create writes a table of at most so many rows, completely or not at all, and opens it.
func (s *Set) create(sp span, rows uint64, fill func(*writer) error) (*table, error) {
	path := s.path(sp)
	partial := path + safefile.ReplaceSuffix
	err := writeTable(s.disk, partial, rows, fill)
	if err == nil {
		err = safefile.Retry(func() error { return s.disk.Rename(partial, path) })
	}
	if err == nil {
		err = s.disk.SyncDir(s.dir)
	}
	var t *table
	if err == nil {
		t, err = openTable(s.disk, path, sp)
	}
	if err != nil {
		s.remove(partial)
		s.remove(path)
		return nil, fmt.Errorf("cannot write a table of request keys: %w", err)
	}
	return t, nil
}

func writeTable(disk Disk, path string, rows uint64, fill func(*writer) error) error {
	file, err := disk.CreateFile(path)
	if err != nil {
		return err
	}
	w := &writer{file: file, buckets: rows/rowsPerBucket + 1}
	w.slotsOut = bufio.NewWriterSize(io.NewOffsetWriter(file, w.slotOffset(0)), bufferBytes)
	w.rowsOut = bufio.NewWriterSize(io.NewOffsetWriter(file, w.rowOffset(0)), bufferBytes)
	err = fill(w)
	if err == nil {
		err = w.finish()
	}
	return errors.Join(err, file.Close())
}

// writer writes the rows of a table in their order.
type writer struct {
	header            // of the rows so far
	file              safefile.RandomAccess
	slotsOut, rowsOut *bufio.Writer

	bucket  uint64 // the open one
	slot    slot   // of the open bucket
	pending []byte // its rows
}

func (w *writer) add(r *row) error {
	if err := w.advance(w.bucketOf(r.hash())); err != nil {
		return err
	}
	w.slot.include(r.hash())
	w.pending = append(w.pending, r[:]...)
	w.newest = max(w.newest, r.time())
	if r.hasID() {
		w.records++
	}
	return nil
}

// advance writes the buckets before one.
func (w *writer) advance(to uint64) error {
	for w.bucket < to {
		w.slot.setRows(w.rows, w.pending)
		w.slot.seal(w.bucket)
		if _, err := w.slotsOut.Write(w.slot[:]); err != nil {
			return err
		}
		if _, err := w.rowsOut.Write(w.pending); err != nil {
			return err
		}
		w.rows += w.slot.rowCount()
		w.slot = slot{}
		w.pending = w.pending[:0]
		w.bucket++
		if w.bucket%syncBuckets == 0 {
			if err := w.file.SyncData(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (w *writer) finish() error {
	if err := w.advance(w.buckets); err != nil {
		return err
	}
	if err := w.slotsOut.Flush(); err != nil {
		return err
	}
	if err := w.rowsOut.Flush(); err != nil {
		return err
	}
	if _, err := w.file.WriteAt(w.encode()[:], 0); err != nil {
		return err
	}
	return w.file.Sync()
}

// merge writes the latest row of each hash, unless it is from before oldest. The last table is the latest.
func merge(ctx context.Context, w *writer, tables []*table, oldest int64) (err error) {
	cursors := make([]*cursor, len(tables))
	heads := make([]*row, len(tables))
	for i, t := range tables {
		cursors[i] = newCursor(t)
		if heads[i], err = cursors[i].next(ctx); err != nil {
			return err
		}
	}
	var equal []int // the tables that have the lowest hash
	for {
		equal = lowest(heads, equal[:0])
		if len(equal) == 0 {
			return nil
		}
		if latest := heads[equal[len(equal)-1]]; latest.time() >= oldest {
			if err := w.add(latest); err != nil {
				return err
			}
		}
		for _, i := range equal {
			if heads[i], err = cursors[i].next(ctx); err != nil {
				return err
			}
		}
	}
}

// lowest appends the indexes of the rows with the lowest hash to an empty slice. It passes over nil.
func lowest(rows []*row, indexes []int) []int {
	for i, r := range rows {
		if r == nil {
			continue
		}
		order := 0
		if len(indexes) > 0 {
			order = compareRows(r, rows[indexes[0]])
		}
		if order < 0 {
			indexes = indexes[:0]
		}
		if order <= 0 {
			indexes = append(indexes, i)
		}
	}
	return indexes
}
