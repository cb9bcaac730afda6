package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
)

// handOverTrial runs when found or join has created a chain. If that is the first one beside the trial, it becomes
// the default. An unattended script may rely on the trial, so it is only told the command that makes the choice.
func (c *cli) handOverTrial(ctx context.Context) error {
	l := &c.settings.location
	created := describeChain(c.options.node.DataDir)
	// A handover to a chain that was removed from this path must not pass to the new one.
	if err := c.env.endHandoverTo(created.Dir); err != nil {
		fmt.Fprintf(c.err, "warning: this chain is your default, as the earlier one in its directory was: %s\n", printable(err.Error()))
		return nil
	}
	if !l.MayHandOver || created.IsTrial {
		return nil
	}
	if !c.isAttended() {
		c.suggestChoice(created)
		return nil
	}
	if err := userdir.HandOver(c.env.dataDir(), created.Dir); err != nil {
		fmt.Fprintf(c.err, "warning: cannot make the new chain your default: %s\n", printable(err.Error()))
		c.suggestChoice(created)
		return nil
	}
	if err := c.locateChain(ctx, l.target.suffix, l.target.matches); err != nil {
		return err
	}
	if l.facts.IsImplied { // The user may have chosen a chain during the ceremony.
		fmt.Fprintf(c.err, "Your default is now %s. To return to the trial, type lp2pnode chain use lan.\n", chainAndDir(created))
	}
	return nil
}

func (c *cli) suggestChoice(one localChain) {
	fmt.Fprintf(c.err, "Your default is still the trial. To make %s the default, type: lp2pnode chain use %s\n",
		printable(chainName(one)), printable(shellQuote(one.Dir)))
}

// isAttended reports whether standard input and standard output are both terminals.
func (c *cli) isAttended() bool {
	stdout := cmp.Or(c.results, c.out)
	_, hasKeyboard := screen.Descriptor(c.in)
	return hasKeyboard && stdout.isTerminal()
}

// endHandoverTo makes the trial the default again if it has handed over to this directory.
func (e environment) endHandoverTo(dir string) error {
	if !userdir.Same(userdir.HandedOverTo(e.dataDir()), dir) {
		return nil
	}
	return userdir.EndHandover(e.dataDir())
}
