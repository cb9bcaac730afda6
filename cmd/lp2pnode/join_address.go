package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/group/openchain"
	"github.com/lp2pnode/lp2pnode/internal/group/trial"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/node"
)

// How long a node waits for a peer that hands out its chain. A start can do without one, but join cannot.
const (
	startPatience = 5 * time.Second
	joinPatience  = 10 * time.Second
)

// adoptsChain reports whether the node takes the chain of its bootstrap peers, because it has none yet or only
// a marked trial.
func (o *options) adoptsChain() bool {
	if len(o.node.Bootstrap) == 0 || o.genesisFile != "" || o.location.params != nil {
		return false
	}
	return o.ephemeral || !hasChain(o.node.DataDir) || hasMarkedTrial(o.node.DataDir)
}

// settleChain decides which chain a node starts on, prepares the data directory, and returns the settings for it.
// It checks the ports first, so that it neither waits nor writes if one of them is taken.
func (c *cli) settleChain(ctx context.Context, o *options, log *slog.Logger) (*options, error) {
	if err := o.checkPorts(); err != nil {
		return nil, err
	}
	switch {
	case o.adoptsChain():
		return c.adoptChain(ctx, o, log)
	case o.genesisFile == "" && hasMarkedTrial(o.node.DataDir): // nothing names a chain, so the choice stays open
		return o, nil
	}
	return o, o.takeChosenChain(log)
}

// adoptChain is settleChain for a node that asks its bootstrap peers. If none hands out a chain, the node starts on
// a marked trial.
func (c *cli) adoptChain(ctx context.Context, o *options, log *slog.Logger) (*options, error) {
	if dir := o.node.DataDir; hasMarkedTrial(dir) {
		switch err := replacementOf(dir, chain.Hash{}).Check(); {
		case errors.Is(err, trial.ErrKept):
			log.Info("this node stays on the built-in chain lan", "reason", err)
			return c.optionsFor(node.LANParams())
		case err != nil:
			return nil, directoryError(err)
		}
	}
	found, err := o.fetchChain(ctx, o.node.Bootstrap, startPatience)
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, openchain.ErrBeyondBounds):
		return nil, askForGenesis(err)
	case err != nil:
		log.Info("no bootstrap peer has handed out its chain, so this node starts on the built-in chain lan", "reason", err,
			"hint", "a restart asks again; until then, the node takes no transactions, unless a bootstrap peer turns out to be on lan too")
		if o, err = c.optionsFor(node.LANParams()); err != nil {
			return nil, err
		}
		return o, o.markTrial()
	}
	if err := cmp.Or(o.refuseSecondNode(found), refuseBeyondBounds(found)); err != nil {
		return nil, err
	}
	log.Info("joining the chain of a bootstrap peer", "chain", found.Params.ChainID, "genesis", genesisHash(found.Params), "entry", found.Entry.Text)
	if o, err = c.optionsFor(found.Params); err != nil {
		return nil, err
	}
	return o, o.takeChosenChain(log)
}

// optionsFor returns the settings for a chain that no genesis file of the user names.
func (c *cli) optionsFor(params chain.Params) (*options, error) {
	c.settings.location.params = &params
	return c.settings.options()
}

// refuseSecondNode names the stopped node of this machine that has the peer's chain already, unless the user has said
// where the new node goes. A directory in use does not count, because a node beside a running one is no accident.
func (o *options) refuseSecondNode(found openchain.Found) error {
	genesis := genesisHash(found.Params)
	if o.ephemeral || o.given("data-dir") || chainOf(o.node.DataDir) == genesis {
		return nil
	}
	for _, one := range o.env.localChains() {
		if one.Genesis == genesis && checkUnlocked(one.Dir) == nil {
			return usagef("%s has chain %s, which this machine already has in %s: add --data-dir %s to start that node, "+
				"or --data-dir %s for a second one, or make the first the default with %s",
				found.Entry.Text, found.Params.ChainID, one.Dir, shellQuote(one.Dir), shellQuote(o.node.DataDir), useCommand)
		}
	}
	return nil
}

// refuseBeyondBounds returns an error if only the user can choose the chain that a peer has handed out.
func refuseBeyondBounds(found openchain.Found) error {
	if err := openchain.CheckBounds(found.Params); err != nil {
		return askForGenesis(fmt.Errorf("%s: %w", found.Entry.Text, err))
	}
	return nil
}

func askForGenesis(beyondBounds error) error {
	return fmt.Errorf("cannot join %w; if you want that chain, get its genesis file from its operator, and pass it with --genesis", beyondBounds)
}

// fetchChain asks the nodes at some addresses for their chain. Its genesis file may be as large as any that the user has.
func (o *options) fetchChain(ctx context.Context, addresses []string, patience time.Duration) (openchain.Found, error) {
	entries, err := bootstrap.ParseEntries(addresses)
	if err != nil {
		return openchain.Found{}, err
	}
	known := []chain.Params{o.node.Params}
	for _, one := range o.env.localChains() {
		params, _ := chainIn(one.Dir)
		known = append(known, params)
	}
	return openchain.Fetch(ctx, entries, o.node.Agent, patience, known...)
}

// invitationLike matches an invitation, also a damaged one, and a peer id. Neither must be sent to DNS as a host name.
var invitationLike = regexp.MustCompile(`^(lp2pf?1|12D3Koo)[^.:]*$|^[^/]*[^./:,]{64}`)

