package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// A purpose is what a command needs a data directory or a node for.
type purpose string

const (
	toChange   purpose = ""         // a stopped directory, which is never guessed
	toStart    purpose = "start"    // a node, in the default directory
	toAsk      purpose = "ask"      // the running node
	toVerify   purpose = "verify"   // like toAsk, but the verdict names its source and stays the first line
	toSign     purpose = "sign"     // like toAsk, with a key that the node's chain admits
	toRead     purpose = "read"     // the directory of the user's running node, or else the default one
	toDiagnose purpose = "diagnose" // like toRead, also if the node belongs to another user
)

const purposeAnnotation = "purpose"

// withPurpose tells locate what a command does. A later call replaces the purpose.
func withPurpose(cmd *cobra.Command, p purpose) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[purposeAnnotation] = string(p)
	return cmd
}

// need is what a command asks of locate.
type need struct {
	purpose purpose

	// found and join set these two, because they bring a chain of their own.
	suffix   string                // names a directory beside the default one
	isTarget func(dir string) bool // recognises the directory of an earlier run
}

// location is what locate has chosen. The zero value leaves everything to the settings.
type location struct {
	dir    value         // replaces the default data directory, unless its text is ""
	params *chain.Params // replaces the built-in chain
	api    string        // replaces the default address of the API

	bringsChain bool         // the command is found or join
	others      []localChain // the user's chains outside the default directory

	nodeDir string                   // the data directory of the user's running node, if it has signing keys
	admits  func(chain.Address) bool // asks that node whether a key may write
	newKeys string                   // the data directory for new keys, if it is not the default one
	skipped []localChain             // the chains whose keys are not searched, because no node is followed

	errNode   error  // why no node can be chosen
	errChange error  // why no directory can be chosen for a change
	nameChain func() // says once which chain was chosen, if there are several; may be nil
}

// locateCommand runs before every command.
func (c *cli) locateCommand(cmd *cobra.Command, _ []string) {
	if cmd.Flags().Lookup("data-dir") != nil {
		c.locate(cmd.Context(), need{purpose: purpose(cmd.Annotations[purposeAnnotation])})
	}
}

// locate chooses the data directory, the keys and the node for every command. The options that a
// command reads afterwards have the result.
//
// What the user has named in a flag, a variable or the configuration file stays as it is. Otherwise a
// node starts in the default directory, a new chain goes beside an existing one, and the other
// commands follow the running node.
func (c *cli) locate(ctx context.Context, n need) {
	l := &c.settings.location
	*l = location{bringsChain: n.isTarget != nil}
	o, err := c.settings.options("data-dir", "ephemeral", "genesis")
	if err != nil || o.given("data-dir") { // the command reports the error
		return
	}
	usual := o.node.DataDir
	chains := localChains(usual)
	l.others = slices.DeleteFunc(slices.Clone(chains), func(one localChain) bool { return one.dir == usual })
	if l.bringsChain {
		if dir := directoryForChain(usual, n); dir != usual {
			l.dir = value{dir, fromFlag, "--data-dir"} // so that suggested commands name it
		}
		return
	}
	needsAnyNode := n.purpose == toSign || n.purpose == toDiagnose
	if n.purpose == toStart || o.ephemeral || len(chains) == 0 && !needsAnyNode {
		return
	}

	running, err := o.findNode(ctx, chains)
	isSilent := client.CodeOf(err) == client.CodeTimeout
	if !isSilent {
		l.errNode = err
	} else if n.purpose == toRead { // a command that needs the node reports its silence later
		fmt.Fprintf(c.err, "warning: the running node does not answer, so this command uses %s (pass --data-dir for another directory)\n", printable(usual))
	}
	if running != nil && running.isOwn && running.dir != usual && !slices.Contains(l.others, running.localChain) {
		l.others = append(l.others, running.localChain)
	}
	l.errChange = o.checkOneChain(chains, l.others)
	if l.errChange == nil && isSilent { // its directory may be anywhere
		l.errChange = fmt.Errorf("%s, so this command cannot tell which data directory you mean: stop that node, or pass --data-dir", oneLine(err))
	}
	if running == nil || o.given("genesis") && running.genesis != genesisHash(o.node.Params) {
		if n.purpose == toRead || n.purpose == toDiagnose {
			c.nameDefaultChain(usual, l.others)
		} else if running == nil {
			l.skipped = slices.DeleteFunc(slices.Clone(l.others), func(one localChain) bool { return !hasKeys(one.dir) })
		}
		return
	}

	l.api = running.otherAPI
	isAnother := func(one localChain) bool { return one.genesis != running.genesis }
	if n.purpose != toVerify && slices.ContainsFunc(chains, isAnother) {
		l.nameChain = sync.OnceFunc(func() { fmt.Fprintf(c.err, "Using %s.\n", running) })
	}
	if running.isOwn && running.dir != usual && hasKeys(running.dir) {
		l.nodeDir = running.dir
		l.admits = func(key chain.Address) bool {
			return brokenRule(running.api.CheckWriter(ctx, key)).Rule != chain.RuleWriter
		}
		if isBeside(usual, running.dir) { // a directory that the user has named gets keys only when it is named again
			l.newKeys = running.dir
		}
	}
	switch {
	case n.purpose == toRead && running.isOwn:
		l.dir = value{running.dir, fromDefault, "the running node"}
		l.sayChain()
	case n.purpose == toDiagnose && running.dir != "" && !o.given("genesis"):
		if params, err := running.api.Genesis(ctx); err == nil {
			l.dir, l.params = value{running.dir, fromDefault, "the running node"}, params
			l.sayChain()
		}
	}
}

