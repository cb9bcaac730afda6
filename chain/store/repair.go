package store

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

const (
	repairSuffix = ".repair" // of the new database, before that of temporaryPath
	// repairedSuffix names a complete new database between the two renames that put it in place.
	repairedSuffix = ".repaired"
	// lastReplayBytes is how much of the journal may be left for the moment in which commits wait.
	lastReplayBytes = 4 << 20
)

// Peers supplies what Repair cannot read. Repair checks all that it gets.
type Peers interface {
	// Blocks returns the first blocks of a list, at least one.
	Blocks(ctx context.Context, hashes []chain.Hash) ([]*chain.Block, error)
	// Hashes returns the hashes of the blocks after one block, up to one of its descendants.
	Hashes(ctx context.Context, after chain.Hash, to chain.Cursor) ([]chain.Hash, error)
	// Handovers returns all handovers from genesis up to a decision.
	Handovers(ctx context.Context, last chain.ProofStart) ([]chain.Handover, error)
}

// Repair writes the chain to a new database, and then replaces the damaged one. It takes each block from
// the store if it can be read there, and derives all indexes again. The store can be used meanwhile, and
// has the same content afterwards. Only unreadable side branches, reorgs and waiting transactions are
// lost, and unreadable certificates become a Gap. Then the damaged database stays under another name.
//
// It needs space for a second copy, beside reserve bytes. After an error other than ErrFailed nothing has
// changed. progress, if not nil, gets the height. Do not call it while Watch or another Repair runs.
func (s *Store) Repair(ctx context.Context, peers Peers, reserve uint64, progress func(done, total uint64)) error {
	r := &rebuild{peers: peers, progress: progress}
	if s.ReadOnly() {
		return ErrReadOnly
	}
	if err := s.startCopying(); err != nil {
		return err
	}
	defer s.copying.Done()
	files := s.db.fs
	if err := checkMovable(files, s.db.path); err != nil {
		return err
	}
	path, err := temporaryPath(files, s.db.path+repairSuffix)
	if err = cmp.Or(err, s.db.checkSpaceIn(s.db.path, reserve)); err != nil {
		return err
	}
	defer s.db.removeRepairs()
	db, err := openDatabase(files, path, Options{CacheBytes: 32 << 20})
	if err != nil {
		return err
	}
	r.to = &Store{rules: s.rules, db: db, keys: publicKeys{}}
	defer r.to.Close()
	file, err := files.OpenReadWrite(path+"-journal", vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	defer file.Close()
	j := &journal{file: file}
	snapshot, err := s.startJournal(j, r)
	if err != nil {
		return err
	}
	defer s.endJournal()
	if err := errors.Join(r.run(ctx), snapshot.Close()); err != nil {
		return err
	}
	return s.catchUpAndSwap(ctx, r, j)
}

// exclusively calls f while nobody reads or commits.
func (s *Store) exclusively(f func() error) error {
	s.committing.Lock()
	defer s.committing.Unlock()
	s.keeping.Lock()
	defer s.keeping.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	return f()
}

// startJournal gives r the present content of the store. The journal gets all later changes.
func (s *Store) startJournal(j *journal, r *rebuild) (snapshot *pebble.Snapshot, err error) {
	err = s.exclusively(func() error {
		if err := s.usable(); err != nil {
			return err
		}
		s.journal, snapshot = j, s.db.NewSnapshot()
		r.from, r.tip, r.decision = view{snapshot, s.rules}, s.tip, s.decision
		return nil
	})
	return snapshot, err
}

func (s *Store) endJournal() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.journal = nil
}

// catchUpAndSwap replays the journal until a moment comes in which only the repair uses the database.
func (s *Store) catchUpAndSwap(ctx context.Context, r *rebuild, j *journal) error {
	for {
		replayed, err := j.replay(r.to.db)
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if replayed > lastReplayBytes {
			continue
		}
		if swapped, err := s.trySwap(r, j); swapped || err != nil {
			return err
		}
		time.Sleep(time.Second) // a backup is being made
	}
}

// trySwap holds back new snapshots for a moment, so that the short ones end, and swaps if none is left.
func (s *Store) trySwap(r *rebuild, j *journal) (swapped bool, err error) {
	done := make(chan struct{})
	s.swapping.Store(&done)
	defer close(done)
	defer s.swapping.Store(nil)
	for i := 0; i < 50 && s.copying.count.Load() > 1; i++ {
		time.Sleep(time.Millisecond)
	}
	err = s.exclusively(func() error {
		if err := s.usable(); err != nil || s.copying.count.Load() > 1 {
			return err
		}
		swapped = true
		return s.swap(r, j)
	})
	return swapped, err
}

// swap completes the new database and puts it in place. The caller is in exclusively.
func (s *Store) swap(r *rebuild, j *journal) error {
	files, path, fresh := s.db.fs, s.db.path, r.to.db
	_, err := j.replay(fresh)
	if err == nil {
		err = r.fillLosses(s)
	}
	if err == nil {
		err = cmp.Or(fresh.syncKept(view{fresh, s.rules}), fresh.writeLastTip(s.tip, true), fresh.writeIndexed(s.tip))
	}
	if final, _ := readCursor(files, path, finalName); err == nil { // the next decision writes it too
		err = fresh.writeCursor(finalName, final, true)
	}
	if mark := s.Unverified(); mark != nil && err == nil { // a repair checks no signature
		err = fresh.writeUnverified(mark)
	}
	if err == nil {
		err = cmp.Or(r.to.Close(), fresh.Failure(), datadir.SyncDir(files, fresh.path))
	}
	if err != nil {
		return err
	}
	old := fresh.path // Repair removes it there
	if r.lostFinality && s.decision != nil {
		old = damagedPath(path)
		s.db.log.Warn("the damaged chain is kept, because it may have certificates that no peer has", "dir", old,
			"hint", "the node does not use it; remove it if you miss nothing")
	}
	s.db.cursors.close() // Some file systems cannot remove a directory with open files.
	return s.db.Replace(func() error {
		parent := files.PathDir(path)
		err := discard(files, path+repairedSuffix)
		for _, move := range [][2]string{{fresh.path, path + repairedSuffix}, {path, old}} {
			if err == nil {
				err = errors.Join(files.Rename(move[0], move[1]), datadir.SyncDir(files, parent))
			}
		}
		if err != nil {
			return err
		}
		return finishSwap(files, path)
	})
}

// finishSwap gives a repaired database its name, if the damaged one is out of the way.
func finishSwap(files vfs.FS, path string) error {
	if _, err := files.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return errors.Join(files.Rename(path+repairedSuffix, path), datadir.SyncDir(files, files.PathDir(path)))
}

// removeRepairs removes what repairs have left beside the database.
func (d *database) removeRepairs() {
	if d.readOnly || d.Failure() != nil { // a swap may have been cut short
		return
	}
	_, err := temporaryPath(d.fs, d.path+repairSuffix)
	if _, missing := d.fs.Stat(d.path + repairedSuffix); missing == nil {
		err = errors.Join(err, discard(d.fs, d.path+repairedSuffix))
	}
	if err != nil {
		d.log.Warn("cannot remove what a repair has left", "error", err)
	}
}
