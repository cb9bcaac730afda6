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

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
)

// chainSource is the chain that a command works on: that of a running node, or that of
// the data directory of a stopped one.
type chainSource interface {
	Describe(context.Context) (*chainInfo, error)
	Blocks(ctx context.Context, from uint64, limit int) ([]*chain.Block, error)
	// Object returns the canonical bytes of a block or transaction, or nil.
	Object(context.Context, chain.Hash) ([]byte, error)
	Explain(ctx context.Context, raw []byte) ([]chain.RuleResult, error)
	Verify(ctx context.Context, progress func(done, total uint64)) error
	Backup(ctx context.Context, dir string, progress func(done, total uint64)) (*client.Backup, error)
	Close() error
}

// chainInfo says which chain a command works on.
type chainInfo struct {
	ChainID  string `json:"chain_id"`
	Height   uint64 `json:"height"`
	Location string `json:"location"` // the data directory, or the URL of a node on another machine
}

// String names the chain and its location: "chain our-lab in /home/ann/our-lab".
func (i *chainInfo) String() string { return fmt.Sprintf("chain %s in %s", i.ChainID, i.Location) }

// withChain completes cmd as one that works on a chain. run gets the chain that openChain
// chooses.
func (c *command) withChain(cmd *cobra.Command, access node.Access, run func(ctx context.Context, from chainSource, args []string) error) *cobra.Command {
	c.addFlags(cmd.Flags())
	c.settings.addFlags(cmd.Flags(), "genesis")
	cmd.Flags().Lookup("data-dir").Usage = "Data directory to use. Without one, the command asks the running node."
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		from, err := c.openChain(cmd.Context(), access)
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, from.Close()) }()
		return run(cmd.Context(), from, args)
	}
	return cmd
}

// openChain returns the chain of the data directory that the user has named, or else that of
// the running node, or else that of the default directory. If a node uses the directory, it
// asks that node.
func (c *command) openChain(ctx context.Context, access node.Access) (chainSource, error) {
	o, err := c.settings.chainOptions()
	if err != nil {
		return nil, err
	}
	api, dir := o.values["api"], o.values["data-dir"]
	if api.source == fromFlag || dir.source == fromDefault && api.text != "off" {
		from, err := c.askNode(ctx, o)
		if err == nil || api.source == fromFlag || !client.Refused(err) {
			return from, err
		}
	}
	d, err := node.OpenDirectory(o.node, access)
	locked := new(store.LockedError)
	switch {
	case err == nil:
		return stoppedChain{d}, nil
	case !errors.As(err, &locked):
		return nil, o.directoryError(err)
	case locked.Holder.API == "":
		return nil, fmt.Errorf("data directory %s is in use by process %d, whose API is off: stop it first", locked.Dir, locked.Holder.PID)
	}
	return runningChain{o.client(locked.Holder.API)}, nil
}

// askNode returns the chain of the node that --api names. The node must match the flags --genesis
// and --data-dir.
func (c *command) askNode(ctx context.Context, o *options) (chainSource, error) {
	api, status, err := c.operator(ctx)
	if err != nil {
		return nil, err
	}
	if o.values["genesis"].source == fromFlag {
		want, err := genesisHash(o.node.Params)
		if err != nil {
			return nil, err
		}
		if want != status.Genesis {
			return nil, fmt.Errorf("the node at %s keeps chain %s, genesis %s, but %s is chain %s, genesis %s: leave out --genesis, or name another node with --api",
				api.URL(), printable(status.ChainID), status.Genesis.Short(), o.genesisFile, o.node.Params.ChainID, want.Short())
		}
	}
	if o.values["data-dir"].source == fromFlag {
		// A node in a container has another path for its directory, so the time of its start identifies it.
		if holder, err := store.ReadHolder(vfs.Default, o.node.DataDir); err != nil || !holder.Started.Equal(status.Started) {
			return nil, fmt.Errorf("the node at %s keeps chain %s, but not in %s: pass either --api or --data-dir",
				api.URL(), printable(status.ChainID), o.node.DataDir)
		}
	}
	return runningChain{api}, nil
}

