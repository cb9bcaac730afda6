//go:build unix

package node_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// backUpAndRestore runs a node, backs it up and restores it, all below root. Then it calls check
// with each file and directory.
func backUpAndRestore(t *testing.T, root string, check func(path string, isDir bool, stat *syscall.Stat_t)) {
	t.Helper()
	cfg := onDisk(vfs.Default)
	cfg.DataDir = root + "/nodes/data"
	n := nodetest.Start(t, cfg)
	nodetest.AwaitHeight(t, 1, n)
	_, errBackup := n.Backup(t.Context(), root+"/backup", nil)
	n.Stop()
	_, errRestore := node.Restore(t.Context(), vfs.Default, root+"/backup", root+"/restored", nil)
	err := errors.Join(errBackup, errRestore, safefile.Write(root+"/export", nil, 0o666))
	err = errors.Join(err, filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			check(path, info.IsDir(), info.Sys().(*syscall.Stat_t))
		}
		return err
	}))
	if err != nil {
		t.Fatal(err)
	}
}

func TestBackupSharesNoFileWithTheStore(t *testing.T) {
	t.Parallel()
	backUpAndRestore(t, t.TempDir(), func(path string, isDir bool, stat *syscall.Stat_t) {
		if !isDir && stat.Nlink != 1 {
			t.Errorf("%s has %d hard links", path, stat.Nlink)
		}
	})
}

func TestFilesOfRootKeepTheOwnerOfTheDirectory(t *testing.T) {
	t.Parallel()
	const user, group = 4711, 4712
	root := t.TempDir()
	if err := errors.Join(os.Chmod(root, 0o700), os.Chown(root, user, group)); err != nil {
		t.Skipf("only root can give a directory away: %v", err)
	}
	backUpAndRestore(t, root, func(path string, _ bool, stat *syscall.Stat_t) {
		if stat.Uid != user || stat.Gid != group {
			t.Errorf("%s belongs to %d:%d", path, stat.Uid, stat.Gid)
		}
	})
}