// isPeerAddress reports whether the argument of join is meant as an address.
func isPeerAddress(text string) bool {
	token := input.Token(text)
	return token != "" && !invitationLike.MatchString(token)
}

// joinAddress is the command join for the address of a node.
func (p *participant) joinAddress(ctx context.Context, cmd *cobra.Command, address string) error {
	for _, name := range []string{"organisation", "confirm", "administrator", "rules"} {
		if cmd.Flags().Changed(name) {
			return usagef("--%s needs an invitation instead of an address, because a chain with organisations is not open", name)
		}
	}
	if err := checkBootstrap(address); err != nil {
		return usagef("this is not an invitation, nor an address: %w", err)
	}
	// If the default directory is taken, only the answer tells where api.token belongs, so probes wait for it.
	if o := p.options; o.given("data-dir") || !hasChain(o.node.DataDir) {
		defer o.beginAskingPeers(o.earlyAPI)()
	}
	found, err := p.options.fetchChain(ctx, []string{address}, joinPatience)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, openchain.ErrBeyondBounds):
		return askForGenesis(err)
	case errors.Is(err, openchain.ErrDeclined):
		return fmt.Errorf("cannot join %w; %s", err, openchain.InvitationAdvice)
	case err != nil:
		return fmt.Errorf("cannot join %w; check the address and its port, or if that network admits only members, %s", err, openchain.InvitationAdvice)
	}
	genesis := genesisHash(found.Params)
	if o := p.options; o.values["genesis"].text != "" && genesisHash(o.node.Params) != genesis {
		return usagef("%s has chain %s, genesis %s, but %s is another one: leave out the genesis file", found.Entry.Text, found.Params.ChainID, genesis.Short(), o.genesisFile)
	}
	var refusal error
	if p.options.values["genesis"].text == "" {
		refusal = refuseBeyondBounds(found)
	}
	if p.options.ephemeral {
		if refusal != nil {
			return refusal
		}
		p.settings.location.params = &found.Params
		p.settings.flags["bootstrap"].given = new(strings.Join(append([]string{address}, p.options.node.Bootstrap...), ","))
		return runNode(ctx, p.cli)
	}
	err = p.joinChain(ctx, destination{
		genesis: genesis, entries: []string{address}, source: found.Entry.Text + " has", refusal: refusal,
		prepare: func(o *options) (chain.Params, error) { return found.Params, o.saveChain(found) },
		check:   func(chain.Params) error { return nil },
	})
	if err != nil {
		return err
	}
	return runNode(ctx, p.cli)
}

// saveChain writes the chain that a peer has handed out to a data directory that has none.
func (o *options) saveChain(found openchain.Found) error {
	if err := cmp.Or(stopFirst(o.checkUnlocked()), o.tryPorts()); err != nil {
		return err
	}
	dir := o.node.DataDir
	if err := founding.CheckChain(vfs.Default, dir, chain.Hash{}); err != nil {
		return directoryError(err)
	}
	if _, err := node.Address(o.node); err != nil { // it creates the directory
		return directoryError(err)
	}
	book := filepath.Join(dir, bootstrap.BookName) // for a node that stops before it has connected
	if err := bootstrap.Remember(vfs.Default, book, found.Peer, time.Now()); err != nil {
		return directoryError(err)
	}
	return directoryError(node.Join(vfs.Default, dir, found.Params, nil))
}

// chainSettings belong to the chain or the identity of a node, and not to its machine.
var chainSettings = []string{"genesis", "trust", "members-only", "record-rate", "mine-empty", "miner-address", "node-key-agent"}

// switchCommand returns a node.Config.JoinCommand. The command keeps the user's ports and other settings
// of this machine, and overrides those that belong to the present chain.
func (o *options) switchCommand() func(address string, genesis chain.Hash) string {
	var flags string
	var overridesTrust bool
	if o.configFile != "" {
		flags = " --config " + shellQuote(o.configFile)
	}
	for _, row := range o.settings() {
		isOfChain := slices.Contains(chainSettings, row.name)
		switch v := o.values[row.name]; {
		case row.name == "bootstrap", row.name == "data-dir", o.ephemeral && v.text == ephemeralAPI:
		case row.name == "trust":
			overridesTrust = v.text != "" && (v.source == fromFile || v.source == fromEnvironment)
		case isOfChain && v.source != fromFlag && v.text != row.def && o.given(row.name):
			flags += " --" + row.name + "=" + row.def
		case !isOfChain && (v.source == fromFlag || v.source == fromDirectory): // That file stays behind.
			flags += row.asFlag(v.text)
		}
	}
	otherDir := ""
	switch {
	case o.ephemeral || !o.given("data-dir"): // join chooses the directory
	case o.env.inContainer(): // it can write only to its volume
		otherDir = o.node.DataDir + string(filepath.Separator)
	default:
		otherDir = o.node.DataDir + "-"
	}
	return func(address string, genesis chain.Hash) string {
		command := "lp2pnode join " + quoteSetting(address)
		if otherDir != "" {
			command += " --data-dir " + shellQuote(otherDir+directorySuffix(genesis))
		}
		if overridesTrust { // The flag cannot be empty, and none does not suit validators, but every chain contains its genesis block.
			command += " --trust " + genesis.String()
		}
		return command + flags
	}
}
