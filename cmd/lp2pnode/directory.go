package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/token"
	"github.com/lp2pnode/lp2pnode/node"
)

// chainInfo says which chain a command works on.
type chainInfo struct {
	ChainID  string `json:"chain_id"`
	Height   uint64 `json:"height"`
	Location string `json:"location"` // the data directory, or the URL of a node on another machine

	local      bool            // a running node on this machine keeps it
	directory  *node.Directory // nil if a running node keeps it
	recoveries []chain.Hash    // on which the chain depends
}

// String names the chain and its location: "chain our-lab in /home/ann/our-lab".
func (i chainInfo) String() string { return printable("chain " + i.ChainID + " in " + i.Location) }

// chainAction is the action of a command that reads a chain.
type chainAction func(ctx context.Context, api *client.Client, info chainInfo, args []string) error

// withChain makes a command work on the chain of the data directory that the user has named, or else
// on that of the running node, or else on that of the default directory. run always gets an API. If no
// node uses the directory, this process serves it. The command fails if the node has only a part of the chain.
func (c *cli) withChain(cmd *cobra.Command, access node.Access, run chainAction) *cobra.Command {
	return c.withChainAccess(cmd, func() node.Access { return access }, run)
}

// withChainAccess is withChain for a command whose flags decide how it opens a data directory.
func (c *cli) withChainAccess(cmd *cobra.Command, access func() node.Access, run chainAction) *cobra.Command {
	c.settings.addFlags(withPurpose(withOneAddress(c.withAPI(onlyReads(cmd))), toRead).Flags(), "genesis")
	cmd.Flags().Lookup("data-dir").Usage = "Use this data directory. By default, the command asks the running node."
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o, errOptions := c.settings.chainOptions()
		if errOptions != nil && (o == nil || o.node.DataDir != "") { // asking a node needs no home directory
			return errOptions
		}
		ctx := cmd.Context()
		mayHaveNode := !o.given("data-dir") && o.values["api"].text != "off" && !o.location.hasNoNode()
		if o.isFlag("api") || mayHaveNode {
			api, err := o.clientOfOneNode(ctx)
			if err != nil {
				return err
			}
			if _, err := api.Status(ctx); o.isFlag("api") || !client.Refused(err) {
				return o.askNode(ctx, api, run, args)
			}
		}
		if errOptions != nil {
			return errOptions
		}
		if err := o.location.useDirectory(c.err); err != nil {
			return err
		}
		d, err := c.openDirectory(o, access())
		if locked, ok := errors.AsType[*store.LockedError](err); ok && locked.Holder.API != "" {
			api, err := o.clientOfDirectory(ctx, locked.Holder.API)
			if err != nil {
				return err
			}
			return o.askNode(ctx, api, run, args)
		} else if ok {
			return fmt.Errorf("%w, or run its node with an API, through which this command would ask it", stopFirst(err))
		} else if err != nil {
			return o.openError(stopFirst(err))
		}
		return errors.Join(serveDirectory(ctx, d, run, args), d.Close())
	}
	return cmd
}

// openDirectory opens the data directory with the limits that its node would give the store.
func (c *cli) openDirectory(o *options, access node.Access) (*node.Directory, error) {
	return node.OpenDirectory(c.settings.applyDirectorySettings(c.err, o.node, storeSettings...), access)
}

// askNode calls run with a running node, which must match the flags --genesis and --data-dir.
func (o *options) askNode(ctx context.Context, api *client.Client, run chainAction, args []string) error {
	status, err := authorize(ctx, api)
	if err != nil {
		return err
	}
	if want := genesisHash(o.node.Params); o.isFlag("genesis") && want != status.Genesis {
		return fmt.Errorf("the node at %s keeps chain %s, genesis %s, but %s is chain %s, genesis %s: leave out --genesis, or name another node with --api",
			api.Redacted(), status.ChainID, status.Genesis.Short(), o.genesisFile, o.node.Params.ChainID, want.Short())
	}
	if o.isFlag("data-dir") {
		// A node in a container has another path for its directory, so the time of its start identifies it.
		if holder, err := store.ReadHolder(vfs.Default, o.node.DataDir); err != nil || !holder.Started.Equal(status.Started) {
			return fmt.Errorf("the node at %s keeps chain %s, but not in %s: pass either --api or --data-dir", api.Redacted(), status.ChainID, o.node.DataDir)
		}
	}
	if err := status.CheckComplete(); err != nil {
		return err
	}
	at, err := url.Parse(api.Redacted())
	secret, _ := token.Local(o.node.DataDir, api.URL())
	local := err == nil && isLocalHost(at.Hostname()) || secret != ""
	info := chainInfo{ChainID: status.ChainID, Height: status.Height, Location: cmp.Or(status.DataDir, api.Redacted()), local: local, recoveries: status.Recoveries}
	return run(ctx, api, info, args)
}

