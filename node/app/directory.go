package app

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// The names in an application's directory, beside its lock.
const (
	identityFile = "app.json"
	databaseDir  = "state"
)

// identity says whose state a directory has.
type identity struct {
	Format  int        `json:"format"`
	Genesis chain.Hash `json:"genesis"`
	Name    string     `json:"name"`
}

// lockDirectory makes and locks the directory of an application. It writes nothing to one that has
// other content.
func lockDirectory(files vfs.FS, dir string, want identity) (*store.Lock, error) {
	if _, err := checkDirectory(files, dir, want); err != nil {
		return nil, err
	}
	lock, err := store.LockDir(dir, files)
	if err != nil {
		return nil, err
	}
	isNew, err := checkDirectory(files, dir, want) // another process may have been faster
	if isNew {
		raw, _ := json.Marshal(want) // never fails
		err = datadir.Replace(lock.FS(), files.PathJoin(dir, identityFile), append(raw, '\n'))
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// checkDirectory returns an error unless a directory is new or has the wanted identity.
func checkDirectory(files vfs.FS, dir string, want identity) (isNew bool, err error) {
	names, err := files.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, fmt.Errorf("read directory %s: %w", dir, err)
	}
	if !slices.Contains(names, identityFile) {
		for _, name := range names {
			if name != "LOCK" && name != identityFile+".partial" && name != "lost+found" {
				return false, fmt.Errorf("directory %s has other files, such as %q: choose a new or empty one", dir, name)
			}
		}
		return true, nil
	}
	path := files.PathJoin(dir, identityFile)
	switch got, err := readIdentity(files, path); {
	case err != nil:
		return false, fmt.Errorf("read %s: %w (choose a new directory, and the application builds its state again)", path, err)
	case got.Format != want.Format:
		return false, fmt.Errorf("directory %s has format %d, and this release reads format %d: use the release that wrote it, or a new directory", dir, got.Format, want.Format)
	case got.Name != want.Name:
		return false, fmt.Errorf("directory %s belongs to application %.80q: choose another", dir, got.Name)
	case got.Genesis != want.Genesis:
		return false, fmt.Errorf("directory %s belongs to the chain with genesis %s, but the node has %s: choose another directory or node", dir, got.Genesis, want.Genesis)
	}
	return false, nil
}

func readIdentity(files vfs.FS, path string) (id identity, err error) {
	f, err := datadir.OpenRegular(files, path)
	if err != nil {
		return id, err
	}
	defer f.Close()
	raw, err := input.ReadAll(f, 4096)
	if err == nil {
		err = json.Unmarshal(raw, &id)
	}
	return id, err
}
