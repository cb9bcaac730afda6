package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
)

// chainInfo says which chain a command works on.
type chainInfo struct {
	ChainID  string `json:"chain_id"`
	Height   uint64 `json:"height"`
	Location string `json:"location"` // the data directory, or the URL of a node on another machine
}

// String names the chain and its location: "chain our-lab in /home/ann/our-lab".
func (i chainInfo) String() string { return printable("chain " + i.ChainID + " in " + i.Location) }

// chainAction is the action of a command that reads a chain.
type chainAction func(ctx context.Context, api *client.Client, info chainInfo, args []string) error

// withChain makes a command work on the chain of the data directory that the user has named, or else
// on that of the running node, or else on that of the default directory. run always gets an API. If no
// node uses the directory, this process serves it.
func (c *cli) withChain(cmd *cobra.Command, access node.Access, run chainAction) *cobra.Command {
	c.settings.addFlags(c.withAPI(cmd).Flags(), "genesis")
	cmd.Flags().Lookup("data-dir").Usage = "Data directory to use. Without one, the command asks the running node."
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o, err := c.settings.chainOptions()
		if err != nil {
			return err
		}
		ctx := cmd.Context()
		if o.isFlag("api") || !o.given("data-dir") && o.values["api"].text != "off" {
			api, err := o.client()
			if err != nil {
				return err
			}
			if _, err := api.Status(ctx); o.isFlag("api") || !client.Refused(err) {
				return o.askNode(ctx, api, run, args)
			}
		}
		d, err := node.OpenDirectory(o.node, access)
		if locked, ok := errors.AsType[*store.LockedError](err); ok && locked.Holder.API != "" {
			return o.askNode(ctx, o.clientAt(locked.Holder.API), run, args)
		} else if err != nil {
			return directoryError(stopFirst(err))
		}
		return errors.Join(serveDirectory(ctx, d, run, args), d.Close())
	}
	return cmd
}

// askNode calls run with a running node, which must match the flags --genesis and --data-dir.
func (o *options) askNode(ctx context.Context, api *client.Client, run chainAction, args []string) error {
	status, err := authorize(ctx, api)
	if err != nil {
		return err
	}
	if want := genesisHash(o.node.Params); o.isFlag("genesis") && want != status.Genesis {
		return fmt.Errorf("the node at %s keeps chain %s, genesis %s, but %s is chain %s, genesis %s: leave out --genesis, or name another node with --api",
			api.URL(), status.ChainID, status.Genesis.Short(), o.genesisFile, o.node.Params.ChainID, want.Short())
	}
	if o.isFlag("data-dir") {
		// A node in a container has another path for its directory, so the time of its start identifies it.
		if holder, err := store.ReadHolder(vfs.Default, o.node.DataDir); err != nil || !holder.Started.Equal(status.Started) {
			return fmt.Errorf("the node at %s keeps chain %s, but not in %s: pass either --api or --data-dir", api.URL(), status.ChainID, o.node.DataDir)
		}
	}
	return run(ctx, api, chainInfo{status.ChainID, status.Height, cmp.Or(status.DataDir, api.URL())}, args)
}

// serveDirectory calls run with the API of a data directory that no node uses.
func serveDirectory(ctx context.Context, d *node.Directory, run chainAction, args []string) error {
	info := chainInfo{d.Rules().Params.ChainID, d.Ledger().Tip().Tip.Height, d.Path()}
	return api.ServeDirectory(ctx, d, func(api *client.Client) error { return run(ctx, api, info, args) })
}

// editDirectory opens the data directory for writing, calls edit, and closes it. No node may use it.
func (c *cli) editDirectory(access node.Access, edit func(*node.Directory) error) error {
	o, err := c.settings.chainOptions()
	if err != nil {
		return err
	}
	d, err := node.OpenDirectory(o.node, access)
	if err != nil {
		return directoryError(stopFirst(err))
	}
	return errors.Join(edit(d), d.Close())
}

// stopFirst replaces the error for a directory in use.
func stopFirst(err error) error {
	if locked, ok := errors.AsType[*store.LockedError](err); ok {
		return fmt.Errorf("data directory %s is in use by process %d: stop it first", locked.Dir, locked.Holder.PID)
	}
	return err
}

