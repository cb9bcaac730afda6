package outbox

import (
	"crypto/sha256"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/spelling"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Without validators, a settled block can still be given up, and another node may never have had it. So an
// outbox can remember the records that have left it. Each has a row of 64 bytes: the SHA-256 of its data in the
// normal spelling, and its id. When the newer of two files is full, it replaces the older one.
const (
	departedName      = "departed"
	olderDepartedName = "departed.old"
	rowBytes          = 2 * sha256.Size
	maxDepartedBytes  = 1 << 16 * rowBytes
)

// Departed has the id of the last transaction with each data that has left an outbox, by the hash of that data.
type Departed map[chain.Hash]chain.Hash

// ID returns the id for data in its normal spelling.
func (d Departed) ID(normal string) (id chain.Hash, found bool) {
	id, found = d[sha256.Sum256([]byte(normal))]
	return id, found
}

// RememberDepartures makes Prune and Clear note the records that they remove.
func (o *Outbox) RememberDepartures() { o.remembers = true }

// Departed returns at least the last 65,536 records that have left the outbox while it remembered them.
func (o *Outbox) Departed() (Departed, error) {
	files := o.departed
	if o.dir != "" {
		for i, name := range []string{olderDepartedName, departedName} {
			rows, err := safefile.ReadFile(filepath.Join(o.dir, name), maxDepartedBytes+maxFileBytes) // The last rows may overfill it.
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			files[i] = rows
		}
	}
	found := Departed{}
	for _, rows := range files {
		for row := range slices.Chunk(rows, rowBytes) {
			if len(row) == rowBytes { // A crash can leave a part of one.
				found[chain.Hash(row[:sha256.Size])] = chain.Hash(row[sha256.Size:])
			}
		}
	}
	return found, nil
}

// noteDepartures adds a row for each record that is about to leave. The rows are on the disk before the mark
// moves, so a crash leaves a record in the outbox, in the rows or in both.
func (o *Outbox) noteDepartures(keep func(Entry) bool) error {
	var rows []byte
	for _, e := range o.Entries() {
		if e.To == "" && !keep(e) {
			data, id := sha256.Sum256([]byte(spelling.Normal(e.Data))), e.ID()
			rows = append(append(rows, data[:]...), id[:]...)
		}
	}
	switch {
	case len(rows) == 0:
	case o.dir != "":
		return o.appendRows(rows)
	case len(o.departed[1]) >= maxDepartedBytes:
		o.departed = [2][]byte{o.departed[1], rows}
	default:
		o.departed[1] = append(o.departed[1], rows...)
	}
	return nil
}

// appendRows writes after the last whole row, and so overwrites the part of one that a crash has left. A crash
// after the rename leaves only the older file, which is full, so Departed still has as many records as it promises.
// The name of a new file is synced here, or else a power cut could keep the next mark and lose these rows.
func (o *Outbox) appendRows(rows []byte) error {
	path := filepath.Join(o.dir, departedName)
	var size int64
	if info, err := os.Stat(path); err == nil {
		size = info.Size() - info.Size()%rowBytes
	}
	if size >= maxDepartedBytes {
		if err := safefile.Retry(func() error { return os.Rename(path, filepath.Join(o.dir, olderDepartedName)) }); err != nil {
			return err
		}
		size = 0
	}
	f, err := safefile.RetryOpen(func() (*os.File, error) { return os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600) })
	if err != nil {
		return err
	}
	_, err = f.WriteAt(rows, size)
	err = errors.Join(err, f.Sync(), f.Close())
	if err == nil && size == 0 {
		return o.syncDir()
	}
	return err
}
