package app

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// database has the rows of schema.go.
type database struct {
	*pebble.DB
	lock   *store.Lock
	faults *faults

	mu sync.RWMutex // held during a commit, so that readers see only what is on disk
	at position     // of the last commit; guarded by mu
}

func openDatabase(fs vfs.FS, dir string, id identity, log *slog.Logger) (*database, error) {
	lock, err := lockDirectory(fs, dir, id)
	if err != nil {
		return nil, err
	}
	d := &database{lock: lock, faults: &faults{dir: dir, log: log, failed: make(chan struct{})}}
	options := &pebble.Options{
		CacheSize:             32 << 20,
		DisableTableStats:     true, // they would read every table at each start
		EventListener:         d.faults.events(),
		FS:                    faultFS{lock.FS(), d.faults},
		FormatMajorVersion:    pebble.FormatValueSeparation, // as in chain/store
		L0CompactionThreshold: 8,                            // ids are hashes, so each compaction rewrites the next level
		L0StopWritesThreshold: 32,
		Logger:                d.faults,
		MaxOpenFiles:          256,
		MemTableSize:          8 << 20,
	}
	for i := range options.Levels {
		options.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	if err := d.faults.run(func() (err error) {
		d.DB, err = pebble.Open(fs.PathJoin(dir, databaseDir), options)
		return err
	}); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	if err := d.loadPosition(id.Genesis); err != nil {
		return nil, errors.Join(fmt.Errorf("read the state in %s: %w (if you remove the directory, the application builds the state again)", dir, err), d.close())
	}
	return d, nil
}

func (d *database) loadPosition(genesis chain.Hash) error {
	raw, closer, err := d.Get([]byte{positionRow})
	if errors.Is(err, pebble.ErrNotFound) {
		d.at.Hash = genesis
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
	var snapshot *pebble.Snapshot
	if err := d.faults.run(func() error {
		snapshot = d.NewSnapshot()
		return nil
	}); err != nil {
		return nil, nil, err
	}
	return &view{rows: snapshot, height: d.at.Height}, func() { _ = d.faults.run(snapshot.Close) }, nil
}

// height returns the last block that the state has completely.
func (d *database) height() uint64 {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.at.Height
}

// commit adds the position to a batch, writes it and closes it.
func (d *database) commit(batch *pebble.Batch, at position, sync bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	raw, _ := binary.Append(nil, binary.BigEndian, at) // its size is fixed
	d.at = at
	return d.faults.run(func() error {
		if err := batch.Set([]byte{positionRow}, raw, nil); err != nil {
			return err
		}
		return errors.Join(batch.Commit(&pebble.WriteOptions{Sync: sync}), batch.Close())
	})
}

// close closes the database. After a failed write, Pebble keeps its files until the process ends.
func (d *database) close() error {
	return errors.Join(d.faults.run(d.Close), d.lock.Close())
}