// checkUnlocked returns an error if another node uses the data directory. It writes nothing
// there.
func (o *options) checkUnlocked() error {
	if _, err := os.Stat(filepath.Join(o.node.DataDir, "node.json")); err != nil || o.ephemeral {
		return nil // the start reports what is wrong with the directory
	}
	lock, err := store.LockDir(o.node.DataDir, vfs.Default)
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
	switch {
	case errors.As(err, new(*store.LockedError)):
		return fmt.Errorf("%w with --data-dir; --ephemeral starts a temporary node beside it", err)
	case errors.Is(err, store.ErrOtherChain):
		return fmt.Errorf("%w; name them with --data-dir or --genesis", err)
	case vfs.IsNoSpaceError(err):
		return fmt.Errorf("%w: free some space on that disk, or choose another directory with --data-dir", err)
	case errors.As(err, new(*fs.PathError)) &&
		(errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || errors.Is(err, syscall.ENOTDIR)):
		return fmt.Errorf("%w: check that this user may write there, or choose another directory with --data-dir", err)
	}
	return err
}

func newBackup(c *cli) *cobra.Command {
	return c.withChain(&cobra.Command{
		Use:   "backup DIR",
		Short: "Copy the chain to a new directory, and verify the copy.",
		Long: `Copy the chain, with side branches and waiting transactions, to DIR, and verify the copy.
The running node makes the copy and continues meanwhile, so DIR is a path on its machine.
Without a running node, the command copies the chain of the data directory.

The backup does not have the node's key, because only one node with this key can be
in the network. Keep a copy of node.key elsewhere: it owns what the node mined.`,
		Example: "  lp2pnode backup ~/backup-1",
	}, node.ReadWrite, func(ctx context.Context, api *client.Client, info chainInfo, args []string) error {
		dir, err := filepath.Abs(args[0])
		if err != nil {
			return err
		}
		bar := c.progress("verify the copy")
		b, err := api.Backup(ctx, dir, bar.show)
		bar.end()
		return show(c, func(out *printer, b *client.Backup) {
			out.printf("%s has chain %s up to block %d, %s: copied from %s and verified\n", dir, info.ChainID, b.Height, b.Tip, info.Location)
		})(b, err)
	})
}

func newRestore(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore BACKUP",
		Short: "Create a data directory from a backup.",
		Long: `Copy the chain of a backup to a data directory that has none, and verify the copy. A node.key
in the directory stays. Without one, the node gets a new identity. To move a node to another
machine, copy its node.key too, and never start the old node again.

A restored validator does not know how it voted since the backup, so it first waits until the
others have made a new block final. If it has not voted since, --not-voted lets it vote at once.`,
		Example: "  lp2pnode restore ~/backup-1 --data-dir ~/our-lab-2",
	}
	notVoted := cmd.Flags().Bool("not-voted", false, "Confirm that this validator has not voted since the backup.")
	return c.withDataDir(cmd, func(ctx context.Context, args []string) error {
		if _, err := c.settings.chainOptions(); err != nil && *notVoted { // after the copy, it is too late to try again
			return err
		}
		dir := c.options.node.DataDir
		bar := c.progress("verify the copy")
		b, err := node.Restore(ctx, vfs.Default, args[0], dir, bar.show)
		bar.end()
		if err == nil && *notVoted {
			err = c.editDirectory(node.ReadWrite, func(d *node.Directory) error { return d.Store().Finality().MarkOriginal() })
		}
		if err != nil {
			return stopFirst(err)
		}
		c.out.printf("%s has chain %s up to block %d, %s: copied and verified\n", dir, b.ChainID, b.Height, b.Tip)
		start := "Start it"
		if _, err := os.Stat(filepath.Join(dir, "node.key")); err != nil {
			c.out.printf("If it replaces a node, first copy the node.key of that node there. Otherwise it gets a new identity.\n")
			start = "Then start it"
		}
		c.out.printf("%s with lp2pnode --data-dir %s\n", start, shellQuote(dir))
		return nil
	})
}