// locateChain is locate for found and join. It reads the settings again.
func (c *cli) locateChain(ctx context.Context, suffix string, isTarget func(dir string) bool) error {
	c.locate(ctx, need{purpose: toStart, suffix: suffix, isTarget: isTarget})
	o, err := c.settings.options()
	if err == nil {
		*c.options = *o
	}
	return err
}

// sayChain names the chain of the running node, if the user has another one too.
func (l *location) sayChain() {
	if l.nameChain != nil {
		l.nameChain()
	}
}

// nameDefaultChain says that a command reads the default directory, if there are others.
func (c *cli) nameDefaultChain(usual string, others []localChain) {
	if len(others) == 0 {
		return
	}
	using := "the default data directory " + usual
	if hasChain(usual) {
		using = describeChain(usual).String()
	}
	fmt.Fprintf(c.err, "Using %s, unless you pass %s.\n", printable(using), dataDirChoices(others))
}

// checkOneChain returns an error unless the default directory is the only one that a change can mean.
func (o *options) checkOneChain(chains, others []localChain) error {
	competes := func(one localChain) bool { return !o.given("genesis") || one.genesis == genesisHash(o.node.Params) }
	if !slices.ContainsFunc(others, competes) {
		return nil
	}
	usual := "--data-dir " + shellQuote(o.node.DataDir) + " for a new directory"
	if len(chains) > 0 && chains[0].dir == o.node.DataDir {
		usual = dataDirChoices(chains[:1])
	}
	return usagef("this command changes a data directory, and there are several to choose from: pass %s, or %s", dataDirChoices(others), usual)
}

// dataDirChoices returns the flag that selects each chain.
func dataDirChoices(chains []localChain) string {
	var choices []string
	for _, one := range chains {
		choices = append(choices, printable("--data-dir "+shellQuote(one.dir)+" for "+one.name()))
	}
	return strings.Join(choices, ", or ")
}

// printOtherChains tells a user who starts the default chain how to start each of the others.
func (l *location) printOtherChains(out *printer) {
	for _, one := range l.others {
		if one.dir != l.dir.text {
			out.printf("\nThis machine also has %s. To run that chain instead, stop this node and type:\n\n    lp2pnode --data-dir %s\n", one.name(), shellQuote(one.dir))
		}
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
	if len(l.skipped) > 0 && (isMissingKey(err) || errors.Is(err, errSeveralKeys)) {
		return fmt.Errorf("%w; for the keys of another chain, pass %s", err, dataDirChoices(l.skipped))
	}
	if len(l.others) == 0 || client.CodeOf(err) != client.CodeNoNode {
		return err
	}
	return noNodeError{err, l.others}
}

// directoryForChain returns the directory of an earlier run of found or join. Without one, it returns the
// default directory or, if that has another chain, one beside it.
func directoryForChain(usual string, n need) string {
	free := ""
	for dir := usual; ; dir += "-" + n.suffix {
		if n.isTarget(dir) {
			return dir
		}
		if hasChain(dir) {
			continue
		}
		free = cmp.Or(free, dir)
		if dir != usual { // the default one may have been emptied since the earlier run
			return free
		}
	}
}

// client returns a client of the node that --api, LP2P_API or --config names, or else of the one that
// locate has found. If only a data directory is named, it is the node that uses it, and not another one
// of this machine.
func (o *options) client() (*client.Client, error) {
	addr, dir := o.values["api"], o.node.DataDir
	if addr.text == "off" {
		return nil, usagef("%s is off: pass the address of a node with --api", addr.at("api"))
	}
	if o.location.errNode != nil {
		return nil, o.location.errNode
	}
	if !o.given("api") && o.given("data-dir") {
		if holder, err := store.ReadHolder(vfs.Default, dir); err == nil && holder.API != "" {
			return o.clientAt(holder.API), nil
		}
		// A directory without a chain has only keys, which any node can serve.
		_, err := os.Stat(dir)
		if found, _ := store.Exists(dir, vfs.Default); o.isFlag("data-dir") && (found || errors.Is(err, fs.ErrNotExist)) {
			return nil, errNoNode(dir)
		}
	}
	o.location.sayChain()
	return o.clientAt(cmp.Or(o.location.api, reachable(addr.text))), nil
}

func errNoNode(dir string) error {
	return fmt.Errorf("no node with an API uses %s: start it with lp2pnode --data-dir %[1]s (first stop it if it runs with --api off), or name another node with --api", shellQuote(dir))
}

// requireOwnNode keeps a command from acting in the name of another node, if --data-dir names one
// that has a key but has never run.
func (o *options) requireOwnNode() error {
	dir := o.node.DataDir
	if _, err := os.Stat(filepath.Join(dir, "node.key")); err != nil || o.given("api") || !o.isFlag("data-dir") {
		return nil
	}
	if _, err := store.ReadHolder(vfs.Default, dir); err != nil {
		return errNoNode(dir)
	}
	return nil
}