// serveDirectory calls run with the API of a data directory that no node uses.
func serveDirectory(ctx context.Context, d *node.Directory, run chainAction, args []string) error {
	if err := d.Incomplete(); err != nil {
		return err
	}
	info := chainInfo{ChainID: d.Rules().Params.ChainID, Height: d.Ledger().Tip().Tip.Height, Location: d.Path(), directory: d, recoveries: recoveries.Adopted(d.Rules())}
	return api.ServeDirectory(ctx, d, func(api *client.Client) error { return run(ctx, api, info, args) })
}

// editDirectory opens the data directory for writing, calls edit, and closes it. No node may use it.
func (c *cli) editDirectory(access node.Access, edit func(*node.Directory) error) error {
	if err := c.settings.location.checkChange(); err != nil {
		return err
	}
	o, err := c.settings.chainOptions()
	if err != nil {
		return err
	}
	if err := c.settings.location.useDirectory(c.err); err != nil {
		return err
	}
	isNew := !hasChain(o.node.DataDir)
	d, err := c.openDirectory(o, access)
	if err != nil {
		return o.openError(stopFirst(err))
	}
	if isNew && c.json {
		sayCreated(c.err, d.Path(), o.node.Params.ChainID)
	} else if isNew { // not on standard error, where a failure stays one line
		sayCreated(c.out, d.Path(), o.node.Params.ChainID)
	}
	return errors.Join(edit(d), d.Close())
}

// editRepairedDirectory is editDirectory for a command that decides by the last blocks of the chain. It
// fails if the node has not finished fetching its chain again after damage.
func (c *cli) editRepairedDirectory(access node.Access, edit func(*node.Directory) error) error {
	return c.editDirectory(access, func(d *node.Directory) error {
		if datadir.HasAside(vfs.Default, d.Path()) {
			return d.Incomplete()
		}
		return edit(d)
	})
}

// stopFirst replaces the error for a directory in use.
func stopFirst(err error) error {
	locked, ok := errors.AsType[*store.LockedError](err)
	switch {
	case !ok:
		return err
	case locked.Holder.PID == 0: // only a node leaves its process ID
		return fmt.Errorf("data directory %s is in use by another process: stop it first", locked.Dir)
	}
	return fmt.Errorf("data directory %s is in use by process %d: stop it first", locked.Dir, locked.Holder.PID)
}

// checkUnlocked returns an error if another node uses the data directory. It writes nothing
// there.
func (o *options) checkUnlocked() error {
	if o.ephemeral {
		return nil
	}
	return checkUnlocked(o.node.DataDir)
}

// checkUnlocked returns an error if a node uses the directory.
func checkUnlocked(dir string) error {
	if _, err := os.Stat(filepath.Join(dir, "node.json")); err != nil {
		return nil // the start reports what is wrong with the directory
	}
	lock, err := store.LockDir(dir, vfs.Default)
	if errors.As(err, new(*store.LockedError)) {
		return directoryError(err)
	}
	if err != nil {
		return nil
	}
	return lock.Close()
}

// directoryError adds to an error of the data directory what to do about it.
func directoryError(err error) error {
	const writeProtected = syscall.Errno(19) // EROFS of Windows
	switch {
	case errors.As(err, new(*store.LockedError)):
		return fmt.Errorf("%w with --data-dir; --ephemeral starts a temporary node beside it", err)
	case errors.Is(err, store.ErrOtherChain):
		return fmt.Errorf("%w; name them with --data-dir or --genesis", err)
	case vfs.IsNoSpaceError(err):
		return fmt.Errorf("%w: free some space on that disk, or choose another directory with --data-dir", err)
	case runtime.GOOS == "windows" && errors.Is(err, writeProtected),
		errors.As(err, new(*fs.PathError)) && errors.Is(err, syscall.EROFS):
		return fmt.Errorf("%w: copy the directory to a writable disk and name the copy with --data-dir, or choose another directory if it has no chain yet", err)
	case runtime.GOOS == "windows" && errors.Is(err, fs.ErrPermission) && !safefile.InUse(err),
		errors.As(err, new(*fs.PathError)) && (errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR)):
		return fmt.Errorf("%w: check that this user may write there, or choose another directory with --data-dir", err)
	}
	return err
}
