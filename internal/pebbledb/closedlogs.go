package pebbledb

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/wal"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// closedLogsName is a file with the numbers of the closed logs that have writes. A compaction can
// raise the manifest's last write beyond such a log, so that the numbers of writes no longer show its
// loss. The file has its line twice, and counts only if both agree. It need not be synced.
const closedLogsName = "LOGS"

// chunkHeaderBytes is the size of the shortest header that a chunk of a log has.
const chunkHeaderBytes = 11

// logsWithWrites returns the numbers of the logs that have a batch.
func logsWithWrites(disk vfs.FS, dir string) (numbers []uint64, err error) {
	logs, err := wal.Scan(wal.Dir{FS: disk, Dirname: dir})
	for _, log := range logs {
		if _, path := log.SegmentLocation(0); beginsWithWrite(disk, path, uint32(log.Num)) {
			numbers = append(numbers, uint64(log.Num))
		}
	}
	return numbers, err
}

// beginsWithWrite reads only the header of the first chunk, because a batch may have megabytes: a
// checksum, a length, a type, and the log's number, which differs in what is left of a reused file.
func beginsWithWrite(disk vfs.FS, path string, number uint32) bool {
	f, err := disk.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	var header [chunkHeaderBytes]byte
	_, err = io.ReadFull(f, header[:])
	return err == nil && binary.LittleEndian.Uint16(header[4:]) > 0 && binary.LittleEndian.Uint32(header[7:]) == number
}

// noteClosedLogs runs before Pebble begins a log, and so after it has closed and synced the others.
// At the start they may not be synced. A failure only leaves the older list.
func (d *DB) noteClosedLogs() {
	if !d.running.Load() {
		return
	}
	numbers, err := logsWithWrites(d.disk, d.path)
	if err != nil {
		return
	}
	path := d.disk.PathJoin(d.path, closedLogsName)
	if safefile.InUse(d.disk.Remove(path)) {
		return // Create would wait for the file's reader, and with it all writes
	}
	if f, err := d.disk.Create(path, vfs.WriteCategoryUnspecified); err == nil {
		_, _ = f.Write(bytes.Repeat(fmt.Appendln(nil, numbers), 2))
		_ = f.Close()
	}
}

// checkClosedLogs returns an error if a log has lost all its writes before a table had them.
func (d *DB) checkClosedLogs(m manifest) error {
	raw, _ := ReadFile(d.disk, d.disk.PathJoin(d.path, closedLogsName), 1<<16) // it is optional
	line := raw[:len(raw)/2]
	if !bytes.Equal(line, raw[len(line):]) {
		return nil
	}
	firstLog, _ := m.position()
	for field := range bytes.FieldsSeq(bytes.Trim(line, "[]\n")) {
		number, err := strconv.ParseUint(string(field), 10, 64)
		if err != nil || number < firstLog {
			continue
		}
		if present, err := logsWithWrites(d.disk, d.path); err != nil {
			return err
		} else if !slices.Contains(present, number) {
			return Damaged("%s has lost the writes of log %d", d.path, number)
		}
	}
	return nil
}
