package store

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// The suffixes of a database that does not open: while the node fetches the chain again, and after that.
const (
	asideSuffix   = datadir.AsideSuffix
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
func (l *Lock) SetAside(rules *chain.Rules) error {
	path := l.database()
	if err := checkMovable(l.fs, path); err != nil {
		return err
	}
	kept, err := l.keptOfDamaged()
	if err != nil && rules.Params.Validators != nil {
		if names, err := l.fs.List(path); err == nil && len(names) == 0 {
			return fmt.Errorf("%s is empty, so mount its disk if it has one. If the chain is lost, ask the other operators about recoveries and conflicts, remove the directory, and adopt their recoveries", path)
		}
		return errors.New("it cannot tell whether it has seen a recovery or a conflict of the validators: ask the other operators, move the chain away yourself, and adopt their recoveries")
	}
	if hasKey(kept, conflictKey) {
		return errors.New("it has seen conflicting decisions of the validators: agree on a recovery with the other operators first")
	}
	to := path + asideSuffix
	first := path                            // the one from which the next store inherits
	if _, err := l.fs.Stat(to); err == nil { // this is the new store, which knows less than the first
		first, to = to, damagedPath(path)
	}
	if err := datadir.Replace(l.fs, l.fs.PathJoin(first, keptName), encodeKeptRows(kept)); err != nil {
		return err
	}
	return errors.Join(l.fs.Rename(path, to), datadir.SyncDir(l.fs, l.dir))
}

func damagedPath(path string) string { return path + damagedSuffix + rand.Text()[:8] }

// keptOfDamaged returns the recoveries and the conflict of a store that does not open.
func (l *Lock) keptOfDamaged() ([]row, error) {
	rows, whole, err := readKept(l.fs, l.database())
	if whole || err != nil {
		return rows, err
	}
	db, err := openDatabase(l.fs, l.database(), Options{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	rows, err = db.kept()
	return rows, cmp.Or(err, db.close())
}

// checkMovable returns an error if the database's directory is a link or a mount point. A repair
// renames it, and would write the new one to another disk.
func checkMovable(files vfs.FS, path string) error {
	refusal := fmt.Errorf("%s is a link or a mount point, so it cannot be replaced: link or mount the whole data directory instead", path)
	if info, err := os.Lstat(path); vfs.Root(files) == vfs.Default && err == nil && info.Mode()&fs.ModeSymlink != 0 {
		return refusal
	}
	outside, inside := path+repairSuffix+".tmp-probe", files.PathJoin(path, "probe")
	if err := datadir.Replace(files, outside, nil); err != nil {
		return err
	}
	err := files.Rename(outside, inside)
	_, _ = files.Remove(outside), files.Remove(inside) // one of them exists
	if errors.Is(err, syscall.EXDEV) {
		return refusal
	}
	return err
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

// forgetAsideBlocks lets a repair end without the blocks of the chain that was set aside, if a recovery
// is new to that chain. The recovery may give them up.
func (d *database) forgetAsideBlocks(r chain.Recovery) error {
	aside := d.path + asideSuffix
	if kept, whole, _ := readKept(d.fs, aside); !whole || hasKey(kept, recoveryKey(r.Block)) { // SetAside has written them
		return nil
	}
	return errors.Join(datadir.Replace(d.fs, d.fs.PathJoin(aside, finalName), nil), datadir.Replace(d.fs, d.fs.PathJoin(aside, lastTipName), nil))
}

// ForgetAsideTip lets a repair end without the tip of the chain that was set aside, if there is one. A new pin may rule that tip out.
func (l *Lock) ForgetAsideTip() error {
	aside, err := l.Aside()
	if aside == nil || err != nil {
		return err
	}
	return datadir.Replace(l.fs, l.fs.PathJoin(aside.Dir, lastTipName), nil)
}

// EndAside notes that the new store has caught up. It deletes nothing, and returns where the damaged
// chain is now.
func (l *Lock) EndAside() (dir string, err error) {
	dir = damagedPath(l.database())
	return dir, errors.Join(l.fs.Rename(l.database()+asideSuffix, dir), datadir.SyncDir(l.fs, l.dir))
}

// inherit adds to a new database what it takes over from a chain that was set aside.
func (w *writer) inherit(l *Lock) error {
	aside, err := l.Aside()
	if aside == nil || err != nil {
		return err
	}
	kept, _, err := readKept(l.fs, aside.Dir)
	if w.setKept(kept); w.disk.rules.Params.Validators != nil {
		w.set(copiedKey, nil) // the old one may have had votes
	}
	return err
}
