package store

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// keptName is a file in the database's directory with a copy of the rows that no peer supplies: the
// recoveries and the conflict. Each line has a key in hex, a space and the value. The last line is the
// CRC-32 of the others, in hex.
const keptName = "KEPT"

const maxKeptBytes = 64 << 20

func (v view) keptRows() ([]row, error) {
	clone := func(key, value []byte) (row, error) { return row{bytes.Clone(key), bytes.Clone(value)}, nil }
	rows, err := collect(v.rows([]byte{finalityRow, 'r'}, []byte{finalityRow, 'r' + 1}, false), math.MaxInt, clone)
	conflict, conflictErr := collect(v.rows(conflictKey, []byte{finalityRow, 'x' + 1}, false), 1, clone)
	return append(rows, conflict...), cmp.Or(err, conflictErr)
}

func encodeKeptRows(rows []row) (text []byte) {
	for _, r := range rows {
		text = fmt.Appendf(text, "%x %s\n", r.key, r.value)
	}
	return fmt.Appendf(text, "%08x\n", crc32.ChecksumIEEE(text))
}

// decodeKeptRows returns nil for a text that encodeKeptRows did not make.
func decodeKeptRows(text []byte) (rows []row) {
	for line := range bytes.Lines(text) {
		digits, value, ok := bytes.Cut(bytes.TrimSuffix(line, []byte("\n")), []byte(" "))
		if key, err := hex.DecodeString(string(digits)); ok && err == nil && len(key) > 1 && key[0] == finalityRow {
			rows = append(rows, row{key, value})
		}
	}
	if !bytes.Equal(encodeKeptRows(rows), text) {
		return nil
	}
	return rows
}

// readKept reports whether the file is there and whole. Earlier releases wrote none.
func readKept(files vfs.FS, dir string) (rows []row, whole bool, err error) {
	text, err := pebbledb.ReadFile(files, files.PathJoin(dir, keptName), maxKeptBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrDamaged) {
		return nil, false, err
	}
	rows = decodeKeptRows(text)
	return rows, bytes.Equal(encodeKeptRows(rows), text), nil
}

// kept returns the kept rows from their copy, or else from the database.
func (d *database) kept() ([]row, error) {
	rows, whole, err := readKept(d.fs, d.path)
	if whole || err != nil {
		return rows, err
	}
	return view{db: d}.keptRows()
}

func isRecoveryKey(key []byte) bool { return bytes.HasPrefix(key, []byte{finalityRow, 'r'}) }

func hasKey(rows []row, key []byte) bool {
	return slices.ContainsFunc(rows, func(r row) bool { return bytes.Equal(r.key, key) })
}

// syncKept makes the rows and their copy the same. A recovery that only the rows have is newer than
// the copy, and has ended its conflict. Otherwise the rows have lost what only the copy has.
func (d *database) syncKept(v view) error {
	if d.readOnly {
		return nil
	}
	rows, err := v.keptRows()
	copied, whole, copyErr := readKept(d.fs, d.path)
	if err := cmp.Or(err, copyErr); err != nil || whole && bytes.Equal(encodeKeptRows(rows), encodeKeptRows(copied)) {
		return err
	}
	lacks := func(list []row) func(row) bool {
		return func(r row) bool { return isRecoveryKey(r.key) && !hasKey(list, r.key) }
	}
	if !slices.ContainsFunc(rows, lacks(copied)) && (slices.ContainsFunc(copied, lacks(rows)) || hasKey(copied, conflictKey)) {
		w := newWriter(v, d.NewBatch())
		w.setKept(copied)
		return d.commit(w.batch, true)
	}
	return d.writeKept(rows)
}

func (w *writer) setKept(rows []row) {
	w.remove(conflictKey)
	for _, r := range rows {
		w.set(r.key, r.value)
	}
}

func (d *database) writeKept(rows []row) error {
	path := d.fs.PathJoin(d.path, keptName)
	return d.NoteIfDamaged(datadir.Replace(d.fs, path, encodeKeptRows(rows)), path)
}

// updateKept commits a change of the kept rows, and then makes it in their copy.
func (s *Store) updateKept(change func(*writer) error) error {
	s.keeping.Lock()
	defer s.keeping.Unlock()
	var rows []row
	err := s.update(true, func(w *writer) (err error) {
		if rows, err = s.db.kept(); err == nil {
			err = change(w)
		}
		for changes := w.batch.Reader(); err == nil; {
			kind, key, value, ok, _ := changes.Next() // the batch was just made
			if !ok {
				break
			}
			if !isRecoveryKey(key) && !bytes.Equal(key, conflictKey) {
				continue
			}
			if rows = slices.DeleteFunc(rows, func(r row) bool { return bytes.Equal(r.key, key) }); kind == pebble.InternalKeyKindSet {
				rows = append(rows, row{bytes.Clone(key), bytes.Clone(value)})
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	slices.SortFunc(rows, func(a, b row) int { return bytes.Compare(a.key, b.key) })
	if err := s.db.writeKept(rows); err != nil {
		s.db.log.Warn("cannot copy a recovery or conflict; the next start does it", "error", err)
	}
	return nil
}
