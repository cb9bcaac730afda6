package store

import (
	"crypto/rand"
	"errors"
	"io/fs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// The suffixes of a database that does not open: while the node fetches the chain again, and after that.
const (
	asideSuffix   = ".before-repair"
	damagedSuffix = ".damaged-"
)

// Aside is a damaged chain that SetAside has moved. Until the new store has come as far, it lacks
// blocks that the node once had.
type Aside struct {
	Dir   string
	Tip   chain.Cursor // its last tip; zero if that is unknown
	Final chain.Cursor // one of its last final blocks; zero if it had none, or if that is unknown
}

// SetAside moves a chain for which Open returns ErrDamaged. The next Open makes a new store with its
// recoveries, which is marked as a copy. SetAside refuses a chain whose validators are in conflict,
// because peers cannot tell which side is right.
func (l *Lock) SetAside() error {
	path := l.database()
	kept, err := readKept(l.fs, path)
	if err != nil {
		return err
	}
	if hasKey(kept, conflictKey) {
		return errors.New("it has seen conflicting decisions of the validators: agree on a recovery with the other operators first")
	}
	to := path + asideSuffix
	if _, err := l.fs.Stat(to); err == nil { // this is the new store, which knows less than the first
		if len(kept) > 0 {
			if err := datadir.Replace(l.fs, l.fs.PathJoin(to, keptName), encodeKeptRows(kept)); err != nil {
				return err
			}
		}
		to = path + damagedSuffix + rand.Text()[:8]
	}
	return errors.Join(l.fs.Rename(path, to), datadir.SyncDir(l.fs, l.dir))
}

// Aside returns the chain that SetAside has moved, or nil if there is none or EndAside was called.
func (l *Lock) Aside() (*Aside, error) {
	a := &Aside{Dir: l.database() + asideSuffix}
	_, err := l.fs.Stat(a.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	a.Tip, _ = readCursor(l.fs, a.Dir, lastTipName) // zero if it is damaged too
	a.Final, _ = readCursor(l.fs, a.Dir, finalName)
	return a, err
}

// EndAside notes that the new store has caught up. It deletes nothing, and returns where the damaged
// chain is now.
func (l *Lock) EndAside() (dir string, err error) {
	dir = l.database() + damagedSuffix + rand.Text()[:8]
	return dir, errors.Join(l.fs.Rename(l.database()+asideSuffix, dir), datadir.SyncDir(l.fs, l.dir))
}

// inherit adds to a new database what it takes over from a chain that was set aside.
func (w *writer) inherit(l *Lock) error {
	aside, err := l.Aside()
	if aside == nil || err != nil {
		return err
	}
	kept, err := readKept(l.fs, aside.Dir)
	if w.setKept(kept); w.disk.rules.Params.Validators != nil {
		w.set(copiedKey, nil) // the old one may have had votes
	}
	return err
}
