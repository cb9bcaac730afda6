package app

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// database has the rows of schema.go.
type database struct {
	*pebbledb.DB
	lock    *store.Lock
	dir     string
	log     *slog.Logger
	readers sync.WaitGroup // of views; added to under mu, unless rebuilding is set

	mu         sync.RWMutex // held during a commit, so that readers see only what is on disk
	at         position     // of the last commit; guarded by mu
	rebuilding bool         // the state was damaged, and has not caught up since; guarded by mu
	reached    uint64       // the height of a state that was damaged in this run; guarded by mu
}

func openDatabase(files vfs.FS, dir string, id identity, log *slog.Logger) (*database, error) {
	lock, err := lockDirectory(files, dir, id)
	if err != nil {
		return nil, err
	}
	d := &database{lock: lock, dir: dir, log: log}
	if err = d.open(id.Genesis); errors.Is(err, pebbledb.ErrDamaged) {
		if err = d.setAside(err); err == nil {
			err = d.open(id.Genesis)
		}
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	_, missing := files.Stat(d.path(damagedDir))
	d.rebuilding = missing == nil
	return d, nil
}

// open opens the state, or makes an empty one. After an error it is closed.
func (d *database) open(genesis chain.Hash) (err error) {
	const advice = "if you remove the directory, the application builds the state again"
	_, missing := d.lock.FS().Stat(d.path(databaseDir))
	d.DB, err = pebbledb.Open(d.lock.FS(), d.path(databaseDir), pebbledb.Options{
		Logger: d.log, Create: errors.Is(missing, fs.ErrNotExist), Tune: tune,
		Failure: func(cause error) error {
			return fmt.Errorf("the state in %s has failed: %w (check the disk and start the program again; %s)", d.dir, cause, advice)
		},
	})
	if err != nil {
		return fmt.Errorf("open the state in %s: %w", d.dir, err)
	}
	if err := cmp.Or(d.Damage(), pebbledb.Classify(d.loadPosition(genesis))); err != nil {
		_ = d.Close() // nothing was written
		return fmt.Errorf("read the state in %s: %w (%s)", d.dir, err, advice)
	}
	return nil
}

// tune leaves Pebble's statistics of tables on. Without them, it does not compact deleted rows away.
func tune(o *pebble.Options) {
	o.CacheSize, o.MemTableSize = 32<<20, 8<<20
	o.L0CompactionThreshold = 8 // ids are hashes, so each compaction rewrites the next level
	o.L0StopWritesThreshold = 32
	for i := range o.Levels {
		o.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
}

func (d *database) loadPosition(genesis chain.Hash) error {
	raw, closer, err := d.Get([]byte{positionRow})
	if errors.Is(err, pebble.ErrNotFound) {
		d.at = position{Hash: genesis}
		return nil
	}
	if err != nil {
		return err
	}
	_, err = binary.Decode(raw, binary.BigEndian, &d.at)
	return errors.Join(err, closer.Close())
}

// view returns the state after the last commit. The caller must call release. Snapshots need a lock
// of Pebble that a failed write may keep.
func (d *database) view() (v *view, release func(), err error) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if d.rebuilding {
		return nil, nil, cmp.Or(d.Failure(), ErrRebuilding)
	}
	var snapshot *pebble.Snapshot
	if err := d.Run(func() error {
		snapshot = d.NewSnapshot()
		return nil
	}); err != nil {
		return nil, nil, err
	}
	d.readers.Add(1)
	return &view{rows: snapshot, height: d.at.Height, partial: d.at.Done > 0}, func() {
		_ = d.Run(snapshot.Close) // the next use reports a failure
		d.readers.Done()
	}, nil
}

// height returns the last block that the state has completely.
func (d *database) height() uint64 {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.at.Height
}

// highest returns the highest block that the state has, or had before it was damaged.
func (d *database) highest() uint64 {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return max(d.at.Height, d.reached)
}

// commit adds the position to a batch, writes it and closes it.
func (d *database) commit(batch *pebble.Batch, at position, sync bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	raw, _ := binary.Append(nil, binary.BigEndian, at) // its size is fixed
	d.at = at
	if err := batch.Set([]byte{positionRow}, raw, nil); err != nil {
		return d.Fail(err)
	}
	return d.Commit(batch, sync)
}

// close closes the database. After a failed write, Pebble keeps its files until the process ends.
func (d *database) close() error {
	return errors.Join(d.Close(), d.lock.Close())
}
