package trial

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// asideName is the directory, within the data directory, to which a trial moves. Later ones get a number.
const asideName = "trial.old"

// filesOfTheChain are the files that would be wrong for another chain, in the order in which they move. All others
// stay, above all the keys, the tokens and the record of votes.
//
// The order makes a crash at any point harmless. Until the database has moved, the directory is the marked trial
// without some notes that it can do without. Then it is a marked trial that has not started yet. Without the genesis
// file, it is a new directory with keys. The next start handles each of these like any other.
var filesOfTheChain = []string{
	"peers.json", "bans.json", "invitations.json", "max-hashrate.txt", "catch-up.json", "last-snapshot",
	datadir.DatabaseName,
	"genesis.json",
}

// SetAside leaves a data directory with its keys, but without a chain. It returns the data directory that now has the
// trial's blocks, or "" if there were none. It returns the errors of Check without having changed anything.
func (r Replacement) SetAside() (aside string, err error) {
	lock, err := store.LockDir(r.Dir, r.FS)
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	height, err := r.check(lock)
	if err != nil {
		return "", err
	}
	disk := lock.FS()
	aside = freeName(disk, disk.PathJoin(r.Dir, asideName))
	if err := moveChain(disk, r.Dir, aside); err != nil {
		return "", fmt.Errorf("move the built-in chain to %s: %w", aside, err)
	}
	if height == 0 {
		_ = disk.RemoveAll(aside) // What remains of it is in nobody's way.
		aside = ""
	}
	return aside, Unmark(disk, r.Dir)
}

func freeName(disk vfs.FS, path string) string {
	free := path
	for n := 2; ; n++ {
		if _, err := disk.Stat(free); err != nil {
			return free
		}
		free = fmt.Sprintf("%s-%d", path, n)
	}
}

func moveChain(disk vfs.FS, from, to string) error {
	if err := datadir.MakeDir(disk, to); err != nil {
		return err
	}
	for _, name := range filesOfTheChain {
		if _, err := disk.Stat(disk.PathJoin(from, name)); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err := disk.Rename(disk.PathJoin(from, name), disk.PathJoin(to, name)); err != nil {
			return err
		}
		// The new name is synced first, so that a power cut cannot leave the file with neither.
		if err := errors.Join(datadir.SyncDir(disk, to), datadir.SyncDir(disk, from)); err != nil {
			return err
		}
	}
	return nil
}
