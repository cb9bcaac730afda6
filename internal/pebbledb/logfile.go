package pebbledb

import (
	"io"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// logFile is a write-ahead log that Pebble writes. The size of the file does not show where its records end,
// because Pebble reuses old logs, and overwrites them from the beginning.
type logFile struct {
	vfs.File
	path    string
	written atomic.Int64 // bytes
}

// beginLog makes a new or reused file the current log.
func (d *databaseFS) beginLog(f vfs.File, path string) vfs.File {
	log := &logFile{File: f, path: path}
	d.currentLog.Store(log)
	return &criticalFile{log, &d.db.faults}
}

func (f *logFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	f.written.Add(int64(n))
	return n, err
}

// openLog opens a log for reading, and ends the current one after the bytes that have been written so far. Otherwise a
// copy could get the stale bytes that follow them, and then records that were written meanwhile. Pebble takes such a gap
// for damage, whereas it accepts a last log that ends within a record.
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
