package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/multiformats/go-multiaddr"
	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/internal/group/adoption"
	"github.com/lp2pnode/lp2pnode/internal/group/applicant"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/nodekey"
	"github.com/lp2pnode/lp2pnode/internal/payee"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/userdir"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const (
	foundingPoll = 500 * time.Millisecond
	// deliverFor is how long a founder without a terminal waits until the others have the list.
	deliverFor = 30 * time.Second
)

const aboutFound = `Create a permissioned ledger called NAME together with other organisations, and run its first node.
The command starts a genesis ceremony and prints a single invitation. Send the invitation to the
other organisations, who pass it to lp2pnode join.

When all have joined, everyone sees the same list of organisations and its genesis hash. Compare the
hash directly with every other organisation, for example by phone, and then confirm it. Without a
terminal, the command prints the list and exits, and you confirm by running it again with --confirm.
If the ceremony is interrupted, repeat the command to continue.

Each organisation gets a validator, an administration key named admin, and a writer key named
default. The others must be able to reach this machine at a public address, on the same local
network, or at the address given with --announce.

If the default data directory has the built-in chain, the ledger gets a directory beside it. On a
terminal, the first such ledger becomes your default, which lp2pnode chain use changes.

The ledger adopts rules 2, which give quicker receipts, as soon as all its nodes run. It keeps rules 1
if one founder passes --rules 1.

With --json, the command prints one line for each step: the invitation, the list, and the start of
the node.`

func newFound(c *cli) *cobra.Command {
	p := newParticipant(c)
	var with []string
	cmd := &cobra.Command{
		Use:     "found NAME",
		Short:   "Create a permissioned ledger with other organisations.",
		Long:    aboutFound,
		Example: "  lp2pnode found union --organisation north --with east,south,west",
	}
	cmd.Flags().StringSliceVar(&with, "with", nil, "List the `NAMES` of the other founding organisations, separated by commas. They cannot be renamed later.")
	return p.withFlags(cmd, func(ctx context.Context, args []string) error {
		chainID := args[0]
		if err := founding.CheckChainID(chainID); err != nil {
			return usagef("NAME: %w", err)
		}
		others, err := p.otherNames(with)
		if err != nil {
			return err
		}
		return p.run(ctx, chainID, func(s *founding.State) bool { return s.Founds(chainID, p.organisation, others) },
			func(cfg founding.Config) (*founding.State, error) { return p.found(ctx, cfg, chainID, others) })
	})
}

// joinFounding is the command join for an invitation of the command found.
func (p *participant) joinFounding(ctx context.Context, text string) error {
	token, err := founding.ParseToken(text)
	if err != nil {
		return asUsage(err)
	}
	if p.organisation == "" {
		return usagef("this invitation founds the ledger %s: pass the name of your organisation with --organisation", token.ChainID())
	}
	return p.run(ctx, token.ChainID(), func(s *founding.State) bool { return s.Joins(token, p.organisation) },
		func(cfg founding.Config) (*founding.State, error) {
			s, err := founding.Join(ctx, cfg, token)
			if err != nil {
				return nil, err
			}
			return s, p.review(ctx, s)
		})
}

// participant is an organisation that founds or joins a ledger.
type participant struct {
	*cli
	keys         firstKeys
	organisation string // --organisation
	rules        uint64 // --rules
	rulesGiven   bool
	compared     chain.Hash // --confirm, or the hash to which the user has said yes
}

func newParticipant(c *cli) *participant {
	return &participant{cli: c, keys: firstKeys{keyring: keyring{cli: c}}}
}

