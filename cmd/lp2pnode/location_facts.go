package main

import (
	"context"
	"net/url"
	"path/filepath"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/cmd/internal/locate"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
)

// searchTimeout is how long locate waits for a node of this machine, so that a node that hangs does not
// block the commands that work without one. With several chains, it waits as long as for any request.
const searchTimeout = 5 * time.Second

// machineFacts is what the disk and the nodes of this machine have told a command. It decides nothing.
type machineFacts struct {
	locate.Facts
	clients   map[string]*client.Client // by the API of each node in Facts
	errChoice error                     // why the choice cannot be read
	errSilent error                     // why Answer is Silence
	timedOut  []string                  // the API of each node that has not answered in time
}

// askStatus is localStatus, and notes a node that does not answer in time, so that a command which can do without it waits only once.
func (f *machineFacts) askStatus(ctx context.Context, api *client.Client) (*client.Status, error) {
	hadTime := ctx.Err() == nil // Several nodes may share one deadline.
	status, err := localStatus(ctx, api)
	if hadTime && client.CodeOf(err) == client.CodeTimeout {
		f.timedOut = append(f.timedOut, api.URL())
	}
	return status, err
}

// target is the chain that found or join brings.
type target struct {
	suffix  string                // names a directory beside the default one
	matches func(dir string) bool // recognises the directory of an earlier run
}

// gatherFacts returns the facts that the decision for a purpose needs. to may be nil.
func (o *options) gatherFacts(ctx context.Context, p locate.Purpose, to *target) machineFacts {
	f := machineFacts{
		clients:   map[string]*client.Client{},
		NamesDir:  o.given("data-dir"),
		NamesAPI:  o.given("api"),
		Ephemeral: o.ephemeral,
	}
	if o.given("genesis") {
		f.Genesis = genesisHash(o.node.Params)
	}
	if f.NamesDir {
		return f
	}
	f.addDirectories(o.env, o.node.DataDir)
	if to != nil {
		f.addTargets(*to)
	}
	if f.NeedsNode(p) {
		f.addNodes(ctx, o)
	}
	return f
}

func (f *machineFacts) addDirectories(env environment, usual string) {
	f.Default = localChain{Dir: usual, HasKeys: usual != "" && hasKeys(usual)}
	f.Others = env.localChains()
	if len(f.Others) > 0 && f.Others[0].Dir == env.dataDir() {
		f.Default = f.Others[0]
		f.Others = f.Others[1:]
	}
	choice, err := env.choice()
	switch {
	case err != nil:
		f.errChoice = err
		f.Chosen = &localChain{} // like one that has vanished
	case choice.Dir != "":
		f.ChoseEnded = choice.HadEnded
		f.IsImplied = choice.IsImplied
		f.Chosen = f.known(choice.Dir)
		if f.Chosen == nil {
			f.Chosen = &localChain{Dir: choice.Dir}
		}
	}
}

// known returns the fact about the directory to which a path leads, or nil if it has no known chain.
func (f *machineFacts) known(dir string) *localChain {
	if f.Default.Exists && userdir.Same(f.Default.Dir, dir) {
		return &f.Default
	}
	if i := indexOfDir(f.Others, dir); i >= 0 {
		return &f.Others[i]
	}
	return nil
}

// addTargets marks the directories of earlier runs, and adds the places up to the first free one beside the
// default directory. That one may have been emptied since an earlier run, so it does not end the search.
func (f *machineFacts) addTargets(to target) {
	f.Default.IsInUse = f.Default.Exists && checkUnlocked(f.Default.Dir) != nil
	for i, one := range f.Others {
		f.Others[i].IsTarget = to.matches(one.Dir)
		f.Others[i].IsInUse = f.Others[i].IsTarget && checkUnlocked(one.Dir) != nil
	}
	for dir := f.Default.Dir; ; dir += "-" + to.suffix {
		place := localChain{Dir: dir, Exists: hasChain(dir), IsTarget: to.matches(dir)}
		f.Places = append(f.Places, place)
		if place.IsTarget || !place.Exists && dir != f.Default.Dir {
			return
		}
	}
}

