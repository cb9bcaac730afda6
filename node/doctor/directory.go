package doctor

import (
	"context"
	"errors"
	"io/fs"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/group/trial"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node"
)

const (
	examineTime = 5 * time.Second // for the checksums of the store; a running node reads all of them

	ownerFix = "give the directory to the user who runs the node (chown -R USER DIRECTORY), or choose another with --data-dir"
	diskFix  = "choose a directory on a local disk with --data-dir"
)

// checkDirectory checks that a node can start on the data directory, unless one is running.
func (c *checker) checkDirectory(ctx context.Context) (results []Result) {
	dir := c.cfg.Node.DataDir
	if c.running {
		return nil
	}
	if dir != "" {
		if err := datadir.CheckLinks(c.fs, dir); err != nil {
			return []Result{problem("", "%s", err)} // which says what to do
		}
		if results = c.checkWritable(c.existing()); results != nil {
			return results
		}
	}
	if c.hasChain() {
		results = c.checkStore(ctx)
	}
	storeFails, usable := results != nil, results == nil
	for _, found := range node.DryRun(c.cfg.Node) {
		switch {
		case found.Code == problems.Removed: // The checks of the peers report it.
			c.storedRemoval = &found
		case found.Name == "pin":
			results = append(results, ok("%s", found.Detail))
		case found.Name == "reorg":
			results = append(results, Result{OK: true, Note: true, Found: found.Detail, Fix: found.Fix, Code: found.Code})
		case found.OK:
			results = append(results, note("the start will warn: %s", strings.Join(strings.Fields(found.Detail), " ")))
		case found.Name != "store" || !storeFails:
			results, usable = append(results, problem(found.Fix, "%s", found.Detail)), false
		}
	}
	switch {
	case !usable || dir == "":
		return results
	case !c.hasChain():
		return append(results, ok("%s has no chain yet; the first start creates it, so if it should have one, mount its disk first", dir))
	}
	return append(results, ok("%s can be used", dir))
}

// checkWritable tries to write, sync and lock a file in a directory. It returns only problems.
func (c *checker) checkWritable(dir string) []Result {
	probe := c.fs.PathJoin(dir, "doctor.tmp")
	f, err := c.fs.Create(probe, vfs.WriteCategoryUnspecified)
	if err != nil {
		return []Result{problem(ownerFix, "%s cannot be written: %s", dir, err)}
	}
	err = f.Close()
	lock, noLock := c.fs.Lock(probe)
	if noLock == nil {
		err = errors.Join(err, lock.Close())
	}
	err = errors.Join(err, safefile.Retry(func() error { return c.fs.Remove(probe) }))
	switch noSync := datadir.SyncDir(c.fs, dir); {
	case err != nil:
		return []Result{problem(ownerFix, "%s cannot be written: %s", dir, err)}
	case safefile.IsUnsupported(noLock):
		return []Result{problem(diskFix, "the file system of %s has no locks: %s", dir, noLock)}
	case safefile.IsUnsupported(noSync):
		return []Result{problem(diskFix, "the file system of %s cannot sync a directory", dir)}
	}
	return nil
}

// checkStore reads the store of a stopped node. It returns only problems.
func (c *checker) checkStore(ctx context.Context) []Result {
	dir := c.cfg.Node.DataDir
	database := c.fs.PathJoin(dir, "chain")
	lock, err := store.LockDir(dir, c.fs)
	if err == nil {
		var exists bool
		if exists, err = store.Inspect(lock, c.rules); exists && err == nil {
			ctx, cancel := context.WithTimeout(ctx, examineTime)
			defer cancel()
			err = store.Examine(ctx, lock)
		}
		err = errors.Join(err, lock.Close())
	}
	switch {
	case err == nil:
		return c.checkWritable(database)
	case safefile.InUse(err), errors.Is(err, store.ErrDamaged):
		return []Result{problem("", "%s", err)} // which says what to do
	case lock == nil, errors.Is(err, fs.ErrPermission):
		return []Result{problem(ownerFix, "%s", err)}
	case errors.Is(err, store.ErrOtherChain) && c.hasOwnGenesis():
		return []Result{problem("restore the file from another machine of this chain, or start the node with the original as --genesis",
			"%s was edited or replaced, and is not that of the chain beside it", c.fs.PathJoin(dir, node.GenesisFile))}
	case errors.Is(err, store.ErrOtherChain) && c.lacksGenesis():
		return []Result{problem("copy it from another machine of this chain, or pass that chain's file with --genesis", "%s is missing: %s", c.fs.PathJoin(dir, node.GenesisFile), err)}
	case errors.Is(err, store.ErrOtherChain) && trial.IsMarked(c.fs, dir):
		return []Result{problem("start the node with this genesis file, which replaces that chain", "%s still has the built-in chain lan, which a time-out has chosen", dir)}
	case errors.Is(err, store.ErrOtherChain):
		return []Result{problem("choose another directory with --data-dir, or pass that chain's file with --genesis", "%s", err)}
	case errors.Is(err, store.ErrOtherFormat):
		return []Result{problem("install the version that wrote it", "%s", err)}
	}
	return []Result{problem("check the disk; if the cause stays, move "+database+" away, and restore a backup or let the node fetch the chain from its peers", "%s", err)}
}

// hasOwnGenesis reports whether the chain of the configuration is that of the directory's genesis file.
func (c *checker) hasOwnGenesis() bool {
	params, err := node.ReadGenesis(c.fs, c.cfg.Node.DataDir)
	if err != nil {
		return false
	}
	rules, err := chain.NewRules(params)
	return err == nil && rules.Genesis().Hash == c.rules.Genesis().Hash
}

// hasChain is false for a directory of another program too, in which nothing must be locked or deleted.
func (c *checker) hasChain() bool {
	dir := c.cfg.Node.DataDir
	return dir != "" && c.exists(c.fs.PathJoin(dir, "chain")) && (c.exists(c.fs.PathJoin(dir, node.GenesisFile)) || !store.IsForeign(dir, c.fs))
}

func (c *checker) exists(path string) bool {
	_, err := c.fs.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// existing returns the data directory, or the nearest one above it that exists.
func (c *checker) existing() string {
	dir := c.cfg.Node.DataDir
	for !c.exists(dir) && c.fs.PathDir(dir) != dir {
		dir = c.fs.PathDir(dir)
	}
	return dir
}

func (c *checker) lacksGenesis() bool {
	_, err := node.ReadGenesis(c.fs, c.cfg.Node.DataDir)
	return errors.Is(err, fs.ErrNotExist)
}
