package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
)

// What a command needs a data directory or a node for.
const (
	toChange   = locate.Change
	toStart    = locate.Start
	toJoin     = locate.Join
	toAsk      = locate.Ask
	toVerify   = locate.Verify
	toSign     = locate.Sign
	toRead     = locate.Read
	toDiagnose = locate.Diagnose
)

const purposeAnnotation = "purpose"

// withPurpose tells locate what a command does. A later call replaces the purpose.
func withPurpose(cmd *cobra.Command, p locate.Purpose) *cobra.Command {
	return annotate(cmd, purposeAnnotation, string(p))
}

func annotate(cmd *cobra.Command, key, value string) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[key] = value
	return cmd
}

func purposeOf(cmd *cobra.Command) locate.Purpose {
	return locate.Purpose(cmd.Annotations[purposeAnnotation])
}

// location is what package locate has decided for the command that runs. The zero value leaves everything
// to the settings.
type location struct {
	locate.Decision
	purpose   locate.Purpose
	target    *target // nil unless the command is found or join
	facts     machineFacts
	isDecided bool

	params    *chain.Params            // replaces the built-in chain
	admits    func(chain.Address) bool // asks the followed node whether a key may write
	nameChain func()                   // says once which node the command follows; may be nil
	namesake  *localChain              // see missedNamesake
}

// locateCommand runs before every command.
func (c *cli) locateCommand(cmd *cobra.Command, _ []string) {
	if cmd.Flags().Lookup("data-dir") == nil {
		return
	}
	p := purposeOf(cmd)
	c.locate(cmd.Context(), p, nil)
	if l := c.settings.location; p == toDiagnose && !l.facts.NamesDir && l.Node == nil && !l.facts.Default.Exists {
		sayServices(c.err, l.facts.Default.Dir)
	}
	warnsInLog := p == toStart || p == toJoin
	if l := c.settings.location; l.namesake != nil && !warnsInLog && p != toVerify { // a verdict stays the first line
		fmt.Fprintf(c.err, "warning: %s: %s\n", missedNamesakeText, printable(l.namesakeFix()))
	}
}

// locate chooses the data directory, the keys and the node. The options that a command reads afterwards
// have the result. Only found and join have a target.
func (c *cli) locate(ctx context.Context, p locate.Purpose, to *target) {
	l := &c.settings.location
	*l = location{purpose: p, target: to}
	o, err := c.settings.options(locatingSettings...)
	if err != nil { // the command reports the error
		return
	}
	l.namesake = o.missedNamesake()
	l.facts = o.gatherFacts(ctx, p, to)
	l.Decision = locate.Decide(l.facts.Facts, p)
	l.isDecided = true
	if p == toDiagnose && l.Origin == locate.FromNode {
		// The directory of another user may be unreadable, so the node has to say which chain it has.
		if l.params, err = l.nodeClient().Genesis(ctx); err != nil {
			l.params = nil
			l.Decision = locate.Decide(l.facts.Facts, toRead)
		}
	}
	if l.Node == nil {
		return
	}
	api := l.nodeClient()
	l.admits = func(key chain.Address) bool { return isAdmitted(ctx, api, key) }
	if l.NamesNode {
		name := describeNode(l.Node, api)
		l.nameChain = sync.OnceFunc(func() { fmt.Fprintf(c.err, "Using %s.\n", name) })
	}
	if readsDirectory := p == toRead || p == toDiagnose; readsDirectory && l.Origin == locate.FromNode {
		l.sayChain()
	}
}

// locateChain is locate for found and join. It reads the settings again.
func (c *cli) locateChain(ctx context.Context, suffix string, isTarget func(dir string) bool) error {
	c.locate(ctx, toJoin, &target{suffix, isTarget})
	o, err := c.settings.options()
	if err != nil {
		return err
	}
	isSameAPI := o.listensLike(c.options)
	*c.options = *o
	if o.earlyAPI != nil && !isSameAPI { // The chain's directory has settings of its own.
		c.closeEarlyAPI()
		c.openEarlyAPI(ctx)
	}
	return nil
}

// dirSetting returns the value that replaces the default data directory, if there is one.
func (l *location) dirSetting() (_ value, replaces bool) {
	switch l.Origin {
	case locate.FromChoice:
		if l.facts.IsImplied {
			return value{l.Dir, fromDefault, "lp2pnode found or join"}, true
		}
		return value{l.Dir, fromDefault, "lp2pnode chain use"}, l.Dir != ""
	case locate.FromNode:
		return value{l.Dir, fromDefault, "the running node"}, true
	case locate.FromCommand:
		return value{l.Dir, fromFlag, "--data-dir"}, true // so that suggested commands name it
	}
	return value{}, false
}

// nodeAPI returns the URL that replaces the default address of the API, or "".
func (l *location) nodeAPI() string {
	if l.Node == nil {
		return ""
	}
	return l.Node.API
}

// nodeClient returns the client by which the followed node was found.
func (l *location) nodeClient() *client.Client { return l.facts.clients[l.Node.API] }

// hasNoNode reports whether it is known that the chain which the user means has no running node.
func (l *location) hasNoNode() bool { return l.NoNode != "" && l.NoNode != locate.SeveralNodes }