// runningChain is the chain of a running node.
type runningChain struct{ *client.Client }

func (r runningChain) Close() error { return nil }

func (r runningChain) Describe(ctx context.Context) (*chainInfo, error) {
	status, err := r.Status(ctx)
	if err != nil {
		return nil, err
	}
	return &chainInfo{printable(status.ChainID), status.Height, printable(cmp.Or(status.DataDir, r.URL()))}, nil
}

func (r runningChain) Object(ctx context.Context, hash chain.Hash) ([]byte, error) {
	b, err := r.Block(ctx, hash.String())
	if err == nil {
		return b.Raw(), nil
	}
	if problem := new(client.Problem); !errors.As(err, &problem) || problem.Status != 404 {
		return nil, err
	}
	s, err := r.Transaction(ctx, hash)
	if err != nil || s.Transaction.IsZero() {
		return nil, err
	}
	return s.Transaction.Raw(), nil
}

// stoppedChain is the chain of a data directory that no node uses.
type stoppedChain struct{ *node.Directory }

func (s stoppedChain) Describe(context.Context) (*chainInfo, error) {
	return &chainInfo{s.Rules().Params.ChainID, s.Ledger().Tip().Tip.Height, s.Path()}, nil
}

func (s stoppedChain) Blocks(ctx context.Context, from uint64, limit int) ([]*chain.Block, error) {
	hashes, err := s.Store().Hashes(from, limit)
	if err != nil {
		return nil, err
	}
	blocks := make([]*chain.Block, len(hashes))
	for i, hash := range hashes {
		if blocks[i], err = s.Store().Block(hash); err != nil {
			return nil, fmt.Errorf("block %d: %w", from+uint64(i), err)
		}
	}
	return blocks, ctx.Err()
}

func (s stoppedChain) Object(_ context.Context, hash chain.Hash) ([]byte, error) {
	raw, err := s.Store().RawBlock(hash)
	if !errors.Is(err, store.ErrNotFound) {
		return raw, err
	}
	tx, err := s.Ledger().Transaction(hash)
	if err != nil || tx.Transaction == nil {
		return nil, err
	}
	return tx.Transaction.Raw(), nil
}

func (s stoppedChain) Explain(_ context.Context, raw []byte) ([]chain.RuleResult, error) {
	return s.Ledger().Explain(raw)
}

func (s stoppedChain) Verify(ctx context.Context, progress func(done, total uint64)) error {
	return s.Store().Verify(ctx, progress)
}

func (s stoppedChain) Backup(ctx context.Context, dir string, progress func(done, total uint64)) (*client.Backup, error) {
	b, err := s.Directory.Backup(ctx, dir, progress)
	return (*client.Backup)(b), err
}

// openStopped opens the data directory for writing. No node may use it.
func (o *options) openStopped(access node.Access) (*node.Directory, error) {
	d, err := node.OpenDirectory(o.node, access)
	return d, o.directoryError(stopFirst(err))
}

// stopFirst replaces the error for a directory in use.
func stopFirst(err error) error {
	if locked := new(store.LockedError); errors.As(err, &locked) {
		return fmt.Errorf("data directory %s is in use by process %d: stop it first", locked.Dir, locked.Holder.PID)
	}
	return err
}

// inUse returns an error if another node uses the data directory. It writes nothing
// there.
func (o *options) inUse() error {
	if o.node.DataDir == "" {
		return nil
	}
	if _, err := os.Stat(filepath.Join(o.node.DataDir, "node.json")); err != nil {
		return nil // the start reports what is wrong with the directory
	}
	lock, err := store.LockDir(o.node.DataDir, vfs.Default)
	if errors.As(err, new(*store.LockedError)) {
		return o.directoryError(err)
	}
	if err != nil {
		return nil
	}
	return lock.Close()
}

// directoryError adds to an error of the data directory what to do about it.
func (o *options) directoryError(err error) error {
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
