package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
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
	"github.com/lp2pnode/lp2pnode/internal/userdir"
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

	nodeDir string                   // the data directory of the user's running node, if it has signing keys or gets the new ones
	admits  func(chain.Address) bool // asks that node whether a key may write
	skipped []localChain             // the chains whose keys are not searched, because no node is followed

	errNode   error  // why no node can be chosen
	errRead   error  // why the default directory cannot be taken for granted
	errChange error  // why no directory can be chosen for a change
	nameChain func() // says once which chain was chosen, if there are several; may be nil
	nameUsual string // says that the command falls back on the default directory, if there are others
}

func purposeOf(cmd *cobra.Command) purpose { return purpose(cmd.Annotations[purposeAnnotation]) }

// locateCommand runs before every command.
func (c *cli) locateCommand(cmd *cobra.Command, _ []string) {
	if cmd.Flags().Lookup("data-dir") != nil {
		c.locate(cmd.Context(), need{purpose: purposeOf(cmd)})
	}
}

// locate chooses the data directory, the keys and the node for every command. The options that a
// command reads afterwards have the result.
//
// What the user has named in a flag, a variable or the configuration file stays as it is. Otherwise a
// node starts in the default directory, and a new chain goes beside an existing one. The other commands
// follow the running node, or else take the default directory, unless that has only the trial.
func (c *cli) locate(ctx context.Context, n need) {
	l := &c.settings.location
	*l = location{bringsChain: n.isTarget != nil}
	o, err := c.settings.options("data-dir", "ephemeral", "genesis")
	if err != nil || o.given("data-dir") { // the command reports the error
		return
	}
	usual := o.node.DataDir
	chains := c.env.localChains()
	l.others = slices.DeleteFunc(slices.Clone(chains), func(one localChain) bool { return one.dir == usual })
	if l.bringsChain {
		dir := directoryForChain(usual, n)
		known := slices.IndexFunc(l.others, func(one localChain) bool { return n.isTarget(one.dir) && checkUnlocked(one.dir) == nil })
		wouldBeSecondNode := known >= 0 && dir != usual && !n.isTarget(dir)
		if wouldBeSecondNode {
			dir = l.others[known].dir
		}
		if dir != usual {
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
	if !isSilent && n.purpose != toVerify { // a verdict does not depend on a node that nobody has named
		l.errNode = err
	}
	ownsOther := running != nil && running.isOwn && !userdir.Same(running.dir, usual)
	if ownsOther && !slices.ContainsFunc(l.others, func(one localChain) bool { return userdir.Same(one.dir, running.dir) }) {
		l.others = append(l.others, running.localChain)
	}
	l.weighDefault(o, func(dir string) bool { return isBeside(usual, dir) || ownsOther && userdir.Same(dir, running.dir) })
	if isSilent { // its directory may be anywhere, and a command that needs the node reports its silence later
		l.errChange = cmp.Or(l.errChange, fmt.Errorf("%s, so this command cannot tell which data directory you mean: stop that node, or pass --data-dir", oneLine(err)))
		if n.purpose == toRead {
			l.nameUsual = fmt.Sprintf("warning: the running node does not answer, so this command uses %s (pass --data-dir for another directory)\n", printable(usual))
		}
	}
	if running == nil {
		l.skipped = slices.DeleteFunc(slices.Clone(l.others), func(one localChain) bool { return !hasKeys(one.dir) })
		return
	}
	if !o.given("genesis") || running.genesis == genesisHash(o.node.Params) {
		c.follow(ctx, running, n.purpose, chains, o.given("genesis"))
	}
}

// follow directs a command to the running node, and to its directory and keys if it is the user's.
func (c *cli) follow(ctx context.Context, running *runningNode, p purpose, chains []localChain, hasGenesis bool) {
	l := &c.settings.location
	l.api = running.otherAPI
	isElsewhere := running.isOwn && !userdir.Same(running.dir, c.env.dataDir())
	lendsKeys := isElsewhere && hasKeys(running.dir)
	isAnother := func(one localChain) bool { return one.genesis != running.genesis }
	isAmbiguous := slices.ContainsFunc(chains, isAnother) || running.passedOver || p == toRead && lendsKeys
	if p != toVerify && isAmbiguous {
		l.nameChain = sync.OnceFunc(func() { fmt.Fprintf(c.err, "Using %s.\n", running) })
	}
	if lendsKeys || isElsewhere && isAmbiguous && p == toRead {
		l.nodeDir = running.dir
		l.admits = func(key chain.Address) bool {
			return brokenRule(running.api.CheckWriter(ctx, key)).Rule != chain.RuleWriter
		}
	}
	switch {
	case p == toRead && running.isOwn:
	case p == toDiagnose && running.dir != "" && !hasGenesis:
		params, err := running.api.Genesis(ctx)
		if err != nil {
			return
		}
		l.params = params
	default:
		return
	}
	l.dir = value{running.dir, fromDefault, "the running node"}
	l.errRead = nil
	l.nameUsual = ""
	l.sayChain()
}

// weighDefault decides whether a command may fall back on the default directory. It may not if that has
// only the trial while the user has another chain. Nor may it change that directory while one for which
// isRival is true could be meant.
func (l *location) weighDefault(o *options, isRival func(dir string) bool) {
	if len(l.others) == 0 {
		return
	}
	usual := describeChain(o.node.DataDir)
	using := "the default data directory " + printable(usual.dir)
	choice := "--data-dir " + shellQuote(usual.dir) + " for a new directory"
	if hasChain(usual.dir) {
		using = usual.String()
		choice = dataDirChoices([]localChain{usual})
	}
	l.nameUsual = fmt.Sprintf("Using %s, unless you pass %s.\n", using, dataDirChoices(l.others))
	for _, one := range l.others {
		if o.given("genesis") && one.genesis != genesisHash(o.node.Params) {
			continue
		}
		outranksTrial := usual.isTrial() && !one.isTrial()
		if outranksTrial {
			l.errRead = usagef("this command uses a data directory, and there are several to choose from: pass %s, or %s", dataDirChoices(l.others), choice)
		}
		if outranksTrial || isRival(one.dir) {
			l.errChange = usagef("this command changes a data directory, and there are several to choose from: pass %s, or %s", dataDirChoices(l.others), choice)
		}
	}
}

// useDirectory comes before a command reads the data directory. It returns an error if the user has to
// choose one, and says if the command takes the default one although there are others.
func (l *location) useDirectory(stderr io.Writer) error {
	if l.errRead == nil {
		fmt.Fprint(stderr, l.nameUsual)
		l.nameUsual = ""
	}
	return l.errRead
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
	address := cmp.Or(o.location.api, mapAddresses(addr.text, reachable))
	if err := o.env.checkTokens(address); err != nil {
		return nil, err
	}
	api := o.clientAt(address)
	if o.genesisFile != "" {
		api.PreferChain(genesisHash(o.node.Params))
	}
	return api, nil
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
