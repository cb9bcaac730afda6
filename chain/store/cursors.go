package store

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Files in the database's directory that name a block: its height in 16 digits, a space, its hash
// and a line end. They are written after a commit, but not synced: after a power failure they may
// name an older block. So they do while another program has them open.
const (
	// lastTipName has the last tip that was committed. If Pebble's log is damaged, Pebble opens
	// the database without the rest of the log, and so without this tip.
	lastTipName = "TIP"
	// finalName has the final block before the last one, which the other validators know too. It
	// has the line twice, because a node would wait for ever for a block with a flipped bit.
	finalName = "FINAL"
)

func encodeLastTip(c chain.Cursor) []byte { return fmt.Appendf(nil, "%016d %s\n", c.Height, c.Hash) }

// decodeLastTip returns the zero value for a line that encodeLastTip did not make.
func decodeLastTip(line []byte) (c chain.Cursor) {
	height, hash, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
	c.Height, _ = strconv.ParseUint(height, 10, 64)
	c.Hash, _ = chain.ParseHash(hash)
	if !bytes.Equal(encodeLastTip(c), line) {
		return chain.Cursor{}
	}
	return c
}

func encodeCursorFile(name string, c chain.Cursor) []byte {
	if name == finalName {
		return bytes.Repeat(encodeLastTip(c), 2)
	}
	return encodeLastTip(c)
}

func (d *database) writeLastTip(c chain.Cursor, sync bool) error {
	return d.writeCursor(lastTipName, c, sync)
}

func (d *database) readLastTip() (chain.Cursor, error) { return readCursor(d.fs, d.path, lastTipName) }

// writeCursor leaves out a file that is in use, unless sync is set.
func (d *database) writeCursor(name string, c chain.Cursor, sync bool) error {
	if d.readOnly {
		return ErrReadOnly
	}
	path := d.fs.PathJoin(d.path, name)
	write := func() error { return d.cursors.write(d.fs, path, encodeCursorFile(name, c), sync) }
	err := d.NoteIfDamaged(write(), path)
	if sync && safefile.InUse(err) {
		if err = safefile.Retry(write); safefile.InUse(err) {
			return err
		}
	}
	if err != nil && !safefile.InUse(err) {
		return d.Fail(fmt.Errorf("write %s: %w", name, err))
	}
	return d.Failure()
}

// readCursor returns the zero value if the file is missing, damaged or has no valid line.
func readCursor(files vfs.FS, dir, name string) (chain.Cursor, error) {
	text, err := pebbledb.ReadFile(files, files.PathJoin(dir, name), int64(len(encodeCursorFile(name, chain.Cursor{}))))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, ErrDamaged) {
		return chain.Cursor{}, fmt.Errorf("read %s: %w", name, err)
	}
	if c := decodeLastTip(text[:bytes.IndexByte(text, '\n')+1]); bytes.Equal(encodeCursorFile(name, c), text) {
		return c, nil
	}
	return chain.Cursor{}, nil
}

// checkLastTip returns ErrDamaged if the database does not have the last tip.
func (v view) checkLastTip(db *database) error {
	last, err := db.readLastTip()
	if last == (chain.Cursor{}) || err != nil {
		return err
	}
	if has, err := v.has(hashKey(headerRow, last.Hash)); has || err != nil {
		return err
	}
	tip, err := v.tip()
	if err != nil {
		return err
	}
	const half = hashSize / 2
	if h := tip.Header.Hash; bytes.Equal(h[:half], last.Hash[:half]) || bytes.Equal(h[half:], last.Hash[half:]) {
		return nil // the file is damaged, not the database
	}
	return pebbledb.Damaged("the chain had block %d %s, and now ends at block %d; to go on without the lost blocks, remove %s",
		last.Height, last.Hash, tip.Header.Height, db.fs.PathJoin(db.path, lastTipName))
}

// loadLast reads the tip and the last decision. Verify reports it if their rows make no sense.
func (s *Store) loadLast(v view) error {
	tip, tipErr := v.tip()
	s.tip = tip.Header.Cursor()
	last, err := v.load(decisionKey, decodeJSON[chain.Handover])
	if s.decision = nil; err == nil {
		s.decision = &last
	}
	return onlyDamage(tipErr, err)
}

// noteCommit keeps the tip and the decision of a commit. The caller holds committing.
func (s *Store) noteCommit(tip chain.Cursor, decision *chain.Handover) error {
	if s.tip = tip; decision == nil {
		return nil
	}
	known := s.decision
	s.decision = new(*decision)
	if decision.Recovery != nil {
		known = decision
	}
	if known == nil {
		return nil
	}
	return s.db.writeCursor(finalName, known.Block(), false)
}
