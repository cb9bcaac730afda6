package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// A migration changes the rows of one format into those of the next, a few megabytes in each
// call. It reads w.disk and writes to w. The cursor is empty in the first call, and after that
// what the last call returned. An empty result ends the migration.
//
// The changes of a call and its result are one synced batch. So each change is made exactly
// once, wherever the process is killed.
type migration func(w *writer, cursor []byte) (next []byte, err error)

// migrations leads from the oldest released format to CurrentFormat. To change the format,
// append a migration and increase CurrentFormat. Never remove one.
var migrations []migration

// migrationKey has the cursor of an unfinished migration. The format row already names its
// target, so that older versions refuse the half-changed rows.
var migrationKey = []byte{metaRow, 'm'}

func oldestFormat() uint64 { return CurrentFormat - uint64(len(migrations)) }

func encodeFormat(format uint64) []byte { return binary.BigEndian.AppendUint64(nil, format) }

// adoptedFormat is added to the format once the store has a block with an order that adopts rules 2. The rows
// stay the same, but programs that do not know these rules refuse the store instead of misreading it.
const adoptedFormat = 1000

// format returns the format of the rows.
func (v view) format() (uint64, error) {
	stored, err := v.storedFormat()
	return stored - adoptedPart(stored), err
}

// adoptedPart returns adoptedFormat if a stored format includes it, and otherwise 0.
func adoptedPart(stored uint64) uint64 {
	if stored > adoptedFormat && stored <= adoptedFormat+CurrentFormat {
		return adoptedFormat
	}
	return 0
}

// noteAdoption raises the format if a new block has an order that adopts rules 2.
func (w *writer) noteAdoption(b *chain.Block) {
	// Only where validators take turns has every stored block been executed, which shows that the order is valid.
	if w.disk.rules.Params.HasSchedule() && slices.ContainsFunc(b.Transactions, (*chain.Transaction).IsAdoption) {
		w.set(formatKey, encodeFormat(adoptedFormat+CurrentFormat))
	}
}

func (v view) storedFormat() (uint64, error) {
	value, err := v.get(formatKey)
	if err != nil {
		return 0, required(formatKey, err)
	}
	if len(value) != 8 {
		return 0, damaged(formatKey, "want 8 bytes, got %x", value)
	}
	return binary.BigEndian.Uint64(value), nil
}

// checkFormat returns ErrOtherFormat if this version can neither read nor migrate the rows.
func (v view) checkFormat(dir string) error {
	format, err := v.format()
	if err != nil || oldestFormat() <= format && format <= CurrentFormat {
		return err
	}
	advice := "use the version that wrote it, or a newer one"
	if format < CurrentFormat {
		advice = "start release d2e1cd1 on it once, which migrates it"
	}
	return fmt.Errorf("%w: %s has format %d, this version reads format %d: %s", ErrOtherFormat, dir, format, CurrentFormat, advice)
}

// migrationState returns the last format that the rows had completely, and the cursor of the
// migration from there if it has begun.
func (v view) migrationState() (format uint64, cursor []byte, err error) {
	if format, err = v.format(); err != nil {
		return 0, nil, err
	}
	switch cursor, err = v.get(migrationKey); {
	case errors.Is(err, ErrNotFound):
		return format, nil, nil
	case err != nil:
		return 0, nil, err
	case format <= oldestFormat() || len(cursor) == 0:
		return 0, nil, damaged(migrationKey, "belongs to no migration to format %d", format)
	}
	return format - 1, bytes.Clone(cursor), nil
}

// migrate brings rows that have passed checkFormat to CurrentFormat, and adds those that an earlier
// release has left out.
func migrate(db *database, rules *chain.Rules) error {
	if err := migrateFormat(db, rules); err != nil {
		return err
	}
	if err := updateSubjects(db, view{db, rules}); err != nil {
		return fmt.Errorf("index the subjects in %s: %w", db.path, err)
	}
	if err := updateList(db, view{db, rules}); err != nil {
		return fmt.Errorf("index the list of records in %s: %w", db.path, err)
	}
	return nil
}

func migrateFormat(db *database, rules *chain.Rules) error {
	v := view{db, rules}
	from, cursor, err := v.migrationState()
	if err != nil || from == CurrentFormat {
		return err
	}
	stored, err := v.storedFormat()
	if err != nil {
		return err
	}
	db.log.Info("migrating the store", "from", from, "to", CurrentFormat)
	for format := from; format < CurrentFormat; {
		w := newWriter(v, db.NewBatch())
		if cursor, err = migrations[format-oldestFormat()](w, cursor); err != nil {
			return fmt.Errorf("migrate %s from format %d: %w", db.path, format, err)
		}
		w.set(formatKey, encodeFormat(adoptedPart(stored)+format+1))
		if len(cursor) > 0 {
			w.set(migrationKey, cursor)
		} else {
			w.remove(migrationKey)
			format++
		}
		if err := db.commit(w.batch, true); err != nil {
			return fmt.Errorf("migrate %s: %w (the next start continues)", db.path, err)
		}
	}
	db.log.Info("store migrated", "from", from, "to", CurrentFormat)
	return nil
}

// openCurrent opens the database of a data directory with rows of CurrentFormat. If it must not
// change older rows, it migrates a temporary copy.
func openCurrent(lock *Lock, rules *chain.Rules, opts Options) (*database, error) {
	db, err := openDatabase(lock.fs, lock.database(), opts)
	if err != nil {
		return nil, err
	}
	err = migrate(db, rules)
	if errors.Is(err, ErrReadOnly) {
		if err := db.close(); err != nil {
			return nil, err
		}
		if db, err = openTemporaryCopy(lock, opts); err != nil {
			return nil, err
		}
		err = migrate(db, rules)
		db.readOnly = true
	}
	if err != nil {
		return nil, cmp.Or(err, db.close())
	}
	return db, nil
}

// openTemporaryCopy returns a writable copy of the database, which close removes.
func openTemporaryCopy(lock *Lock, opts Options) (db *database, err error) {
	path, err := temporaryPath(lock.fs, lock.database())
	if err == nil {
		_, err = copyDatabase(context.Background(), lock.fs, lock.database(), path, nil)
	}
	if err == nil {
		opts.ReadOnly = false
		db, err = openDatabase(lock.fs, path, opts)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("migrate a copy of %s: %w", lock.database(), err), lock.fs.RemoveAll(path))
	}
	db.temporary = true
	return db, nil
}
