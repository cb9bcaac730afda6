package node

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

// snapshotFile is empty. It was last written when the last snapshot was complete.
const snapshotFile = "last-snapshot"

// Snapshot is like QuickBackup, but makes hard links of the tables instead of copying them, so dir must be on the
// mount of the chain. The result protects nothing until another program has copied it to another disk.
func (d *Directory) Snapshot(ctx context.Context, dir string, progress Progress) (*Backup, error) {
	b, err := d.backup(ctx, dir, backupJob{incomplete: d.Incomplete, progress: progress, quick: true, snapshot: true})
	if err != nil {
		return nil, err
	}
	// The time is noted last, so a crash can make the last snapshot look older than it is, but never newer.
	if err := newfile.Replace(d.lock.FS(), d.cfg.path(snapshotFile), nil); err != nil {
		d.cfg.Logger.Warn("cannot note the time of the snapshot", "error", err)
	}
	return b, nil
}

// lastSnapshot returns when the last snapshot was made, or zero.
func (d *Directory) lastSnapshot() time.Time {
	info, err := d.cfg.FS.Stat(d.cfg.path(snapshotFile))
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// MoveRestore is like QuickRestore, but takes the chain out of the backup, and so needs no space. The backup must be on
// the same mount as dir and have the same owner, and no node may run on it.
func MoveRestore(ctx context.Context, fs vfs.FS, backup, dir string, progress Progress) (*Backup, error) {
	return restore(ctx, fs, backup, dir, store.MoveRestore, true, progress)
}
