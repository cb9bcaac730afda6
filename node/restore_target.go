package node

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/group/trial"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

// restoreTarget is the locked data directory of a running restore.
type restoreTarget struct {
	fs      vfs.FS
	dir     string
	aside   string   // where the files of the built-in chain have gone, or ""
	missing []string // those that the directory lacked before the restore, among the node key and the files of a chain
}

// openRestoreTarget makes room for a chain, or returns why the directory must not get it. Call undo after any error.
func openRestoreTarget(lock *store.Lock, dir string, rules *chain.Rules) (*restoreTarget, error) {
	t := &restoreTarget{fs: lock.FS(), dir: dir}
	replacement := trial.Replacement{FS: t.fs, Dir: dir, Next: rules.Genesis().Hash}
	own, errGenesis := ReadGenesis(t.fs, dir) // A restore replaces a damaged file.
	isOther := errGenesis == nil && !bytes.Equal(own.Canonical(), rules.Params.Canonical())
	isBuiltIn := errGenesis == nil && bytes.Equal(own.Canonical(), LANParams().Canonical())
	isReplaceable := isBuiltIn && replacement.CheckLocked() == nil
	hasChain, err := t.hasChain()
	switch {
	case err != nil:
	case isOther && !isBuiltIn:
		err = fmt.Errorf("its %s is that of another chain, named %s, and the backup has chain %s: choose another backup or another directory",
			GenesisFile, own.ChainID, rules.Params.ChainID)
	case hasChain && !isReplaceable:
		err = errors.New("it already has a chain: choose another directory, or move this one away")
	case isOther || isReplaceable:
		t.aside, err = replacement.MoveAside(lock)
	}
	if err != nil {
		return t, err
	}
	t.missing = datadir.Names(func(e datadir.Entry) bool {
		_, err := t.fs.Stat(t.fs.PathJoin(dir, e.Name))
		isCleared := e.Name == datadir.DatabaseName // by the store
		isUndone := e.Scope != datadir.OfNode || e.Name == keyFile
		return isUndone && !isCleared && errors.Is(err, os.ErrNotExist)
	})
	return t, nil
}

func (t *restoreTarget) hasChain() (bool, error) {
	exists, err := store.Exists(t.dir, t.fs)
	return exists && !datadir.HasEmptyDatabase(t.fs, t.dir), err
}

// undo removes the files that a failed restore has added, and brings the built-in chain back. Otherwise the
// directory would keep the backup's genesis file, and refuse the backup of another chain. It would also keep a
// snapshot's node key in place of the next one's. A chain that is in place stays.
func (t *restoreTarget) undo() error {
	if hasChain, err := t.hasChain(); err != nil || hasChain && t.missing != nil {
		return nil
	}
	var err error
	for _, name := range slices.Backward(t.missing) { // so that a crash leaves no genesis file that has lost its member list
		err = errors.Join(err, t.fs.RemoveAll(t.fs.PathJoin(t.dir, name)))
	}
	if err != nil || t.aside == "" {
		return err
	}
	return trial.PutBack(t.fs, t.aside, t.dir)
}
