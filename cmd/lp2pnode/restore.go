package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/group/trial"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
)

func newRestore(c *cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "restore BACKUP",
		Short: "Create a data directory from a backup.",
		Long: `Restore a backup into a data directory that does not contain a chain yet, and verify the copy. An
existing node.key in that directory is kept. Without one, the node gets the key in a miner's
snapshot, or else a new identity. To move a node to another machine, make sure that the directory
has its node.key, and never start the old node again.

The command refuses a directory whose genesis file names another chain, unless that is the built-in
one. It tells you if the restored node knows no peer, and so needs --bootstrap.

A restored validator does not know how it has voted since the backup, so it waits until the other
validators have finalized a new block before it votes again. If you know that it has not voted since
the backup, pass --not-voted to let it vote immediately.

With --quick, the command checks only the checksums of all data and the last finalized block, and
the node verifies the rest in the background. Until that has finished, a validator votes only if it
created the backup itself.

With --move, the command makes the same checks, but takes the chain out of BACKUP instead of copying
it, so it needs no space. BACKUP must be on the same file system, and belong to the user who owns the
data directory.`,
		Example: "  lp2pnode restore ~/backup-1 --data-dir ~/our-lab-2",
	}
	quick := cmd.Flags().Bool("quick", false, quickUsage)
	move := cmd.Flags().Bool("move", false, "Like --quick, but take the chain out of BACKUP instead of copying it.")
	notVoted := cmd.Flags().Bool("not-voted", false, "Confirm that this validator has not voted since the backup.")
	c.withDataDir(cmd, func(ctx context.Context, args []string) error {
		if err := c.options.location.checkChange(); err != nil {
			return err
		}
		if _, err := c.settings.chainOptions(); err != nil && *notVoted { // after the copy, it is too late to try again
			return err
		}
		dir := c.options.node.DataDir
		restore, bar, done := node.Restore, c.copyProgress(*quick, *move), "copied"
		if *quick {
			restore = node.QuickRestore
		}
		if *move {
			restore = node.MoveRestore
			done = "moved"
		}
		aside := trial.NextAside(vfs.Default, dir)
		had := datadir.SnapshotFiles(dir)
		hadNodeKey := exists(filepath.Join(dir, datadir.NodeKeyName))
		formerName := savedName(dir).text
		b, err := restore(ctx, vfs.Default, args[0], dir, bar.show)
		bar.end()
		if err == nil {
			c.options.rememberDirectory()
		}
		if err == nil && *notVoted {
			err = c.editDirectory(node.ReadWrite, func(d *node.Directory) error { return d.Store().Finality().MarkOriginal() })
		}
		if err != nil {
			return stopFirst(err)
		}
		needsBootstrap := !knowsAddresses(dir) && ending.ReadMarker(dir) == nil
		result := fields{"data_dir": dir, "chain_id": b.ChainID, "height": b.Height, "tip": b.Tip, "quick": b.Quick, "needs_bootstrap": needsBootstrap}
		if b.Recoveries != nil {
			result["recoveries"] = b.Recoveries
		}
		added := datadir.AddedKeys(had, dir)
		if len(added) > 0 {
			result["added_keys"] = added
		}
		gotNodeKey := !hadNodeKey && exists(filepath.Join(dir, datadir.NodeKeyName))
		if gotNodeKey {
			result["added_keys"] = append([]string{datadir.NodeKeyName}, added...)
		}
		leftOut := datadir.LeftOut(datadir.SnapshotFiles(args[0]), args[0], dir)
		lacksNodeKey := !gotNodeKey && lacksNodeKeyOf(args[0], dir)
		if lacksNodeKey {
			leftOut = append(leftOut, datadir.NodeKeyName)
		}
		if len(leftOut) > 0 {
			result["left_out"] = leftOut
			c.warnOfLeftOut(leftOut, args[0], dir)
		}
		c.emit(result)
		unnamed := c.settings.unnamedRecoveries(b.Recoveries)
		c.out.printf("%s has chain %s up to block %d, %s: %s%s%s\n", dir, b.ChainID, b.Height, b.Tip, done, checkedText(b.Quick), recoveries.Suffix(unnamed))
		if unnamed != nil {
			c.out.printf("%s\n", recoveries.Advice(unnamed))
		}
		if len(added) > 0 {
			c.out.printf("The snapshot has added %s. Remove each key that does not belong on this machine.\n", strings.Join(added, ", "))
		}
		switch {
		case gotNodeKey:
			c.out.printf("It has the identity and the coins of the node that has made the snapshot. If this is another node, first remove %s.\n",
				filepath.Join(dir, datadir.NodeKeyName))
		case lacksNodeKey && hadNodeKey:
			c.out.printf("It keeps its own node key. To spend the coins of the snapshot's key, run lp2pnode key import NAME %s --data-dir %s\n",
				shellQuote(filepath.Join(args[0], datadir.NodeKeyName)), shellQuote(dir))
		}
		if name := savedName(dir).text; name != formerName && name != "" {
			c.out.printf("The node's default name is now %s, like that of the node that has made the snapshot. If this is another node, give it its own with the setting name.\n", name)
		}
		if exists(aside) {
			c.out.printf("The files of the built-in chain lan are now in %s.\n", aside)
		}
		if b.Quick {
			c.out.printf("The node verifies the rest in the background, and lp2pnode status warns until it has finished.\n")
		}
		printStepsAfterRestore(c.out, dir, needsBootstrap)
		return nil
	})
	return c.withResults(withPurpose(cmd, toChange))
}

// lacksNodeKeyOf reports whether a backup is a snapshot with a node key, and a directory is not known to have the same one.
// It compares addresses, because either file may only name a key in ssh-agent.
func lacksNodeKeyOf(backup, dir string) bool {
	if !userdir.IsSnapshot(backup) || !exists(filepath.Join(backup, datadir.NodeKeyName)) {
		return false
	}
	own := nodeAddressIn(dir)
	return own == "" || own != nodeAddressIn(backup)
}

// printStepsAfterRestore says what a restored directory still lacks, and how to start its node.
func printStepsAfterRestore(out *printer, dir string, needsBootstrap bool) {
	if _, err := os.Stat(filepath.Join(dir, datadir.MembersName)); err != nil {
		out.printf("It has no member list. If your network is permissioned, first copy members.json there from one of its members.\n")
	}
	if needsBootstrap {
		out.printf("It knows no peer. If the chain has other nodes, it needs --bootstrap with the address of one of them.\n")
	}
	start := "Start it"
	if _, err := os.Stat(filepath.Join(dir, datadir.NodeKeyName)); err != nil {
		out.printf("If it replaces a node, first copy the node.key of that node there, or pass its --node-key-agent. Otherwise it gets a new identity.\n")
		start = "Then start it"
	}
	out.printf("%s with lp2pnode --data-dir %s\n", start, shellQuote(dir))
}

// knowsAddresses reports whether a data directory has the address of another node, from its peer book or its founding.
func knowsAddresses(dir string) bool {
	remembered, _ := bootstrap.Remembered(vfs.Default, filepath.Join(dir, datadir.PeersName)) // none after an error
	s, _ := founding.Load(vfs.Default, dir)
	isFounded := s != nil && s.Confirmed && s.Rules().Genesis().Hash == chainOf(dir)
	return len(remembered) > 0 || isFounded && len(s.Entries(func(peer.ID) bool { return true })) > 0
}
