package main

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/trial"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
)

// The states of a data directory in the output of chain list.
const (
	stateRunning = "running"
	stateStopped = "stopped"
	stateMissing = "missing"
)

// listedChain is a data directory in the output of chain list.
type listedChain struct {
	ChainID   string     `json:"chain_id"`
	Genesis   chain.Hash `json:"genesis,omitzero"`
	DataDir   string     `json:"data_dir"`
	State     string     `json:"state"`
	HasEnded  bool       `json:"ended"`
	IsTrial   bool       `json:"trial"`
	IsDefault bool       `json:"default"` // a plain start runs it
	IsChosen  bool       `json:"chosen"`
}

func newChainList(c *cli) *cobra.Command {
	return c.withJSON(&cobra.Command{
		Use:   "list",
		Short: "List the chains of this machine, with their states and data directories.",
		Long: `List the default data directory, those that found and join have created beside it, and every other
one in which you have started or restored a node. Root also sees those of the systemd services. A star
marks the directory that lp2pnode starts if you name none.`,
		Example: "  lp2pnode chain list",
		RunE: func(*cobra.Command, []string) error {
			choice, err := c.env.choice()
			if err != nil {
				fmt.Fprintf(c.err, "warning: %s; choose again with %s\n", printable(err.Error()), useCommand)
			}
			c.warnOfNamedDirectory()
			return c.show(printChains)(c.env.listChains(choice), nil)
		},
	})
}

func (e environment) listChains(choice userdir.Choice) []listedChain {
	list := []listedChain{}
	for _, one := range e.chainsWith(serviceDirs()) {
		state := stateStopped
		if checkUnlocked(one.Dir) != nil {
			state = stateRunning
		}
		list = append(list, listedChain{
			ChainID: one.ID, Genesis: one.Genesis, DataDir: one.Dir, State: state, HasEnded: one.HasEnded, IsTrial: one.IsTrial,
			IsDefault: userdir.Same(one.Dir, cmp.Or(choice.Dir, e.dataDir())), IsChosen: userdir.Same(one.Dir, choice.Dir),
		})
	}
	if choice.Dir != "" && !hasChain(choice.Dir) {
		list = append(list, listedChain{DataDir: choice.Dir, State: stateMissing, IsDefault: true, IsChosen: true})
	}
	return list
}

func printChains(out *printer, list []listedChain) {
	if len(list) == 0 {
		out.printf("This machine has no chain of yours yet. Start a node with lp2pnode, or create a ledger with lp2pnode found.\n")
		return
	}
	out.headings("CHAIN", "STATE", "GENESIS", "DATA DIRECTORY").table.IsUniform = true
	for _, one := range list {
		name := cmp.Or(one.ChainID, "?")
		if one.IsDefault {
			name += " *"
		}
		state := one.State
		for _, remark := range []struct {
			applies bool
			text    string
		}{{one.IsTrial, "trial"}, {one.HasEnded, "ended"}, {one.IsChosen, "chosen"}} {
			if remark.applies {
				state += ", " + remark.text
			}
		}
		genesis := "?"
		if one.Genesis != (chain.Hash{}) {
			genesis = one.Genesis.Short()
		}
		out.row(name, state, genesis, whole(one.DataDir))
	}
}

const noChoiceText = "No chain is chosen any more, so lp2pnode starts the default data directory.\n"

func newChainUse(c *cli) *cobra.Command {
	cmd := c.withJSON(&cobra.Command{
		Use:   "use [NAME|DIR]",
		Short: "Make one chain of this machine the default for all commands.",
		Long: `Make the chain with this NAME, or the one in the data directory DIR, your default. A plain lp2pnode
then starts it, and the other commands use its node, its directory and its keys without asking again.
Flags, LP2P_* variables and the configuration file still take precedence.

If the ledger ends later and the machine has a successor, commands ask you to choose again.`,
		Example: "  lp2pnode chain use union\n  lp2pnode chain use ~/our-lab\n  lp2pnode chain use --none",
	})
	none := cmd.Flags().Bool("none", false, "Undo the choice.")
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		switch {
		case *none && len(args) > 0:
			return usagef("--none undoes the choice, so it takes no chain: leave out one of them")
		case *none:
			if err := c.env.choose(localChain{}); err != nil {
				return err
			}
			return c.showf(fields{"chosen": false}, noChoiceText)
		case len(args) == 0:
			return usagef("NAME or DIR is missing; lp2pnode chain list shows the chains of this machine")
		}
		one, err := c.env.findChain(args[0])
		if err != nil {
			return err
		}
		if !one.Exists {
			return errNoSuchChain(args[0])
		}
		if err := c.env.choose(one); err != nil {
			return err
		}
		if err := trial.Unmark(vfs.Default, one.Dir); err != nil {
			fmt.Fprintf(c.err, "warning: a start that leads to another chain may still replace this one: %s\n", printable(err.Error()))
		}
		c.env.remember(one.Dir) // so that it is still listed after the next choice
		c.warnOfNamedDirectory()
		return c.showf(fields{"chosen": true, "chain_id": one.ID, "genesis": one.Genesis, "data_dir": one.Dir},
			"Your default is now %s.\n", chainAndDir(one))
	}
	return cmd
}

