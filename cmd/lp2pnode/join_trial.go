package main

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/group/trial"
	"github.com/lp2pnode/lp2pnode/node"
)

// hasMarkedTrial reports whether a data directory is on the built-in chain only because of a time-out.
func hasMarkedTrial(dir string) bool {
	return dir != "" && trial.IsMarked(vfs.Default, dir) && isTrial(chainOf(dir))
}

// replacementOf returns the replacement of the trial in a data directory by the chain with this genesis hash.
func replacementOf(dir string, next chain.Hash) trial.Replacement {
	return trial.Replacement{FS: vfs.Default, Dir: dir, Next: next}
}

// markTrial marks a data directory that is about to get the trial because of a time-out, or the settings of a node that
// has no directory.
func (o *options) markTrial() error {
	dir := o.node.DataDir
	o.node.Provisional = o.ephemeral
	if o.ephemeral || hasChain(dir) {
		return nil
	}
	if err := founding.CheckChain(vfs.Default, dir, genesisHash(node.LANParams())); err != nil {
		return directoryError(err)
	}
	return directoryError(trial.Mark(vfs.Default, dir))
}

// takeChosenChain prepares the data directory for the chain of the settings, which the user or a bootstrap peer
// has chosen. A marked trial gives way to that chain, or loses its mark if it is that chain.
func (o *options) takeChosenChain(log *slog.Logger) error {
	dir := o.node.DataDir
	if o.ephemeral {
		return nil
	}
	genesis := genesisHash(o.node.Params)
	if !hasMarkedTrial(dir) || isTrial(genesis) {
		return directoryError(trial.Unmark(vfs.Default, dir))
	}
	aside, err := replacementOf(dir, genesis).SetAside()
	if errors.Is(err, trial.ErrKept) {
		return usagef("%s has chain lan, and %w: choose another directory for chain %s with --data-dir", dir, err, o.node.Params.ChainID)
	}
	if err != nil {
		return directoryError(err)
	}
	log.Info("replacing the built-in chain lan, which a time-out had chosen; the keys stay",
		"path", dir, "chain", o.node.Params.ChainID, "old blocks kept in", aside)
	return nil
}

// clearMarkedTrial makes room for the chain that the command join leads to, if a directory has a trial that may be
// replaced. It reports whether it has done so.
func (c *cli) clearMarkedTrial(dir string, next chain.Hash) (isCleared bool, err error) {
	if isTrial(next) || !hasMarkedTrial(dir) || replacementOf(dir, next).Check() != nil {
		return false, nil
	}
	if err := c.options.tryPorts(); err != nil {
		return false, err
	}
	aside, err := replacementOf(dir, next).SetAside()
	if err != nil {
		return false, directoryError(err)
	}
	fmt.Fprintf(c.err, "Replacing the built-in chain lan in %s, which a time-out had chosen. The keys stay, and the old blocks are kept in %s.\n",
		printable(dir), printable(aside))
	return true, nil
}
