//go:build !windows

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestUnusableDirectorySaysWhatToDo(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	_, noDirectory := store.LockDir(file, vfs.Default)
	for _, row := range []struct {
		err  error
		want string
	}{
		{noDirectory, "lock data directory " + file + ": "},
		{noDirectory, ": check that this user may write there, or choose another directory with --data-dir"},
		{fmt.Errorf("lock: %w", &os.PathError{Op: "open", Path: "LOCK", Err: syscall.EROFS}), "read-only file system: copy the directory to a writable disk"},
		{fmt.Errorf("lock: %w", &os.PathError{Op: "open", Path: "LOCK", Err: syscall.EACCES}), "permission denied: check that"},
		{fmt.Errorf("open: %w", &os.PathError{Op: "open", Path: "LOCK", Err: syscall.ENOSPC}), ": free some space on that disk, or choose another directory with --data-dir"},
	} {
		if got := directoryError(row.err).Error(); !strings.Contains(got, row.want) {
			t.Errorf("want %q, got %q", row.want, got)
		}
	}
	for _, err := range []error{
		fmt.Errorf("open: %w", &os.PathError{Op: "read", Path: "000005.sst", Err: syscall.EIO}),
		fmt.Errorf("open: %w", &os.PathError{Op: "open", Path: "000005.sst", Err: syscall.EMFILE}),
		fmt.Errorf("open: %w", &os.PathError{Op: "open", Path: "000005.sst", Err: syscall.ENOENT}),
		fmt.Errorf("listen: %w", &net.OpError{Op: "listen", Net: "tcp", Err: os.NewSyscallError("bind", syscall.EACCES)}),
	} {
		if got := directoryError(err); got.Error() != err.Error() {
			t.Errorf("want %q without advice, got %q", err, got)
		}
	}
}

// TestDirectoryIsServedWithoutANode calls each operation that the commands need.
func TestDirectoryIsServedWithoutANode(t *testing.T) {
	cfg := nodetest.Config()
	cfg.DataDir, cfg.FS = "/data", vfs.NewMem()
	d, err := node.OpenDirectory(cfg, node.Create)
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	err = serveDirectory(t.Context(), d, func(ctx context.Context, api *client.Client, _ chainInfo, _ []string) error {
		b, err := api.Block(ctx, "0")
		if err != nil {
			return err
		}
		_, explain := api.Explain(ctx, b.Raw())
		_, blocks := api.Blocks(ctx, 0, 1)
		_, tx := api.Transaction(ctx, chain.Hash{})
		_, backup := api.Backup(ctx, "/backup", nil)
		return errors.Join(explain, blocks, tx, backup, api.Verify(ctx, nil))
	}, nil)
	if err != nil {
		t.Error(err)
	}
}

// A command that holds the lock leaves no process ID in the directory, as a node does.
func TestDirectoryInUseByACommandNamesNoProcessID(t *testing.T) {
	dir := t.TempDir()
	lock, err := store.LockDir(dir, vfs.Default)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	_, err = store.LockDir(dir, vfs.Default)
	if got, want := stopFirst(err).Error(), "data directory "+dir+" is in use by another process: stop it first"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