// choose replaces the chosen directory. The zero value undoes the choice.
func (e environment) choose(one localChain) error {
	err := userdir.ChangeChoice(userdir.ChoiceFile(e.get), func(choice *userdir.Choice) {
		choice.Dir = one.Dir
		choice.HadEnded = one.HasEnded
	})
	if err != nil {
		return err
	}
	return userdir.EndHandover(e.dataDir())
}

func newChainForget(c *cli) *cobra.Command {
	return c.withJSON(&cobra.Command{
		Use:   "forget NAME|DIR",
		Short: "Stop offering a chain of this machine, without deleting it.",
		Long: `Forget the chain with this NAME, or the one in the data directory DIR, so that commands no longer list
it or ask whether you mean it. If it was your default, the choice is undone. The directory stays as it
is, and the machine remembers it again when you start its node or choose it.`,
		Example: "  lp2pnode chain forget our-lab\n  lp2pnode chain forget ~/restore-drill",
		RunE: func(_ *cobra.Command, args []string) error {
			one, err := c.env.findChain(args[0])
			if err != nil {
				return err
			}
			wasChosen, err := c.env.forget(one, args[0])
			if err != nil {
				return err
			}
			text := "Forgot %s. Nothing was deleted.\n"
			if wasChosen {
				text += "It was your default. " + noChoiceText
			}
			return c.showf(fields{"chain_id": one.ID, "data_dir": one.Dir, "was_chosen": wasChosen}, text, one.Dir)
		},
	})
}

// forget removes a directory from the list and from the choice. arg is how the user has named it.
func (e environment) forget(one localChain, arg string) (wasChosen bool, _ error) {
	usual := e.dataDir()
	list := userdir.ListFile(e.get)
	choice, err := e.choice()
	isChosen := userdir.Same(choice.Dir, one.Dir)
	switch {
	case err != nil: // writing the file again would drop the line that may be the choice
		return false, errUnreadableChoice(err)
	case !one.Exists && !isChosen && !userdir.IsListed(list, one.Dir):
		return false, errNoSuchChain(arg)
	case one.Exists && userdir.Same(one.Dir, usual):
		return false, usagef("%s is the default data directory, which cannot be forgotten: to keep commands from using it, "+
			"make another chain the default with %s", one.Dir, useCommand)
	}
	// A crash between the writes leaves the directory listed, so the command can be repeated.
	countsUnlisted := containsDir(slices.Concat(dirsBeside(usual), serviceDirs()), one.Dir)
	err = userdir.ChangeChoice(userdir.ChoiceFile(e.get), func(choice *userdir.Choice) {
		if userdir.Same(choice.Dir, one.Dir) {
			choice.Dir = ""
		}
		if countsUnlisted {
			choice.Forgotten = append(choice.Forgotten, one.Dir)
		}
	})
	if err != nil {
		return false, err
	}
	if err := e.endHandoverTo(one.Dir); err != nil {
		return false, err
	}
	return isChosen, userdir.Forget(list, one.Dir)
}

// findChain returns the listed chain with a name, or else describes the directory with that path.
func (e environment) findChain(arg string) (localChain, error) {
	chains := e.chainsWith(serviceDirs())
	name := input.Trim(arg)
	named := slices.DeleteFunc(slices.Clone(chains), func(one localChain) bool { return one.ID != name })
	switch {
	case name == "":
		return localChain{}, errNoSuchChain(arg)
	case len(named) == 1:
		return named[0], nil
	case len(named) > 1:
		var dirs []string
		for _, one := range named {
			dirs = append(dirs, shellQuote(one.Dir))
		}
		return localChain{}, usagef("several directories have a chain %s, so pass one of them: %s", name, strings.Join(dirs, ", or "))
	}
	path, err := filepath.Abs(arg)
	if err != nil {
		return localChain{}, asUsage(err)
	}
	if i := indexOfDir(chains, path); i >= 0 {
		return chains[i], nil
	}
	return describeChain(path), nil
}

func errNoSuchChain(arg string) error {
	return usagef("%.200q is neither the name nor the data directory of a chain of this machine; lp2pnode chain list shows them", arg)
}

// warnOfNamedDirectory says if a variable or a configuration file takes precedence over the choice.
func (c *cli) warnOfNamedDirectory() {
	values, err := c.settings.resolve()
	if dir := values["data-dir"]; err == nil && dir.source != fromDefault {
		fmt.Fprintf(c.err, "warning: %s is set, so commands use %s, whichever chain is the default\n", dir.at("data-dir"), printable(dir.text))
	}
}
