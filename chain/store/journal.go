package store

import (
	"cmp"
	"encoding/binary"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// journal is a file with the batches that a store commits during a repair, each after its length.
// One goroutine reads it, and others may add to it meanwhile.
type journal struct {
	file vfs.File
	read int64 // bytes that were replayed

	mu   sync.Mutex
	size int64 // guarded by mu
	err  error // of the first failed write; guarded by mu
}

// add appends a batch. An error fails the repair, and not the commit.
func (j *journal) add(batch []byte) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.err == nil {
		entry := append(binary.BigEndian.AppendUint64(nil, uint64(len(batch))), batch...)
		_, j.err = j.file.WriteAt(entry, j.size)
		j.size += int64(len(entry))
	}
}

// replay commits the batches that were added since the last call, and returns their size.
func (j *journal) replay(to *database) (bytes int64, err error) {
	j.mu.Lock()
	start, end, err := j.read, j.size, j.err
	j.mu.Unlock()
	for err == nil && j.read < end {
		var length [8]byte
		_, err = j.file.ReadAt(length[:], j.read)
		rows := make([]byte, min(binary.BigEndian.Uint64(length[:]), uint64(end-j.read)))
		if err == nil {
			_, err = j.file.ReadAt(rows, j.read+int64(len(length)))
		}
		batch := to.NewBatch()
		if err = cmp.Or(err, batch.SetRepr(rows)); err == nil {
			err = to.commit(batch, false)
		}
		j.read += int64(len(length) + len(rows))
	}
	return end - start, err
}
