package pebbledb

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/record"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// ErrDamaged means that a file of a database is missing, cut or changed, or that the disk cannot read it.
var ErrDamaged = errors.New("damage on the disk")

// DamageFile is the name of the note about damage. A copy of a database must leave it out.
const DamageFile = "DAMAGED"

// damageError matches ErrDamaged. Pebble takes it for one of its own checksums that is wrong.
type damageError struct{ what string }

func (e *damageError) Error() string      { return ErrDamaged.Error() + ": " + e.what }
func (*damageError) Is(target error) bool { return target == ErrDamaged }
func (*damageError) Unwrap() error        { return pebble.ErrCorruption }

// Damaged returns an error that matches ErrDamaged.
func Damaged(format string, args ...any) error { return &damageError{fmt.Sprintf(format, args...)} }

func isDamage(err error) bool {
	return errors.Is(err, ErrDamaged) || pebble.IsCorruptionError(err) || IsUnreadable(err) && isRead(err) ||
		errors.Is(err, record.ErrInvalidChunk)
}

func isRead(err error) bool {
	op, ok := errors.AsType[*fs.PathError](err)
	return ok && (op.Op == "read" || op.Op == "stat")
}

// Classify returns an error of Pebble as one line that matches ErrDamaged if it is caused by damage,
// and otherwise as it is.
func Classify(err error) error {
	if known, ok := errors.AsType[*damageError](err); ok {
		return known
	}
	if err != nil && isDamage(err) {
		return Damaged("%s", firstLine(err))
	}
	return err
}

func firstLine(err error) string {
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// damage is what is known of the damage of a database.
type damage struct {
	stopsCompactions atomic.Bool
	blocks           sync.Map // the error for each tableBlock that is damaged

	mu    sync.Mutex
	first error         // guarded by mu
	found chan struct{} // closed when first is set; guarded by mu
}

func (d *damage) reset() {
	d.stopsCompactions.Store(false)
	d.blocks.Clear()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.first != nil || d.found == nil {
		d.first, d.found = nil, make(chan struct{})
	}
}

// set reports whether err is the first damage.
func (d *damage) set(err error) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.first != nil {
		return false
	}
	d.first = err
	close(d.found)
	return true
}

// Damage returns the first damage that was found, also before the start, or nil. It never blocks.
func (d *DB) Damage() error {
	d.damage.mu.Lock()
	defer d.damage.mu.Unlock()
	return d.damage.first
}

// DamageFound is closed when Damage returns an error. After Replace, call it again.
func (d *DB) DamageFound() <-chan struct{} {
	d.damage.mu.Lock()
	defer d.damage.mu.Unlock()
	return d.damage.found
}

// note remembers err if it is the first damage, and returns it classified.
func (d *DB) note(err error) error {
	err = Classify(err)
	found, ok := errors.AsType[*damageError](err)
	if !ok || !d.damage.set(err) {
		return err
	}
	d.log.Error("store damaged", "error", err)
	if !d.options.ReadOnly {
		if err := datadir.Replace(d.disk, d.disk.PathJoin(d.path, DamageFile), []byte(found.what+"\n")); err != nil {
			d.log.Warn("cannot note the damage for the next start", "error", err)
		}
	}
	return err
}

// loadDamage reads what note has written.
func (d *DB) loadDamage() error {
	text, err := ReadFile(d.disk, d.disk.PathJoin(d.path, DamageFile), 4096)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if errors.Is(err, ErrDamaged) {
		d.damage.set(err)
		return nil
	}
	if err == nil {
		d.damage.set(Damaged("%s", strings.Join(strings.Fields(strings.ToValidUTF8(string(text), "")), " ")))
	}
	return err
}
