package trial

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node/members"
)

// ErrKept means that a trial must not be replaced. The error that wraps it gives the reason.
var ErrKept = errors.New("it is not replaced")

func kept(reason string) error { return fmt.Errorf("%w, because %s", ErrKept, reason) }

// A Replacement puts another chain in the place of the trial in a data directory.
type Replacement struct {
	FS    vfs.FS
	Dir   string
	Trial *chain.Rules // of the built-in chain, whose genesis file the directory has
	Next  chain.Hash   // the genesis hash of the other chain; zero if it is not known yet
}

// Check returns nil if the trial may be replaced, and an error that matches ErrKept if it may not. It returns a
// *store.LockedError if a node uses the directory.
func (r Replacement) Check() error {
	lock, err := store.LockDir(r.Dir, r.FS)
	if err != nil {
		return err
	}
	return errors.Join(r.CheckLocked(lock), lock.Close())
}

// CheckLocked is Check for a caller that holds the lock of the directory.
func (r Replacement) CheckLocked(lock *store.Lock) error {
	_, err := r.check(lock)
	return err
}

// check also returns the height of the trial.
func (r Replacement) check(lock *store.Lock) (height uint64, err error) {
	switch {
	case !IsMarked(r.FS, r.Dir):
		return 0, kept("it was chosen")
	case r.hasMemberList():
		return 0, kept("it has a member list")
	case datadir.HasAside(r.FS, r.Dir):
		return 0, kept("its repair is unfinished")
	case r.isDatabaseLinked():
		return 0, kept("its database is a link to another place")
	}
	if exists, err := store.Exists(r.Dir, r.FS); err != nil || !exists {
		return 0, err
	}
	height, hasTransaction, err := r.readStore(lock)
	switch {
	case errors.Is(err, store.ErrDamaged), errors.Is(err, store.ErrOtherChain):
		return 0, kept("its database cannot be checked for transactions")
	case err == nil && hasTransaction:
		return 0, kept("it has a transaction")
	}
	return height, err
}

func (r Replacement) readStore(lock *store.Lock) (height uint64, hasTransaction bool, err error) {
	s, err := store.Open(lock, r.Trial, store.Options{ReadOnly: true})
	if err != nil {
		return 0, false, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	pending, err := s.Pending()
	if err != nil || len(pending) > 0 {
		return 0, len(pending) > 0, err
	}
	return FindTransaction(s, 0)
}

// FindTransaction reports whether a block of the best chain above a height has a transaction, and returns the
// height of the tip. The transactions of a reverted block are pending again, so side branches need no search.
func FindTransaction(s *store.Store, above uint64) (tip uint64, found bool, err error) {
	state, err := s.Tip()
	if err != nil {
		return 0, false, err
	}
	tip = state.Tip.Height
	for height := tip; height > above; height-- {
		header, err := s.HeaderAt(height)
		if err != nil || header.TxCount > 0 {
			return tip, err == nil, err
		}
	}
	return tip, false, nil
}

// hasMemberList does not count the list of the next chain, which an operator has restored together with the keys.
func (r Replacement) hasMemberList() bool {
	list, err := r.readFile(datadir.MembersName)
	if errors.Is(err, fs.ErrNotExist) {
		_, err = r.FS.Stat(r.FS.PathJoin(r.Dir, datadir.GroupName)) // a member that has lost its list still has this
		return !errors.Is(err, fs.ErrNotExist)
	}
	if err == nil {
		_, err = members.ParseFile(list, r.Next)
	}
	return err != nil
}

func (r Replacement) readFile(name string) ([]byte, error) {
	f, err := datadir.OpenRegular(r.FS, r.FS.PathJoin(r.Dir, name))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return input.ReadAll(f, members.MaxBytes)
}

// isDatabaseLinked reports whether the operator has put the database on another disk, which the next chain would miss.
func (r Replacement) isDatabaseLinked() bool {
	if vfs.Root(r.FS) != vfs.Default {
		return false
	}
	_, err := os.Readlink(r.FS.PathJoin(r.Dir, datadir.DatabaseName))
	return err == nil
}
