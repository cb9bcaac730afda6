package pebbledb

import (
	"io"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// zerosAhead is how many zeros a log gets at a time.
	zerosAhead = 128 << 10
	// Zeros pay only for a row of small syncs. Large writes would use them up at once, and so reach the disk twice.
	smallSyncBytes  = 16 << 10
	smallSyncsInRow = 4
)

var zeroPage [4 << 10]byte

// logFile is a write-ahead log that Pebble writes. The size of the file does not show where its records end,
// because Pebble reuses old logs, and overwrites them from the beginning.
//
// It also keeps zeros ahead of small writes. The sync of a write that lengthens a file has to commit the journal of the
// file system too, and so flushes the disk twice instead of once. Preallocating the space would not avoid that.
// Every release reads the zeros like the rest of a reused log.
type logFile struct {
	vfs.File
	path      string
	firstSize int64        // of the file, which is not 0 if it is reused
	written   atomic.Int64 // bytes
	zerosEnd  atomic.Int64 // 0 until there are zeros

	mu         sync.Mutex // held during each write, so that zeros never land on a record
	synced     int64      // what written was at the last sync; guarded by mu
	smallSyncs int        // in a row; guarded by mu
}

// beginLog makes a new or reused file the current log.
func (d *databaseFS) beginLog(f vfs.File, path string) vfs.File {
	log := &logFile{File: f, path: path}
	if info, err := f.Stat(); err == nil { // Otherwise zeros replace stale records, which does no harm.
		log.firstSize = info.Size()
	}
	d.currentLog.Store(log)
	return &criticalFile{log, &d.db.faults}
}

func (f *logFile) Write(b []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	n, err := f.File.Write(b)
	f.written.Add(int64(n))
	return n, err
}

// Preallocate does nothing. Pebble would reserve more than a memtable's size for each log, however little the log gets,
// which makes a small database occupy several times the size of its files. Pebble does not depend on that space, and
// ignores a failure to reserve it. On a full disk, the first write that lengthens the log fails and ends the database.
func (f *logFile) Preallocate(_, _ int64) error { return nil }

// SyncData is the place for the zeros, because Pebble writes a large batch in pieces that can look like small writes.
func (f *logFile) SyncData() error {
	f.prepareNextWrites()
	return f.File.SyncData()
}

// prepareNextWrites counts a sync, and appends zeros if that sync has to lengthen the file anyway and is one of a row of small ones.
func (f *logFile) prepareNextWrites() {
	f.mu.Lock()
	defer f.mu.Unlock()
	end := f.written.Load()
	f.smallSyncs++
	if end-f.synced >= smallSyncBytes {
		f.smallSyncs = 0
	}
	f.synced = end
	if end <= f.preparedSize() || f.smallSyncs < smallSyncsInRow {
		return
	}
	// One large write could make the kernel cache the zeros in large pages, each of which a small sync would write whole.
	for at := end; at < end+zerosAhead; at += int64(len(zeroPage)) {
		if _, err := f.WriteAt(zeroPage[:], at); err != nil {
			return // The zeros are optional, so a full disk fails only the write that needs the space.
		}
		f.zerosEnd.Store(at + int64(len(zeroPage)))
	}
}

// preparedSize returns up to where records can be written without lengthening the file.
func (f *logFile) preparedSize() int64 { return max(f.firstSize, f.zerosEnd.Load()) }

// Metrics returns Pebble's metrics, in which the physical size of the logs includes the zeros of the current one.
func (d *DB) Metrics() *pebble.Metrics {
	m := d.DB.Metrics()
	if log := d.files.currentLog.Load(); log != nil {
		m.WAL.PhysicalSize += uint64(log.preparedSize() - log.firstSize)
	}
	return m
}

// openLog opens a log for reading, and ends the current one after the bytes that have been written so far. Otherwise a
// copy could get the zeros or stale bytes that follow them, and then records that were written meanwhile. Pebble takes such
// a gap for damage, whereas it accepts a last log that ends within a record.
func (d *databaseFS) openLog(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.Open(path, opts...)
	if err != nil {
		return nil, err
	}
	current := d.currentLog.Load()
	if current == nil || current.path != path {
		return f, nil // A closed log has a trailer that marks its end.
	}
	return &logPrefix{f, io.LimitReader(f, current.written.Load())}, nil
}

// logPrefix is the beginning of a log.
type logPrefix struct {
	vfs.File
	records io.Reader
}

func (f *logPrefix) Read(b []byte) (int, error) { return f.records.Read(b) }