// clientOfAnyHistory returns a client of the node that --api, LP2P_API or --config names, or else of the one that
// locate has found. If only a data directory is named, it is the node that uses it, and not another one
// of this machine. Its reads accept any recovery, so commands use options.client instead.
func (o *options) clientOfAnyHistory(ctx context.Context) (*client.Client, error) {
	addr, dir := o.values["api"], o.node.DataDir
	if addr.text == "off" {
		return nil, usagef("%s is off: pass the address of a node with --api", addr.at("api"))
	}
	if err := o.location.checkNode(); err != nil {
		return nil, err
	}
	address := cmp.Or(o.location.nodeAPI(), mapAddresses(addr.text, reachable))
	if o.namesOnlyDirectory() {
		if holder, err := store.ReadHolder(vfs.Default, dir); err == nil && holder.API != "" {
			return o.clientOfDirectory(ctx, holder.API)
		}
		if isOfNode(dir) {
			return o.clientOfStartingNode(ctx, address)
		}
		if _, err := os.Stat(keysIn(dir).Dir()); errors.Is(err, fs.ErrPermission) {
			return o.clientOfUnreadableDirectory(ctx, address)
		}
		if !isOfWriter(dir) {
			return nil, errNoNode(dir)
		}
	}
	o.location.sayChain()
	if err := o.env.checkTokens(address); err != nil {
		return nil, err
	}
	api := o.clientAt(address)
	if o.genesisFile != "" {
		api.PreferChain(genesisHash(o.node.Params))
	}
	return api, nil
}

func (o *options) namesOnlyDirectory() bool { return !o.given("api") && o.given("data-dir") }

// chainOfDirectory returns the chain that a node must have to stand for the node of the data directory. Nothing is required
// if the user has given an address, or if the directory has only keys or the trial.
func (o *options) chainOfDirectory() (_ localChain, isRequired bool) {
	if !o.namesOnlyDirectory() {
		return localChain{}, false
	}
	own := describeChain(o.node.DataDir)
	return own, own.Genesis != chain.Hash{} && !own.IsTrial
}

// isOfNode reports whether a node has used a data directory, or is about to. A starting node writes its token first.
func isOfNode(dir string) bool {
	return hasChain(dir) || exists(filepath.Join(dir, datadir.NodeKeyName)) || exists(filepath.Join(dir, tokenName))
}

// isOfWriter reports whether a data directory has only keys, so that any node can serve it.
func isOfWriter(dir string) bool { return !isOfNode(dir) && exists(keysIn(dir).Dir()) }

// clientOfUnreadableDirectory is for the directory of another user, such as that of a service. Only the node at the default
// address can say that it uses the directory.
func (o *options) clientOfUnreadableDirectory(ctx context.Context, address string) (*client.Client, error) {
	dir := o.node.DataDir
	status, err := o.awaitStatus(ctx, client.New(address)) // It has no token, because the node may be another one.
	if err == nil && userdir.Same(status.DataDir, dir) {
		return o.clientAt(address), nil
	}
	return nil, cmp.Or(ctx.Err(), fmt.Errorf("cannot read %s to find its node: run the command as the directory's owner, or name the node with --api", shellQuote(dir)))
}

// clientOfDirectory is clientAt for the address in node.json. It fails if another node answers there, which may have taken
// the port since the directory's node crashed. A writer checks the chain again before it signs, because it may wait for a
// node that answers only later.
func (o *options) clientOfDirectory(ctx context.Context, address string) (*client.Client, error) {
	if !o.namesOnlyDirectory() {
		return o.clientAt(address), nil
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	api := o.quietClientAt(address) // It sends a token only after status 401.
	stop := o.warnings.explainWait(ctx, api)
	status, err := o.location.facts.askStatus(ctx, api)
	stop()
	if err != nil {
		return o.clientAt(address), nil // The command itself reports a node that does not answer, or waits for it.
	}
	return o.clientIfOwn(api, status)
}

// clientOfStartingNode is for a directory whose node is stopped, or has not written node.json yet. A starting node holds
// requests until it has written that file, so the answer at the default address shows which it is.
func (o *options) clientOfStartingNode(ctx context.Context, address string) (*client.Client, error) {
	api := client.New(address) // It has no token, because the node may be another one.
	status, err := o.awaitStatus(ctx, api)
	if err == nil {
		return o.clientIfOwn(api, status)
	}
	if holder, err := store.ReadHolder(vfs.Default, o.node.DataDir); err == nil && holder.API != "" {
		return o.clientOfDirectory(ctx, holder.API)
	}
	if ctx.Err() != nil || client.CodeOf(err) == client.CodeTimeout {
		return nil, err
	}
	return nil, errNoNode(o.node.DataDir)
}

func (o *options) awaitStatus(ctx context.Context, api *client.Client) (*client.Status, error) {
	stop := o.warnings.explainWait(ctx, api)
	defer stop()
	return api.Status(ctx)
}

// clientIfOwn returns a client of the node that has sent a status, if the data directory names that node as its user.
// A node in a container has another path for its directory, so the time of its start identifies it.
func (o *options) clientIfOwn(api *client.Client, status *client.Status) (*client.Client, error) {
	dir := o.node.DataDir
	if own, isRequired := o.chainOfDirectory(); isRequired && status.Genesis != own.Genesis {
		return nil, errOtherChain(dir, api, status.ChainID)
	}
	holder, err := store.ReadHolder(vfs.Default, dir) // The node may have started while the request waited.
	if err != nil || holder.API == "" || !holder.Started.Equal(status.Started) {
		return nil, fmt.Errorf("%w; the node at %s is another one", errNoNode(dir), api.Redacted())
	}
	return o.clientAt(holder.API), nil
}

func errOtherChain(dir string, api *client.Client, chainID string) error {
	return fmt.Errorf("%w; the node at %s keeps another chain, %s", errNoNode(dir), api.Redacted(), printable(chainID))
}

func errNoNode(dir string) error {
	return fmt.Errorf("no node with an API uses %s: start it with lp2pnode --data-dir %[1]s (first stop it if it runs with --api off), or name another node with --api", shellQuote(dir))
}
