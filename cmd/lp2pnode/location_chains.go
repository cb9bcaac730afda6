package main

import (
	"context"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
)

// searchTimeout is how long locate waits for a node of this machine, so that a node that hangs does not
// block the commands that work without one. With several chains, it waits as long as for any request.
const searchTimeout = 5 * time.Second

// localChain is a chain in a data directory of this machine.
type localChain struct {
	dir     string
	id      string // "" if the genesis file cannot be read
	genesis chain.Hash
}

var trialGenesis = sync.OnceValue(func() chain.Hash { return genesisHash(node.LANParams()) })

// isTrial reports whether a genesis is that of the built-in chain.
func isTrial(genesis chain.Hash) bool { return genesis == trialGenesis() }

// isTrial also counts a variant of the built-in chain that has kept its name.
func (l localChain) isTrial() bool { return l.id == node.LANParams().ChainID }

func describeChain(dir string) localChain {
	params, genesis := chainIn(dir)
	return localChain{dir, params.ChainID, genesis}
}

func (l localChain) name() string {
	if l.id == "" {
		return "a chain without a readable genesis file"
	}
	return "chain " + l.id
}

func (l localChain) String() string { return printable(l.name() + " in " + l.dir) }

// chainIn returns the chain of a data directory, or nothing if it has none.
func chainIn(dir string) (params chain.Params, genesis chain.Hash) {
	params, err := node.ReadGenesis(vfs.Default, dir)
	if err == nil {
		genesis = genesisHash(params)
	}
	return params, genesis
}

// hasChain also counts a damaged genesis file, and a directory of the first release, which has none.
func hasChain(dir string) bool {
	stored, _ := store.Exists(dir, vfs.Default)
	_, err := vfs.Default.Stat(filepath.Join(dir, node.GenesisFile))
	return stored || err == nil
}

// isBeside reports whether a directory has a name like those that found and join choose.
func isBeside(usual, dir string) bool {
	return filepath.Dir(dir) == filepath.Dir(usual) && strings.HasPrefix(dir, usual+"-")
}

// localChains returns the chain of the default directory, followed by those beside it and the remembered
// ones. A backup beside it has no node key, so it does not count.
func (e environment) localChains() (chains []localChain) {
	usual := e.dataDir()
	if usual == "" {
		return nil
	}
	add := func(dir string) {
		if !slices.ContainsFunc(chains, func(one localChain) bool { return userdir.Same(one.dir, dir) }) {
			chains = append(chains, describeChain(dir))
		}
	}
	if hasChain(usual) {
		add(usual)
	}
	entries, _ := os.ReadDir(filepath.Dir(usual)) // a parent that cannot be listed shows no other chain
	for _, entry := range entries {
		dir := filepath.Join(filepath.Dir(usual), entry.Name())
		if !isBeside(usual, dir) || !hasChain(dir) {
			continue
		}
		if _, err := os.Stat(filepath.Join(dir, "node.key")); err == nil {
			add(dir)
		}
	}
	for _, dir := range userdir.Remembered(userdir.ListFile(e.get), hasChain) {
		add(dir)
	}
	return chains
}

// runningNode is a node of this machine that has answered. Its directory is "" if it reports none.
type runningNode struct {
	localChain
	api      *client.Client
	otherAPI string // its URL, if it was not found at the address of the settings
	isOwn    bool   // the directory belongs to this user, and this node uses it

	passedOver bool // another node answers at the default address
}

func (n *runningNode) String() string {
	if n.isOwn {
		return n.localChain.String()
	}
	return printable(n.name() + " at " + n.api.Redacted())
}

// findNode returns the node of this machine at the API's address. If the default address has no node of
// this user, one that runs one of the chains comes first. The result is nil if there is no node,
// and it is an error if there are several, or if the node at the address does not answer in time.
func (o *options) findNode(ctx context.Context, chains []localChain) (*runningNode, error) {
	if isList(o.values["api"].text) { // none of several nodes lends its directory or its keys
		return nil, nil
	}
	if len(chains) < 2 { // among several, missing a busy node would select the wrong chain
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, searchTimeout)
		defer cancel()
	}
	api := o.quietClientAt(reachable(o.values["api"].text))
	at, err := url.Parse(api.URL())
	if err != nil || !isLocalHost(at.Hostname()) {
		return nil, nil
	}
	found, err := askWhichNode(ctx, api)
	if client.CodeOf(err) == client.CodeTimeout {
		return nil, err
	}
	if o.given("api") || found != nil && found.isOwn {
		return found, nil // the command reports a node that does not answer
	}
	hasStranger := !client.Refused(err)
	var running []localChain
	for _, one := range chains {
		holder, err := store.ReadHolder(vfs.Default, one.dir)
		if err != nil || holder.API == "" || o.given("genesis") && one.genesis != genesisHash(o.node.Params) {
			continue
		}
		api := o.quietClientAt(holder.API)
		api.UseLocalToken(one.dir)
		status, err := api.Status(ctx)
		if err == nil && status.Started.Equal(holder.Started) { // a crash leaves the file behind
			found = &runningNode{localChain: one, api: api, otherAPI: holder.API, isOwn: userdir.Owns(one.dir)}
			if holder.API == at.String() { // it only needs the token of its directory
				return found, nil
			}
			found.passedOver = hasStranger
			running = append(running, one)
		}
	}
	if len(running) > 1 {
		return nil, usagef("several nodes are running, and none of them at %s: pass %s", defaultAPI, dataDirChoices(running))
	}
	return found, nil
}

// askWhichNode describes the node behind a client. A node in a container reports a path that means
// something else here, so the time of its start has to match the directory.
func askWhichNode(ctx context.Context, api *client.Client) (*runningNode, error) {
	status, err := localStatus(ctx, api)
	if err != nil {
		return nil, err
	}
	n := &runningNode{localChain: localChain{status.DataDir, status.ChainID, status.Genesis}, api: api}
	if filepath.IsAbs(n.dir) && userdir.Owns(n.dir) {
		holder, err := store.ReadHolder(vfs.Default, n.dir)
		n.isOwn = err == nil && holder.Started.Equal(status.Started)
	}
	return n, nil
}
