package main

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

// openEarlyAPI opens the API's address for found and join, which have work to do before their node starts. That
// node takes the address over. The caller must call the result.
func (c *cli) openEarlyAPI(ctx context.Context) (closeAPI func()) {
	// The start of the node reports an error. Until then, the command may find a better reason, such as a node
	// that runs already.
	address, _ := c.options.listenForProbes(ctx, slog.New(slog.DiscardHandler))
	if address == nil {
		return func() {}
	}
	c.settings.earlyAPI = address
	c.options.earlyAPI = address
	return address.Close
}

// reportActivity says at /readyz what found or join is doing.
func (o *options) reportActivity(activity string) {
	if o.earlyAPI != nil {
		o.earlyAPI.Report(activity)
	}
}

// beginInDirectory reports the first activity for which the data directory is known. address may be nil. Scripts read
// api.token as soon as a probe is answered, so a new directory gets that file first.
func (o *options) beginInDirectory(address *apiAddress, activity string) {
	if address == nil {
		return
	}
	if !o.ephemeral {
		_ = writeFirstToken(o.node.DataDir) // The node tries again, and explains a failure.
	}
	address.Report(activity)
}

// writeFirstToken writes api.token to a directory that has neither a store nor a member list. In any other
// directory, the lack of that file tells the node that it was restored from a backup.
func writeFirstToken(dir string) error {
	for _, name := range []string{"api.token", "chain", "members.json"} {
		if _, err := os.Lstat(filepath.Join(dir, name)); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	lock, err := store.LockDir(dir, datadir.KeepOwner(vfs.Default)) // It creates the directory.
	if err != nil {
		return err
	}
	err = newfile.Replace(lock.FS(), filepath.Join(dir, "api.token"), []byte(token.Generate()+"\n"))
	return errors.Join(err, lock.Close())
}
