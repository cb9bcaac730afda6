package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"rsc.io/qr"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/group/founding"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/group/joining"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

func newInvite(c *cli) *cobra.Command {
	var validFor time.Duration
	var uses int
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Print an invitation to the network of a running node.",
		Long: `Print an invitation to the network of a running node. Send it to the people who should join, for
example in a chat, and have them pass it to lp2pnode join. Anyone who has the invitation can join
until it expires or is used up.`,
		Example: "  lp2pnode invite\n  lp2pnode invite --for 1h --uses 30",
	}
	cmd.Flags().DurationVar(&validFor, "for", 24*time.Hour, "Let the invitation expire after this `DURATION`.")
	cmd.Flags().IntVar(&uses, "uses", 1, "Allow this `NUMBER` of nodes to join.")
	cmd.AddCommand(newInviteList(c), newInviteRevoke(c))
	return c.withOneNode(managesNode(cmd), func(ctx context.Context, node *client.Client, _ []string) error {
		if validFor < time.Second || validFor > invite.MaxTime || uses < 1 || uses > invite.MaxUses {
			return usagef("want --for between 1s and %s and --uses between 1 and %d", invite.MaxTime, invite.MaxUses)
		}
		if _, err := authorize(ctx, node); err != nil {
			return err
		}
		if err := c.show(printInvitation)(node.Invite(ctx, validFor, uses)); err != nil || c.json {
			return err
		}
		if _, err := node.Organisations(ctx); err == nil { // other chains have none
			c.out.printf("\nA new organisation adds --organisation NAME to that line. Its node can read the whole chain before any vote.\n")
		}
		return nil
	})
}

func printInvitation(out *printer, i *client.Invitation) {
	if code, err := qr.Encode(i.Token, qr.L); err == nil && code.Size+2*qrMargin <= out.width() {
		printQRCode(out, code)
	}
	who := "One node"
	if i.Uses > 1 {
		who = fmt.Sprintf("%d nodes", i.Uses)
	}
	where := ""
	if i.Local {
		where = " from the same local network"
	}
	out.printf("%s can join%s until %s:\n\n    lp2pnode join %s\n", who, where, i.Until.Local().Format(time.DateTime+" MST"), i.Token)
	if len(i.Addresses) > 0 {
		out.printf("\nThe new node looks for this one at %s. If it cannot reach that, start this node with --announce, and invite again.\n", strings.Join(i.Addresses, " or "))
	}
	for _, hash := range i.Recoveries {
		out.printf("\nThis chain has the recovery %s, so send its file too. After joining, the new operator stops the node, runs lp2pnode validator recover FILE, and starts it again.\n", hash)
	}
}

// qrMargin is the number of light squares around a QR code.
const qrMargin = 2

// printQRCode draws a QR code. Each character shows two squares, one above the other. It draws the
// light squares, since most terminals are dark.
func printQRCode(out *printer, code *qr.Code) {
	characters := map[[2]bool]rune{{false, false}: '█', {false, true}: '▀', {true, false}: '▄', {true, true}: ' '}
	for y := -qrMargin; y < code.Size+qrMargin; y += 2 {
		var line []rune
		for x := -qrMargin; x < code.Size+qrMargin; x++ {
			line = append(line, characters[[2]bool{code.Black(x, y), code.Black(x, y+1)}])
		}
		out.printf("%s\n", string(line))
	}
}

func newInviteList(c *cli) *cobra.Command {
	return c.withAdmin(onlyReads(c.withWide(&cobra.Command{
		Use:     "list",
		Short:   "List the invitations of a running node, and who has joined.",
		Example: "  lp2pnode invite list",
	})), func(ctx context.Context, node *client.Client, _ []string) error {
		return c.show(printInvitations)(node.Invitations(ctx))
	})
}

func printInvitations(out *printer, list []client.Invitation) {
	if len(list) == 0 {
		out.printf("there are no invitations; make one with lp2pnode invite (in a permissioned network, on the node of its owner)\n")
		return
	}
	out.headings("INVITATION", "MADE", "ENDS", "USED", "JOINED").abridgeIfNeeded()
	for _, i := range list {
		out.row(i.ID, ago(i.Since), ago(i.Until), fmt.Sprintf("%d of %d", len(i.Joined), i.Uses), strings.Join(i.Joined, " "))
	}
}