// withFlags adds the flags of an organisation and those of a node, and checks them before it calls run.
func (p *participant) withFlags(cmd *cobra.Command, run action) *cobra.Command {
	f := cmd.Flags()
	f.SortFlags = false
	f.SetNormalizeFunc(bothSpellings)
	organisation := f.String("organisation", "", "Take part as the organisation with this `NAME`.")
	confirm := f.String("confirm", "", "Confirm this genesis `HASH` without a prompt, after comparing it with every other organisation.")
	administrator := f.String("administrator", "", "Use the administration key with this `ADDRESS`, which is kept on another machine, instead of creating keys.")
	f.Uint64Var(&p.rules, "rules", chain.PairRules, "Found the ledger with this `VERSION` of the consensus rules. With 1, the validators can adopt rules 2 later (lp2pnode help upgrading).")
	f.BoolVar(&p.keys.noPassphrase, "no-passphrase", false, "Do not encrypt the new keys.")
	return p.withResults(p.withSettings(p.keys.withPassphrase(withPurpose(cmd, toJoin)), func(ctx context.Context, args []string) (err error) {
		if f.Changed("organisation") {
			if p.organisation, err = input.Organisation(*organisation); err != nil {
				return usagef("--organisation: %w", err)
			}
		}
		p.rulesGiven = f.Changed("rules")
		if p.rules != chain.SlotRules && p.rules != chain.PairRules {
			return usagef("--rules: want %d or %d, got %d", chain.SlotRules, chain.PairRules, p.rules)
		}
		if f.Changed("confirm") {
			if p.compared, err = input.Hash(*confirm); err != nil || p.compared == (chain.Hash{}) {
				return usagef("--confirm: want all 64 digits of the genesis hash, got %.80q", *confirm)
			}
		}
		if f.Changed("administrator") {
			if p.keys.elsewhere, err = input.Address(*administrator); err != nil {
				return usagef("--administrator: %w", err)
			}
			if err := payee.CheckSigner(p.keys.elsewhere); err != nil {
				return usagef("--administrator: %w", err)
			}
		}
		// Without --confirm, a ceremony may end without a node, so several on one machine can have the same address.
		isCeremony := cmd.Name() == "found" || founding.IsToken(args[0])
		if !isCeremony || f.Changed("confirm") {
			p.openEarlyAPI(ctx)
			defer p.closeEarlyAPI()
		}
		return run(ctx, args)
	}))
}

// otherNames checks --with.
func (p *participant) otherNames(with []string) (others []string, err error) {
	switch {
	case p.organisation == "":
		return nil, usagef("pass the name of your organisation with --organisation")
	case len(with) == 0:
		return nil, usagef("pass the names of the other organisations with --with; for a chain of your own, see lp2pnode genesis new --help")
	}
	for _, text := range with {
		name, err := input.Organisation(text)
		if err != nil {
			return nil, usagef("--with: %w", err)
		}
		others = append(others, name)
	}
	if err := founding.CheckNames(append([]string{p.organisation}, others...)); err != nil {
		return nil, usagef("--with: %w", err)
	}
	return others, nil
}

// run takes a founding from where it is to a running node. ours recognises the founding of this
// command. agree gets the list, and sets p.compared if the user confirms it.
func (p *participant) run(ctx context.Context, chainID string, ours func(*founding.State) bool, agree func(founding.Config) (*founding.State, error)) error {
	switch o := p.options; {
	case o.ephemeral:
		return usagef("a validator keeps its key: leave out --ephemeral; for a second node on this machine, pass --data-dir, --listen and --api")
	case o.given("genesis"):
		return usagef("a genesis ceremony makes its own genesis file: leave out %s", o.values["genesis"].at("genesis"))
	}
	err := p.locateChain(ctx, chainID, func(dir string) bool {
		s, _ := founding.Load(vfs.Default, dir) // loadFounding reports damage
		return describeChain(dir).ID == chainID || !hasChain(dir) && s != nil && ours(s)
	})
	if err != nil {
		return err
	}
	s, err := p.loadFounding(chainID, ours)
	if err != nil {
		return err
	}
	if err := cmp.Or(stopFirst(p.options.checkUnlocked()), p.options.tryPorts()); err != nil { // the others would wait for this node
		return err
	}
	p.options.beginInDirectory(p.options.earlyAPI, "founding the ledger, which needs all organisations to join")
	if p.rules == chain.SlotRules { // an earlier run may have signed
		if err := adoption.ForgetFounding(vfs.Default, p.options.node.DataDir); err != nil {
			return directoryError(err)
		}
	}
	if s == nil || !hasChain(p.options.node.DataDir) {
		p.settings.warnOfSettingsLeftBehind(p.err, p.options.node.DataDir)
		isNew := !userdir.IsUsed(p.options.node.DataDir)
		if s, err = p.settle(ctx, s, agree); err != nil {
			return directoryError(err)
		}
		if !s.Confirmed {
			if isNew { // otherwise the node logs it
				sayCreated(p.err, p.options.node.DataDir, chainID)
			}
			return nil
		}
		p.options.rememberDirectory()
		if err := p.handOverDefault(ctx); err != nil {
			return err
		}
	} else if p.compared != (chain.Hash{}) {
		if err := s.Compare(p.compared); err != nil {
			return err
		}
	}
	p.printFounded(s)
	return runNode(ctx, p.cli)
}

