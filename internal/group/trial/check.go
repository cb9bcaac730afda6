package trial

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// ErrKept means that a trial must not be replaced. The error that wraps it gives the reason.
var ErrKept = errors.New("it is not replaced")

func kept(reason string) error { return fmt.Errorf("%w, because %s", ErrKept, reason) }

// A Replacement puts another chain in the place of the trial in a data directory.
type Replacement struct {
	FS   vfs.FS
	Dir  string
	Next chain.Hash // the genesis hash of the other chain; zero if it is not known yet
}

// Check returns nil if the trial may be replaced, and an error that matches ErrKept if it may not. It returns a
// *store.LockedError if a node uses the directory.
func (r Replacement) Check() error {
	lock, err := store.LockDir(r.Dir, r.FS)
	if err != nil {
		return err
	}
	return errors.Join(r.CheckLocked(), lock.Close())
}

// CheckLocked is Check for a caller that holds the lock of the directory.
func (r Replacement) CheckLocked() error {
	switch {
	case !IsMarked(r.FS, r.Dir):
		return kept("it was chosen or used")
	case r.hasMemberList():
		return kept("it has a member list")
	case datadir.HasAside(r.FS, r.Dir):
		return kept("its repair is unfinished")
	case r.isDatabaseLinked():
		return kept("its database is a link to another place")
	}
	return nil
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
