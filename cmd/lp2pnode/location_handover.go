package main

import (
	"cmp"
	"context"
	"fmt"

	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
)

// handOverDefault runs when found or join has created a chain. If that supersedes the machine's other chains, it becomes
// the default. An unattended script may rely on the previous default, so it is only told the command that makes the choice.
func (c *cli) handOverDefault(ctx context.Context) error {
	l := &c.settings.location
	created := describeChain(c.options.node.DataDir)
	// A handover to a chain that was removed from this path must not pass to the new one.
	if err := c.env.endHandoverTo(created.Dir); err != nil {
		fmt.Fprintf(c.err, "warning: this chain is your default, as the earlier one in its directory was: %s\n", printable(err.Error()))
		return nil
	}
	if !l.facts.HandsOverTo(created) {
		return nil
	}
	previous := *cmp.Or(l.facts.Chosen, &l.facts.Default)
	if !c.isAttended() {
		c.suggestChoice(previous, created)
		return nil
	}
	if err := userdir.HandOver(c.env.dataDir(), created.Dir); err != nil {
		fmt.Fprintf(c.err, "warning: cannot make the new chain your default: %s\n", printable(err.Error()))
		c.suggestChoice(previous, created)
		return nil
	}
	if err := c.locateChain(ctx, l.target.suffix, l.target.matches); err != nil {
		return err
	}
	if l.facts.IsImplied { // The user may have chosen a chain during the ceremony.
		fmt.Fprintf(c.err, "Your default is now %s. To return to %s, type lp2pnode chain use %s.\n",
			chainAndDir(created), trialOrChainName(previous), c.env.useArgument(previous))
	}
	return nil
}

func (c *cli) suggestChoice(previous, created localChain) {
	fmt.Fprintf(c.err, "Your default is still %s. To make %s the default, type: lp2pnode chain use %s\n",
		trialOrChainName(previous), printable(chainName(created)), printable(shellQuote(created.Dir)))
}

func trialOrChainName(one localChain) string {
	if one.IsTrial {
		return "the trial"
	}
	return printable(chainName(one))
}

// useArgument returns what chain use takes for a chain: its name, or its directory if another chain has the same name.
func (e environment) useArgument(one localChain) string {
	if _, err := e.findChain(one.ID); err != nil {
		return printable(shellQuote(one.Dir))
	}
	return printable(shellQuote(one.ID))
}

// isAttended reports whether standard input and standard output are both terminals.
func (c *cli) isAttended() bool {
	stdout := cmp.Or(c.results, c.out)
	_, hasKeyboard := screen.Descriptor(c.in)
	return hasKeyboard && stdout.isTerminal()
}

// endHandoverTo ends the default directory's handover, if that leads to dir.
func (e environment) endHandoverTo(dir string) error {
	if !userdir.Same(userdir.HandedOverTo(e.dataDir()), dir) {
		return nil
	}
	return userdir.EndHandover(e.dataDir())
}
