package pebbledb

import (
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/wal"
)

// maxEmptyLogBytes is too little for a batch, which follows the header of a chunk. Closing a log adds such a header.
const maxEmptyLogBytes = chunkHeaderBytes + batchrepr.HeaderLen - 1

// removeSpentLogs removes the logs of a closed database from which the next Open would replay nothing. Pebble keeps
// several for reuse, each as large as a memtable, although it never reuses one of an earlier run.
//
// The manifest is synced, and says which logs have all their writes in tables. The last log is spent too if it has got no
// write, however large its earlier use has made it. So a crash may leave any of them, and the next Open removes what stays.
func (d *DB) removeSpentLogs() {
	m, err := d.currentManifest()
	if err != nil {
		return
	}
	firstLog, _ := m.position()
	last := d.files.currentLog.Load()
	logs, _ := wal.Scan(wal.Dir{FS: d.disk, Dirname: d.path})
	for _, log := range logs {
		_, path := log.SegmentLocation(0)
		isFlushed := uint64(log.Num) < firstLog
		isEmpty := last != nil && last.path == path && last.written.Load() <= maxEmptyLogBytes
		if isFlushed || isEmpty {
			_ = d.disk.Remove(path)
		}
	}
}
