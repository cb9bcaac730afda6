// Package trial keeps a time-out from choosing a node's chain for good. A new node whose bootstrap peers hand out
// no chain starts on the built-in trial chain, and its data directory gets a mark. A marked trial only stands in
// for the chain that the user has asked for, so a later start may set it aside.
//
// Only this machine's user ends the mark: by submitting a transaction to this node, by choosing the chain, or by a
// start whose genesis file or bootstrap peer leads to the trial. Nothing that the running node receives from its
// peers ends it, because anybody on the LAN can write to the trial. Anybody there can read it too, so a node that has
// bootstrap peers takes its user's transactions only once one of those peers has turned out to be on the trial.
package trial

import (
	"errors"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
)

const (
	// MarkName is the mark in a data directory. Only its existence counts, and only beside the trial's genesis file.
	MarkName = datadir.TrialMarkName

	markText = "This node is on the built-in chain only because no bootstrap peer handed out a chain in time.\n" +
		"A start that leads to another chain replaces it. Delete this file to keep the built-in chain.\n"
)

// Mark marks a data directory, which it creates if necessary. Call it before the trial is written, because a crash
// between the two would otherwise leave a trial that is there for good.
func Mark(disk vfs.FS, dir string) error {
	if err := datadir.MakeDir(disk, dir); err != nil {
		return err
	}
	return datadir.Replace(disk, disk.PathJoin(dir, MarkName), []byte(markText))
}

// IsMarked reports whether a data directory has the mark.
func IsMarked(disk vfs.FS, dir string) bool {
	_, err := disk.Stat(disk.PathJoin(dir, MarkName))
	return err == nil
}

// Unmark removes the mark, if there is one.
func Unmark(disk vfs.FS, dir string) error {
	if !IsMarked(disk, dir) {
		return nil
	}
	if err := disk.Remove(disk.PathJoin(dir, MarkName)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return datadir.SyncDir(disk, dir)
}
