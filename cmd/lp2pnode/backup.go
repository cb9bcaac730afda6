package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node"
)

func newBackup(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
	return c.withChain(&cobra.Command{
		Use:   "backup DIR",
		Short: "Copy the chain to a new directory, and verify the copy.",
		Long: `Copy the chain, with side branches and waiting transactions, to DIR, and verify the copy.
The running node makes the copy and continues meanwhile, so DIR is a path on its machine.
Without a running node, the command copies the chain of the data directory.

The backup does not have the node's key, because only one node with this key can be
in the network. Keep a copy of node.key elsewhere: it owns what the node mined.`,
		Example: "  lp2pnode backup ~/backup-1",
	}, node.ReadWrite, func(ctx context.Context, from chainSource, args []string) error {
		dir, err := filepath.Abs(args[0])
		if err != nil {
			return err
		}
		source, err := from.Describe(ctx)
		if err != nil {
			return err
		}
		bar := t.progress("verify the copy")
		b, err := from.Backup(ctx, dir, bar.show)
		bar.end()
		return show(c, func(out io.Writer, b *client.Backup) error {
			_, err := fmt.Fprintf(out, "%s has chain %s up to block %d, %s: copied from %s and verified\n", dir, source.ChainID, b.Height, b.Tip, source.Location)
			return err
		})(b, err)
	})
}

func newRestore(t *terminal, s *settings) *cobra.Command {
	var notVoted bool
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
	s.addFlags(cmd.Flags(), "data-dir")
	cmd.Flags().BoolVar(&notVoted, "not-voted", false, "Confirm that this validator has not voted since the backup.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o, err := s.options()
		if err != nil {
			return err
		}
		bar := t.progress("verify the copy")
		b, err := node.Restore(cmd.Context(), vfs.Default, args[0], o.node.DataDir, bar.show)
		bar.end()
		if err == nil && notVoted {
			err = markOriginal(s)
		}
		if err != nil {
			return stopFirst(err)
		}
		start := "Start it"
		if _, err := os.Stat(filepath.Join(o.node.DataDir, "node.key")); err != nil {
			start = "If it replaces a node, first copy the node.key of that node there. Otherwise it gets a new identity.\nThen start it"
		}
		_, err = fmt.Fprintf(t.out, "%s has chain %s up to block %d, %s: copied and verified\n%s with lp2pnode --data-dir %s\n",
			o.node.DataDir, b.ChainID, b.Height, b.Tip, start, shellWord(o.node.DataDir))
		return err
	}
	return cmd
}

// markOriginal lets the validator of a restored directory vote at once.
func markOriginal(s *settings) error {
	o, err := s.options() // the directory has a genesis file now
	if err != nil {
		return err
	}
	d, err := o.openStopped(node.ReadWrite)
	if err != nil {
		return err
	}
	return errors.Join(d.Store().Finality().MarkOriginal(), d.Close())
}