// addNodes asks the nodes of this machine, as far as the decision needs them.
func (f *machineFacts) addNodes(ctx context.Context, o *options) {
	if f.NeedsOnlyChosenNode() {
		f.askChosenNode(ctx, o)
		if f.NeedsOnlyChosenNode() { // unless its node has just said that the ledger has ended
			return
		}
		f.Running = nil
	}
	if isList(o.values["api"].text) { // none of several nodes lends its directory or its keys
		return
	}
	api := o.quietClientAt(reachable(o.values["api"].text))
	at, err := url.Parse(api.URL())
	if err != nil || !isLocalHost(at.Hostname()) {
		return
	}
	if len(f.Chains()) < 2 { // among several, missing a busy node would select the wrong chain
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, searchTimeout)
		defer cancel()
	}
	stop := o.warnings.explainWait(ctx, api)
	f.askAddress(ctx, api)
	stop()
	if !f.NeedsOtherNodes() {
		return
	}
	for _, one := range f.Chains() {
		if !f.Admits(one) {
			continue
		}
		if n, err := f.askNodeOf(ctx, o, one.Dir); n != nil && err == nil {
			n.IsAtAddress = n.API == at.String() // it only needs the token of its directory
			f.Running = append(f.Running, *n)
		}
	}
}

// askChosenNode counts a node that is slow or busy as running, so that the command waits for it as with --data-dir.
func (f *machineFacts) askChosenNode(ctx context.Context, o *options) {
	if !f.Chosen.Exists {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, searchTimeout)
	defer cancel()
	if n, err := f.askNodeOf(ctx, o, f.Chosen.Dir); n != nil && !client.Refused(err) {
		f.Running = append(f.Running, *n)
	}
}

// askNodeOf returns the node that a known directory names as its user, or nil if there is none. With an
// error, that node has not confirmed it.
func (f *machineFacts) askNodeOf(ctx context.Context, o *options, dir string) (*locate.Node, error) {
	holder, err := store.ReadHolder(vfs.Default, dir)
	one := f.known(dir)
	if err != nil || holder.API == "" || one == nil {
		return nil, nil
	}
	api := o.quietClientAt(holder.API)
	api.UseLocalToken(dir)
	status, err := f.askStatus(ctx, api)
	if err == nil {
		if !status.Started.Equal(holder.Started) { // a crash leaves the file behind
			return nil, nil
		}
		one.HasEnded = status.Ended != nil
	}
	if err == nil || f.clients[holder.API] == nil {
		f.clients[holder.API] = api
	}
	return &locate.Node{Chain: *one, IsOwn: userdir.Owns(dir), API: holder.API}, err
}

// askAddress describes what answers at the API address. A node in a container reports a path that means
// something else here, so the time of its start has to match the directory.
func (f *machineFacts) askAddress(ctx context.Context, api *client.Client) {
	status, err := f.askStatus(ctx, api)
	switch {
	case client.CodeOf(err) == client.CodeTimeout:
		f.Answer = locate.Silence
		f.errSilent = err
	case !client.Refused(err):
		f.Answer = locate.Somebody
	}
	if err != nil {
		return
	}
	n := &locate.Node{
		Dir: status.DataDir, Exists: true, ID: status.ChainID, Genesis: status.Genesis,
		IsTrial: hasTrialName(status.ChainID), HasEnded: status.Ended != nil,
	}
	if filepath.IsAbs(n.Dir) && userdir.Owns(n.Dir) {
		holder, err := store.ReadHolder(vfs.Default, n.Dir)
		n.IsOwn = err == nil && holder.Started.Equal(status.Started)
	}
	if n.IsOwn {
		n.HasKeys = hasKeys(n.Dir)
		if one := f.known(n.Dir); one != nil {
			n.Dir = one.Dir
			one.HasEnded = n.HasEnded
		}
	}
	f.AtAddress = n
	f.clients[n.API] = api
}