func newInviteRevoke(c *cli) *cobra.Command {
	return c.withAdmin(managesNode(&cobra.Command{
		Use:     "revoke INVITATION",
		Short:   "Revoke an invitation by its ID from lp2pnode invite list. Nodes that have already joined are not affected.",
		Example: "  lp2pnode invite revoke 12D3KooW…",
	}), func(ctx context.Context, node *client.Client, args []string) error {
		if revoked, err := node.RevokeInvitation(ctx, args[0]); err != nil {
			return err
		} else if !revoked {
			return fmt.Errorf("there is no invitation %s; lp2pnode invite list shows all", args[0])
		}
		return c.showf(client.Revoked{ID: args[0], Revoked: true}, "nobody can join with this invitation any more\n")
	})
}

func newJoin(c *cli) *cobra.Command {
	p := newParticipant(c)
	cmd := &cobra.Command{
		Use:   "join [ADDRESS|INVITATION]",
		Short: "Join a network by an address or an invitation, and run a node.",
		Long: `Join a network and run a node. For an open chain, pass the ADDRESS of one of its nodes, as a host
name, HOST:PORT or a multiaddr. Any other network needs an INVITATION, which one of its nodes creates
with lp2pnode invite. If the default data directory has another chain, the new one gets a directory
beside it. On a terminal, the first chain beside the built-in one becomes your default, and so does
your first permissioned ledger, unless you have chosen a default with lp2pnode chain use.

Without an argument, or with -, join reads the invitation from standard input, which keeps it out of
your shell's history and out of the arguments of a wrapper such as sudo.

You only need to join once; afterwards, start the node with the command that join prints.
A member that has been away for so long that it does not know the network's owner any more joins
again with a new invitation, and keeps its data.

If INVITATION comes from lp2pnode found, also pass your organisation's name with --organisation. The
command then creates your keys, waits for the other organisations, and asks you to confirm the
genesis hash. See lp2pnode found --help for details of this genesis ceremony.

To ask an existing ledger to admit your organisation, use --organisation with an invitation from
lp2pnode invite. The command creates your keys and prints a one-line request, which the ledger's
operators pass to lp2pnode approve.`,
		Example: "  lp2pnode join 192.168.1.5\n  lp2pnode join lp2p1…\n  lp2pnode join lp2pf1… --organisation east",
	}
	p.withFlags(cmd, func(ctx context.Context, args []string) error {
		if strings.HasPrefix(input.Token(args[0]), "lp2pnodejoinlp2p") {
			return usagef("this is a whole command, and not only its invitation: run that command, or pass only the word after join")
		}
		if isPeerAddress(args[0]) {
			return p.joinAddress(ctx, cmd, args[0])
		}
		if founding.IsToken(args[0]) {
			return p.joinFounding(ctx, args[0])
		}
		token, err := invite.Parse(args[0])
		if err != nil {
			return asUsage(err)
		}
		for _, name := range []string{"confirm", "administrator", "rules"} {
			if cmd.Flags().Changed(name) {
				return usagef("--%s needs an invitation of lp2pnode found, and this one is to a network that exists", name)
			}
		}
		if p.organisation == "" {
			err = join(ctx, c, token, func(chain.Params) error { return nil })
		} else {
			err = p.apply(ctx, token)
		}
		if err != nil {
			return err
		}
		return runNode(ctx, c)
	})
	return c.withArgumentFromInput(cmd)
}

// join prepares a data directory for the chain of an invitation, and changes the settings so that
// a node runs there. A node does not ask twice with one invitation. check may refuse the chain before
// the command reports success.
func join(ctx context.Context, c *cli, token invite.Token, check func(chain.Params) error) error {
	if c.options.ephemeral {
		return usagef("a node that joins keeps its key: leave out --ephemeral; for a second node on this machine, pass --data-dir, --listen and --api")
	}
	accept := func(o *options) (chain.Params, error) { return o.acceptInvitation(ctx, token) }
	return c.joinChain(ctx, destination{
		genesis: token.Genesis, entries: token.Entries(), source: "the invitation is to",
		prepare: accept, rejoin: func() { c.rejoin(ctx, token) }, check: check,
	})
}

