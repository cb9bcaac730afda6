package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
)

// useCommand settles the choice among several chains. Every message that asks for that choice names it.
const useCommand = "lp2pnode chain use NAME"

func chainName(c localChain) string {
	switch {
	case c.ID == "":
		return "a chain without a readable genesis file"
	case c.HasEnded:
		return "the ended chain " + c.ID
	}
	return "chain " + c.ID
}

func chainAndDir(c localChain) string { return printable(chainName(c) + " in " + c.Dir) }

func describeNode(n *locate.Node, api *client.Client) string {
	if n.IsOwn {
		return chainAndDir(n.Chain)
	}
	return printable(chainName(n.Chain) + " at " + api.Redacted())
}

// dataDirChoices returns the flag that selects each chain.
func dataDirChoices(chains []localChain) string {
	var choices []string
	for _, one := range chains {
		choices = append(choices, printable("--data-dir "+shellQuote(one.Dir)+" for "+chainName(one)))
	}
	return strings.Join(choices, ", or ")
}

// howToChoose tells the user how to choose among chains, for good or for one command.
func howToChoose(chains []localChain) string {
	return "make one the default with " + useCommand + ", or pass " + dataDirChoices(chains)
}

// unlessChosen ends a sentence that says what a command uses although there are other chains.
func unlessChosen(others []localChain) string {
	return fmt.Sprintf("unless you pass %s. To settle the choice, type %s.", dataDirChoices(others), useCommand)
}

// useDirectory comes before a command reads the data directory. It returns an error if the user has to
// choose one, and says if the command takes the usual one although there are others.
func (l *location) useDirectory(stderr io.Writer) error {
	if err := l.explain(l.Decision, "uses"); err != nil {
		return err
	}
	switch l.Notice {
	case locate.NamesOthers:
		using := "the default data directory " + printable(l.Usual.Dir)
		if l.Usual.Exists {
			using = chainAndDir(l.Usual)
		}
		fmt.Fprintf(stderr, "Using %s, %s\n", using, unlessChosen(l.Others))
	case locate.WarnsOfSilence:
		fmt.Fprintf(stderr, "warning: the running node does not answer, so this command uses %s (for another directory, "+
			"pass --data-dir, or type %s)\n", printable(l.Usual.Dir), useCommand)
	}
	l.Notice = ""
	return nil
}

// checkChange returns an error unless the command may change the data directory. A command whose purpose is
// another one calls it too, if its arguments make it change a directory.
func (l *location) checkChange() error {
	d := locate.Decide(l.facts.Facts, toChange)
	l.Notice = d.Notice
	return l.explain(d, "changes")
}

// checkChoice returns an error if the chosen directory has vanished.
func (l *location) checkChoice() error {
	if l.Refusal == locate.Vanished {
		return l.errVanished()
	}
	return nil
}

// explain returns the error for a decision that refuses the data directory, or nil.
func (l *location) explain(d locate.Decision, verb string) error {
	switch d.Refusal {
	case locate.Vanished:
		return l.errVanished()
	case locate.SilentNode:
		return fmt.Errorf("%s, so this command cannot tell which data directory you mean: stop that node, "+
			"make one the default with %s, or pass --data-dir", oneLine(l.facts.errSilent), useCommand)
	case locate.SeveralChains:
		usual := printable("--data-dir " + shellQuote(d.Usual.Dir) + " for a new directory")
		if d.Usual.Exists {
			usual = dataDirChoices([]localChain{d.Usual})
		}
		return usagef("this command %s a data directory, and there are several to choose from: %s, or %s",
			verb, howToChoose(d.Others), usual)
	}
	return nil
}

func (l *location) errVanished() error {
	if err := l.facts.errChoice; err != nil {
		return errUnreadableChoice(err)
	}
	return fmt.Errorf("the data directory that you have chosen, %s, has no chain any more: mount its disk, "+
		"choose another with %s, or undo the choice with lp2pnode chain use --none", l.Usual.Dir, useCommand)
}

func errUnreadableChoice(err error) error {
	return usagef("your choice of a chain is unreadable: %w; choose again with %s, or delete that file", err, useCommand)
}

// checkNode returns an error if the command may not ask any node.
func (l *location) checkNode() error {
	switch l.NoNode {
	case locate.Vanished:
		return l.errVanished()
	case locate.ChosenStopped:
		return fmt.Errorf("no node with an API runs your default, %s: start it with `lp2pnode` (first stop it if it "+
			"runs with --api off), or name another node with --api", chainAndDir(l.Usual))
	case locate.SeveralNodes:
		return usagef("several nodes are running, so this command cannot tell which one you mean: %s", howToChoose(l.Nodes))
	case locate.OnlyEnded:
		return usagef("only %s is running, and you may mean its successor: start that node, %s",
			chainName(l.Nodes[0]), howToChoose(l.chainsAnd(l.Nodes[0])))
	}
	return nil
}

// chainsAnd returns the known chains, and that of a node if it has a directory that is not among them.
func (l *location) chainsAnd(node localChain) []localChain {
	chains := l.facts.Chains()
	if node.Dir != "" && indexOfDir(chains, node.Dir) < 0 {
		chains = append(chains, node)
	}
	return chains
}

// sayChain names the chain of the running node, if the user has another one too.
func (l *location) sayChain() {
	if l.nameChain != nil {
		l.nameChain()
	}
}

// printOtherChains tells a user who has started a node about the chains that may have been meant instead.
func (l *location) printOtherChains(out *printer) {
	switch {
	case l.Origin == locate.FromCommand && l.facts.Chosen != nil:
		out.printf("\nAnother chain is your default. To make commands use this one, type:\n\n"+
			"    lp2pnode chain use %s\n", shellQuote(l.Dir))
	case len(l.Others) > 0:
		var names []string
		for _, one := range l.Others {
			if name := chainName(one); !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		instead := "To run that chain instead, stop this node and type:"
		if len(l.Others) > 1 {
			instead = "To run another one instead, stop this node and type one of these commands:"
		}
		out.printf("\n")
		if l.purpose == toStart && l.Usual.HasEnded && !l.facts.Ephemeral {
			out.printf("The ledger %s has ended, so this node serves it as an archive and accepts no records.\n", printable(l.Usual.ID))
		}
		out.printf("This machine also has %s. %s\n\n", strings.Join(names, ", "), instead)
		for _, one := range l.Others {
			out.printf("    lp2pnode --data-dir %s\n", shellQuote(one.Dir))
		}
		out.printf("\nTo settle which chain is the default, type %s. lp2pnode chain list shows them all.\n", useCommand)
	}
}

// noNodeError means that no node answers, and that the user has chains which a plain start would not run.
type noNodeError struct {
	error
	others []localChain
}

func (e noNodeError) Unwrap() error { return e.error }

// withOtherChains adds the user's other chains to the error that no node answers, or that no key can be
// chosen. It returns any other error as it is.
func (l *location) withOtherChains(err error) error {
	if len(l.Skipped) > 0 && (isMissingKey(err) || errors.Is(err, errSeveralKeys)) {
		return fmt.Errorf("%w; for the keys of another chain, %s", err, howToChoose(l.Skipped))
	}
	if len(l.Others) == 0 || client.CodeOf(err) != client.CodeNoNode {
		return err
	}
	return noNodeError{err, l.Others}
}
