package pebbledb

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"golang.org/x/time/rate"
)

// The pace of Watch.
const (
	ScrubRate  = 8 << 20 // bytes a second
	firstScrub = time.Minute
	scrubPause = 24 * time.Hour // at least, and ten times as long as the last reading took
)

// Watch reads the whole database now and then, at a low rate. It returns the first damage that it or
// any other read finds, or nil when ctx ends. full reports whether the disk is too full for a flush,
// and may be nil.
func (d *DB) Watch(ctx context.Context, full func() bool) error {
	for pause := firstScrub; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-d.DamageFound():
			return d.Damage()
		case <-time.After(pause):
		}
		began := time.Now()
		if full == nil || !full() {
			_ = d.Run(d.Flush) // tables can be checked, but a log's end cannot; Failure has the error
		}
		if err := d.Scrub(ctx, ScrubRate); err != nil && ctx.Err() == nil && d.Damage() == nil {
			d.log.Warn("cannot check the database for damage", "error", err)
		}
		pause = max(scrubPause, 10*time.Since(began))
	}
}

// Scrub checks the manifest and the checksums of all tables, and returns the first damage. It reads
// so many bytes a second, or as fast as it can if that is 0.
func (d *DB) Scrub(ctx context.Context, bytesPerSecond int) error {
	limit := rate.NewLimiter(rate.Inf, 0)
	if bytesPerSecond > 0 {
		limit = rate.NewLimiter(rate.Limit(bytesPerSecond), scrubStep)
	}
	if d.checkManifest() != nil { // perhaps Pebble was just changing to a new one
		if err := d.checkManifest(); err != nil {
			return d.note(err)
		}
	}
	tables, err := d.liveTables()
	rand.Shuffle(len(tables), func(i, j int) { tables[i], tables[j] = tables[j], tables[i] }) // short runs cover all in time
	for _, t := range tables {
		if err = cmp.Or(d.Damage(), ctx.Err()); err == nil {
			err = d.scrubTable(ctx, t, limit)
		}
		if err != nil {
			break
		}
	}
	if err := cmp.Or(d.Damage(), err); err != nil {
		return err
	}
	now := time.Now()
	d.scrubbed.Store(&now)
	return nil
}

// Scrubbed returns when Scrub last checked all tables and found no damage, or zero.
func (d *DB) Scrubbed() time.Time {
	if at := d.scrubbed.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// checkManifest returns an error if a marker, the manifest or its mirror was damaged since the start.
func (d *DB) checkManifest() error {
	m, err := d.currentManifest()
	if err == nil && m.worse != "" && !d.options.ReadOnly {
		return Damaged("%s is missing or changed", m.worse)
	}
	return err
}

type table struct {
	path string
	size int64
}

func (d *DB) tables(db *pebble.DB) (list []table, err error) {
	levels, err := db.SSTables()
	for _, t := range slices.Concat(levels...) {
		list = append(list, table{d.disk.PathJoin(d.path, t.BackingSSTNum.String()+".sst"), int64(t.Size)})
	}
	return list, err
}

func (d *DB) liveTables() ([]table, error) {
	result := make(chan []table, 1)
	if err := d.Run(func() error {
		list, err := d.tables(d.DB)
		result <- list
		return err
	}); err != nil {
		return nil, err
	}
	return <-result, nil
}

func (d *DB) checkSize(t table) error {
	info, err := d.disk.Stat(t.path)
	if errors.Is(err, fs.ErrNotExist) {
		return Damaged("%s is missing", t.path)
	}
	if err == nil && info.Size() != t.size {
		return Damaged("%s has %d bytes instead of %d", t.path, info.Size(), t.size)
	}
	return err
}

// scrubTable checks a table, unless a compaction has replaced it meanwhile.
func (d *DB) scrubTable(ctx context.Context, t table, limit *rate.Limiter) error {
	err := d.checkSize(t)
	if err == nil {
		err = d.readBlocks(ctx, t.path, limit)
	}
	if err == nil || ctx.Err() != nil {
		return err
	}
	if now, failed := d.liveTables(); failed != nil || !slices.Contains(now, t) {
		return failed
	}
	if !errors.Is(err, ErrDamaged) && isDamage(err) { // Pebble has found it, and does not know the path
		err = Damaged("%s: %s", t.path, firstLine(err))
	}
	return d.note(err)
}

// scrubStep is how many bytes are read between two pauses.
const scrubStep = 1 << 20

// readBlocks reads all blocks of a table without decompressing its data, and past Pebble's cache.
func (d *DB) readBlocks(ctx context.Context, path string, limit *rate.Limiter) error {
	raw, err := d.disk.Open(path)
	if err != nil {
		return err
	}
	f := &tableFile{raw, path, d}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	defaults := &pebble.Options{}
	defaults.EnsureDefaults()
	r, err := sstable.NewReader(ctx, readable, defaults.MakeReaderOptions())
	if err != nil {
		_ = f.Close() // nothing was written
		return err
	}
	defer r.Close()
	layout, err := r.Layout() // it reads the index
	if err != nil {
		return err
	}
	buffer := readBuffers.Get().(*[]byte)
	defer readBuffers.Put(buffer)
	unpaid := 0
	for blocks := blocksOf(layout); len(blocks) > 0; {
		count, size := adjacentBlocks(blocks)
		*buffer = slices.Grow((*buffer)[:0], size)[:size]
		if err := f.checkBlocks(blocks[:count], *buffer); err != nil {
			return err
		}
		blocks = blocks[count:]
		for unpaid += size; unpaid >= scrubStep; unpaid -= scrubStep {
			if err := limit.WaitN(ctx, scrubStep); err != nil {
				return err
			}
		}
	}
	return limit.WaitN(ctx, unpaid)
}

// readSize is how many bytes of adjacent blocks are read at once. They fit into the processor's cache.
const readSize = 256 << 10

var readBuffers = sync.Pool{New: func() any { return new(make([]byte, readSize)) }}

// adjacentBlocks returns how many of the first blocks to read at once, which is at least one, and their size.
func adjacentBlocks(blocks []block.Handle) (count, size int) {
	for _, h := range blocks {
		end := size + int(h.Length) + block.TrailerLen
		if count > 0 && (end > readSize || h.Offset != blocks[0].Offset+uint64(size)) {
			break
		}
		count, size = count+1, end
	}
	return count, size
}

// checkBlocks reads adjacent blocks into a buffer of their size, and checks their checksums.
func (f *tableFile) checkBlocks(blocks []block.Handle, buffer []byte) error {
	_, failure := f.File.ReadAt(buffer, int64(blocks[0].Offset))
	for _, h := range blocks {
		one := buffer[h.Offset-blocks[0].Offset:][:h.Length+block.TrailerLen]
		if failure != nil { // find the block that cannot be read
			if _, err := f.ReadAt(one, int64(h.Offset)); err != nil {
				return err
			}
		}
		if !hasChecksum(one) {
			return Damaged("%s has a wrong checksum in the block at byte %d", f.path, h.Offset)
		}
	}
	return unreadable(failure)
}

func blocksOf(l *sstable.Layout) (blocks []block.Handle) {
	for _, b := range l.Data {
		blocks = append(blocks, b.Handle)
	}
	for _, b := range l.Filter {
		blocks = append(blocks, b.Handle)
	}
	blocks = slices.Concat(blocks, l.ValueBlock, l.Index, []block.Handle{l.ValueIndex, l.Properties, l.MetaIndex})
	return slices.DeleteFunc(blocks, func(h block.Handle) bool { return h.Length == 0 })
}
