package main

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/node"
)

// chooseChain takes the chain from the data directory, which has its own genesis file since the
// first start. Another --genesis is an error, unless it is the database's, and the directory's file was edited.
// A marked trial is no obstacle either, because the start replaces it.
func (o *options) chooseChain() error {
	dir := o.node.DataDir
	own, err := node.ReadGenesis(vfs.Default, dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) { // the start reports what is wrong with the directory
		return nil
	}
	hash, want := genesisHash(own), genesisHash(o.node.Params)
	isNamed := o.genesisFile != "" || o.location.params != nil
	if isNamed && hasMarkedTrial(dir) {
		return nil
	}
	differs := o.genesisFile != "" && hash != want
	if differs && inspectDatabase(dir, o.node.Params) == nil {
		o.hasEditedGenesis = true
		return nil
	}
	switch {
	case err != nil:
		return err
	case differs && errors.Is(inspectDatabase(dir, own), store.ErrOtherChain):
		return fmt.Errorf("%w; %s is not the original either", editedGenesisError{dir}, o.genesisFile)
	case differs:
		return fmt.Errorf("%s has chain %s, genesis %s, but %s is chain %s, genesis %s: leave out the genesis file, or choose another directory with --data-dir",
			dir, own.ChainID, hash.Short(), o.genesisFile, o.node.Params.ChainID, want.Short())
	case hash != want: // not the built-in chain
		o.genesisFile = filepath.Join(dir, node.GenesisFile)
	}
	o.node.Params = own
	return nil
}

// inspectDatabase returns nil if a directory that no node uses has a database of this chain.
func inspectDatabase(dir string, params chain.Params) error {
	rules, err := chain.NewRules(params)
	if err != nil {
		return err
	}
	if stored, _ := store.Exists(dir, vfs.Default); !stored {
		return fs.ErrNotExist
	}
	lock, err := store.LockDir(dir, vfs.Default)
	if err != nil {
		return err
	}
	_, err = store.Inspect(lock, rules)
	return errors.Join(err, lock.Close())
}

// editedGenesisError means that the genesis file of a data directory is not that of its database.
type editedGenesisError struct{ dir string }

func (e editedGenesisError) Error() string {
	return filepath.Join(e.dir, node.GenesisFile) + " was edited or replaced, and is not the genesis file of the chain stored beside it: " +
		"a chain cannot change its genesis, so copy the file from another node, or pass the original with --genesis"
}

// openError is directoryError for an error of opening the data directory with these settings.
func (o *options) openError(err error) error {
	_, own := chainIn(o.node.DataDir)
	if errors.Is(err, store.ErrOtherChain) && own == genesisHash(o.node.Params) {
		return editedGenesisError{o.node.DataDir}
	}
	if errors.Is(err, store.ErrOtherChain) && hasMarkedTrial(o.node.DataDir) {
		return usagef("%s still has the built-in chain lan, which a time-out has chosen: start the node once with this genesis file, which replaces that chain", o.node.DataDir)
	}
	return directoryError(err)
}

// setEditedGenesisAside makes the node write the original genesis file again when it opens its directory.
func (o *options) setEditedGenesisAside(log *slog.Logger) error {
	if !o.hasEditedGenesis {
		return nil
	}
	path := filepath.Join(o.node.DataDir, node.GenesisFile)
	aside, err := safefile.MoveAside(path)
	if err != nil {
		return directoryError(fmt.Errorf("replace the edited %s: %w", path, err))
	}
	log.Warn("the genesis file of the data directory was edited, so the node restores the original", "path", path, "kept as", aside)
	return nil
}