// loadFounding returns the founding in the data directory if ours accepts it, and nil if the directory
// has no chain. Any other chain is an error.
func (p *participant) loadFounding(chainID string, ours func(*founding.State) bool) (*founding.State, error) {
	dir := p.options.node.DataDir
	s, err := founding.Load(vfs.Default, dir)
	params, genesis := chainIn(dir)
	isOurs := s != nil && ours(s)
	switch {
	case isOurs && !hasChain(dir), isOurs && s.Confirmed && s.Rules().Genesis().Hash == genesis:
		return s, nil
	case !hasChain(dir):
		return nil, directoryError(err)
	case params.ChainID == chainID:
		return nil, fmt.Errorf("%s has a chain %s already: start its node with lp2pnode%s, or for a new one, choose another directory with --data-dir", dir, chainID, p.startFlags())
	}
	return nil, fmt.Errorf("%s has another chain: choose another directory with --data-dir", dir)
}

// settle brings a directory without a chain as far as the user agrees. s is nil at first.
func (p *participant) settle(ctx context.Context, s *founding.State, agree func(founding.Config) (*founding.State, error)) (_ *founding.State, err error) {
	cfg, err := p.foundingConfig(ctx)
	if err != nil {
		return nil, err
	}
	lock, err := store.LockDir(cfg.Dir, vfs.Default)
	if err != nil {
		return nil, stopFirst(err)
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	if cfg.FS = lock.FS(); s == nil || s.List == nil {
		if cfg.Administrator, err = p.keys.administrator(ctx); err != nil {
			return nil, err
		}
	} else if p.keys.elsewhere != "" && p.keys.elsewhere != s.Own.Administrator {
		return nil, usagef("the list has the administration key %s already: leave out --administrator", s.Own.Administrator)
	}
	if s == nil || !s.Confirmed {
		// An adoption cannot be undone, so a founding that goes on without the flag keeps the user's refusal.
		if s != nil && !p.rulesGiven && adoption.HasDeclined(cfg.FS, cfg.Dir) {
			p.rules = chain.SlotRules
		}
		if err := adoption.SetDeclined(cfg.FS, cfg.Dir, p.rules == chain.SlotRules); err != nil {
			return nil, err
		}
		if s, err = agree(cfg); err != nil || p.compared == (chain.Hash{}) {
			return s, err
		}
		if err := p.keys.saveFirstWriter(ctx, s.Rules(), s.Own.Organisation, s.Own.Administrator); err != nil {
			return nil, err
		}
		if p.rules == chain.PairRules {
			if err := adoption.SaveFounding(ctx, cfg.FS, cfg.Dir, s.Rules(), cfg.Key); err != nil {
				return nil, fmt.Errorf("sign for rules %d: %w", p.rules, err)
			}
		}
	} else if p.compared == (chain.Hash{}) {
		p.compared = s.Rules().Genesis().Hash
	}
	if err := s.Confirm(cfg.FS, cfg.Dir, p.compared); err != nil {
		return nil, err
	}
	if err := adoption.SetDeclined(cfg.FS, cfg.Dir, false); err != nil { // no later run asks
		return nil, err
	}
	return s, node.Join(cfg.FS, cfg.Dir, s.Rules().Params, &s.List.Group)
}

// foundingConfig makes the node's key.
func (p *participant) foundingConfig(ctx context.Context) (cfg founding.Config, err error) {
	o := p.options
	if _, err := node.Address(o.node); err != nil {
		return cfg, stopFirst(err)
	}
	raw, err := readInput(filepath.Join(o.node.DataDir, "node.key"), nil, keys.MaxBytes)
	if err != nil {
		return cfg, err
	}
	key, err := nodekey.Decode(raw, o.node.NodeSigner)
	if err == nil {
		err = key.Check(ctx)
	}
	if err != nil {
		return cfg, fmt.Errorf("node key: %w", err)
	}
	cfg = founding.Config{Dir: o.node.DataDir, Key: key, Organisation: p.organisation, Agent: o.node.Agent, Poll: foundingPoll, Report: p.report}
	for _, text := range o.node.Announce {
		cfg.Announce = append(cfg.Announce, multiaddr.StringCast(text)) // the settings are checked
	}
	for _, text := range o.node.Listen {
		cfg.Listen = append(cfg.Listen, p2p.Address{Addr: multiaddr.StringCast(text), Named: true})
	}
	if cfg.Listen == nil {
		for _, host := range []string{"/ip4/0.0.0.0", "/ip6/::"} {
			cfg.Listen = append(cfg.Listen, p2p.Address{Addr: multiaddr.StringCast(fmt.Sprintf("%s/tcp/%d", host, node.DefaultPort))})
		}
	}
	return cfg, nil
}

// found invites the others, and answers them until the user has decided.
func (p *participant) found(ctx context.Context, cfg founding.Config, chainID string, others []string) (*founding.State, error) {
	f, err := founding.NewFounder(cfg, chainID, others)
	if errors.Is(err, founding.ErrNoAddress) {
		return nil, fmt.Errorf("%w; connect it, or pass its address with --announce", err)
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	s, err := f.Listen()
	if err != nil {
		return nil, err
	}
	if s.List == nil {
		p.printInvitation(s.Invitation, others)
	}
	if s, err = f.Gather(ctx); err != nil {
		return nil, err
	}
	if err := p.review(ctx, s); err != nil || p.compared != (chain.Hash{}) {
		return s, err // the node gives the list to those that come late
	}
	patience, cancel := context.WithTimeout(ctx, deliverFor)
	defer cancel()
	late, err := f.Deliver(patience)
	if errors.Is(err, context.DeadlineExceeded) {
		fmt.Fprintf(p.err, "warning: the list may not have reached %s; if it has not, run this command again while they run theirs\n", strings.Join(late, ", "))
		return s, nil
	}
	return s, err
}

// review shows the list, and lets the user confirm its hash. Without a terminal and --confirm, it
// leaves p.compared zero.
func (p *participant) review(ctx context.Context, s *founding.State) error {
	p.printList(s)
	if err := p.out.flush(); err != nil {
		return err
	}
	if p.compared != (chain.Hash{}) {
		return s.Compare(p.compared)
	}
	others := joinNames(s.List.Others(s.Own.Organisation))
	if _, interactive := screen.Descriptor(p.in); !interactive {
		p.out.printf("Nothing runs yet. When you have heard this hash from %s, run the same command again with\n\n    --confirm %s\n", others, s.Rules().Genesis().Hash)
		return p.out.flush()
	}
	hash := "this hash"
	if !p.out.isTerminal() { // The list may reach the screen later, or not at all.
		hash = "the hash " + s.Rules().Genesis().Hash.String()
	}
	question := "Have " + others + " each told you " + hash + " themselves?"
	if len(s.List.Members) == 2 {
		question = "Has " + others + " told you " + hash + " directly?"
	}
	yes, err := p.confirm(ctx, question)
	if err == nil && !yes {
		err = fmt.Errorf("nothing was founded here: to be asked again, run the same command; to give up, remove %s", filepath.Join(p.options.node.DataDir, founding.FileName))
	} else if err == nil {
		p.compared = s.Rules().Genesis().Hash
	}
	return err
}

// nameAfterOrganisation gives a node without a name that of the organisation for which it has founded or joined its chain.
func (o *options) nameAfterOrganisation() {
	if o.given("name") || o.ephemeral || o.node.DataDir == "" {
		return
	}
	name := value{o.applicantName, fromDefault, datadir.OrganisationName}
	if name.text == "" {
		name = savedName(o.node.DataDir)
	}
	if name.text != "" && o.setName(name.text) == nil {
		o.values["name"] = name
	}
}

// savedName returns the default name of the node in a data directory, whose text is "" if it has none.
func savedName(dir string) value {
	name := value{applicant.SavedName(vfs.Default, dir), fromDefault, datadir.OrganisationName}
	if s, _ := founding.Load(vfs.Default, dir); s != nil && name.text == "" { // the start reports damage
		name = value{s.Own.Organisation, fromDefault, founding.FileName}
	}
	return name
}