// destination is the chain that the command join leads to.
type destination struct {
	genesis chain.Hash
	entries []string // addresses of its nodes
	source  string   // begins a clause whose object is the chain
	refusal error    // why a data directory that does not have the chain yet must not get it, or nil

	prepare func(*options) (chain.Params, error) // writes the chain to a data directory that has none
	rejoin  func()                               // is called in place of prepare if the directory has the chain; may be nil
	check   func(chain.Params) error             // may refuse the chain before the command reports success
}

// locateDestination chooses the data directory for joinChain. Unless one has the chain already, a marked trial
// gives way in the directory that the user has named, or else in the default one.
func (c *cli) locateDestination(ctx context.Context, to destination) error {
	preferred := c.env.dataDir()
	if c.options.given("data-dir") {
		preferred = c.options.node.DataDir
	}
	isTarget := func(dir string) bool { return chainOf(dir) == to.genesis }
	if err := c.locateChain(ctx, directorySuffix(to.genesis), isTarget); err != nil || isTarget(c.options.node.DataDir) {
		return err
	}
	if to.refusal != nil {
		return to.refusal
	}
	if c.options.location.facts.IsImplied { // In the trial's directory, this chain would displace the first one as the default.
		return nil
	}
	if isCleared, err := c.clearMarkedTrial(preferred, to.genesis); !isCleared {
		return err
	}
	return c.locateChain(ctx, directorySuffix(to.genesis), isTarget)
}

// joinChain finds or prepares the data directory of a chain, and changes the settings so that a node runs there.
func (c *cli) joinChain(ctx context.Context, to destination) error {
	err := c.locateDestination(ctx, to)
	if err != nil {
		return err
	}
	o := c.options
	params, genesis := chainIn(o.node.DataDir)
	if genesis != to.genesis && genesis != (chain.Hash{}) {
		if errors.Is(inspectDatabase(o.node.DataDir, params), store.ErrOtherChain) {
			return editedGenesisError{o.node.DataDir}
		}
		return fmt.Errorf("%s has chain %s, and %s another one: choose another directory with --data-dir", o.node.DataDir, params.ChainID, to.source)
	}
	if genesis != to.genesis {
		if params, err = to.prepare(o); err != nil {
			return err
		}
		c.settings.warnOfSettingsLeftBehind(c.err, o.node.DataDir)
		if err := c.handOverDefault(ctx); err != nil {
			return err
		}
	} else if to.rejoin != nil {
		to.rejoin()
	}
	o.rememberDirectory()
	if err := to.check(params); err != nil {
		return err
	}
	if err := o.checkUnlocked(); err != nil { // The node of an earlier run may be running.
		return stopFirst(err)
	}
	c.emit(fields{"step": "joined", "chain_id": params.ChainID, "genesis": to.genesis, "data_dir": o.node.DataDir})
	c.out.printf("This node is in network %s. To start it again, type:\n\n    lp2pnode%s\n\n", params.ChainID, c.startFlags())
	c.settings.flags["bootstrap"].given = new(strings.Join(append(to.entries, o.node.Bootstrap...), ","))
	return nil
}

// directorySuffix ends the name of a directory that join chooses for a chain.
func directorySuffix(genesis chain.Hash) string { return genesis.String()[:8] }

// acceptInvitation asks the inviter for the chain, and writes it to the data directory.
func (o *options) acceptInvitation(ctx context.Context, token invite.Token) (params chain.Params, err error) {
	if err := o.checkUnlocked(); err != nil {
		return params, stopFirst(err)
	}
	o.beginInDirectory(o.earlyAPI, "asking the inviter for the chain")
	params, err = joining.Accept(ctx, o.node, token, chainOf(o.node.DataDir))
	if errors.As(err, new(joining.AskError)) {
		return params, err
	}
	if err != nil {
		return params, directoryError(err)
	}
	return params, directoryError(noteInvitation(o.node.DataDir, token))
}
