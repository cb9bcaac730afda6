package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/spf13/cobra"
	"rsc.io/qr"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/invite"
)

func newInvite(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
	var validFor time.Duration
	var uses int
	cmd := &cobra.Command{
		Use:   "invite",
		Short: "Print a token with which others join the network of a running node.",
		Long: `Print a token with which others join the network of a running node. Send it to them, for example
in a chat. They type lp2pnode join and the token. Anyone with the token can join until it has
expired or is used up.`,
		Example: "  lp2pnode invite\n  lp2pnode invite --for 1h --uses 30",
	}
	cmd.Flags().DurationVar(&validFor, "for", 24*time.Hour, "`DURATION` for which the invitation is valid.")
	cmd.Flags().IntVar(&uses, "uses", 1, "`NUMBER` of nodes that may join.")
	c.withNode(cmd, func(ctx context.Context, _ *client.Client, _ []string) error {
		if validFor < time.Second || validFor > invite.MaxTime || uses < 1 || uses > invite.MaxUses {
			return usagef("want --for between 1s and %s and --uses between 1 and %d", invite.MaxTime, invite.MaxUses)
		}
		node, _, err := c.operator(ctx)
		if err != nil {
			return err
		}
		return show(c, printInvitation)(node.Invite(ctx, validFor, uses))
	})
	cmd.AddCommand(newInviteList(t, s), newInviteRevoke(t, s))
	return cmd
}

func printInvitation(out io.Writer, i *client.Invitation) error {
	var text strings.Builder
	if screenWidth(out) > 0 {
		code, err := qrCode(i.Token)
		if err != nil {
			return err
		}
		text.WriteString(code)
	}
	who := "One node"
	if i.Uses > 1 {
		who = fmt.Sprintf("%d nodes", i.Uses)
	}
	where := ""
	if i.Local {
		where = " from the same local network"
	}
	fmt.Fprintf(&text, "%s can join%s until %s:\n\n    lp2pnode join %s\n", who, where, i.Until.Local().Format(time.DateTime), i.Token)
	_, err := io.WriteString(out, text.String())
	return err
}

// qrCode draws a text as a QR code. Each character shows two squares, one above the other, and
// light squares are drawn, since most terminals are dark.
func qrCode(text string) (string, error) {
	code, err := qr.Encode(text, qr.L)
	if err != nil {
		return "", fmt.Errorf("make a QR code: %w", err)
	}
	const margin = 2
	var b strings.Builder
	for y := -margin; y < code.Size+margin; y += 2 {
		for x := -margin; x < code.Size+margin; x++ {
			above, below := !code.Black(x, y), !code.Black(x, y+1)
			b.WriteString(map[[2]bool]string{{true, true}: "█", {true, false}: "▀", {false, true}: "▄", {false, false}: " "}[[2]bool{above, below}])
		}
		b.WriteByte('\n')
	}
	return b.String(), nil
}

func newInviteList(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
	return c.withNode(c.withWide(&cobra.Command{
		Use:     "list",
		Short:   "List the invitations of a running node, and who has joined.",
		Example: "  lp2pnode invite list",
	}), func(ctx context.Context, _ *client.Client, _ []string) error {
		node, _, err := c.operator(ctx)
		if err != nil {
			return err
		}
		return show(c, printInvitations)(node.Invitations(ctx))
	})
}

func printInvitations(out io.Writer, list []client.Invitation) error {
	if len(list) == 0 {
		_, err := fmt.Fprintln(out, "there are no invitations; make one with lp2pnode invite")
		return err
	}
	table := newTable(out, "INVITATION", "MADE", "ENDS", "USED", "JOINED").fit("MADE")
	for _, i := range list {
		table.row(i.ID, ago(i.Since), ago(i.Until), fmt.Sprintf("%d of %d", len(i.Joined), i.Uses), strings.Join(i.Joined, " "))
	}
	return table.flush()
}

func newInviteRevoke(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
	return c.withNode(&cobra.Command{
		Use:     "revoke INVITATION",
		Short:   "End an invitation. Nodes that have joined stay.",
		Example: "  lp2pnode invite revoke 12D3KooW…",
	}, func(ctx context.Context, _ *client.Client, args []string) error {
		node, _, err := c.operator(ctx)
		if err != nil {
			return err
		}
		revoked, err := node.RevokeInvitation(ctx, args[0])
		if err == nil && !revoked {
			return fmt.Errorf("there is no invitation %s; lp2pnode invite list shows all", args[0])
		}
		return show(c, func(out io.Writer, _ client.Revoked) error {
			_, err := fmt.Fprintln(out, "nobody can join with this invitation any more")
			return err
		})(client.Revoked{ID: args[0], Revoked: revoked}, err)
	})
}

func newJoin(t *terminal, s *settings) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "join TOKEN",
		Short: "Join a network with an invitation, and run a node of it.",
		Long: `Join a network with an invitation, and run a node of it. The token comes from lp2pnode invite on a
node of the network. The command takes the flags of a node. You need it once. After that, start
the node with the command that it prints.`,
		Example: "  lp2pnode join lp2p1…",
	}
	s.addFlags(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		token, err := invite.Parse(args[0])
		if err != nil {
			return asUsage(err)
		}
		if err := join(cmd.Context(), t, s, token); err != nil {
			return err
		}
		return runNode(cmd.Context(), t, s)
	}
	return cmd
}

// join prepares a data directory for the chain of an invitation, and changes the settings so that
// a node runs there. If the default directory has another chain, it takes one beside it. A node that
// has joined before does not ask again.
func join(ctx context.Context, t *terminal, s *settings, token invite.Token) error {
	o, err := s.options()
	if err != nil {
		return err
	}
	if o.ephemeral {
		return usagef("a node that joins keeps its key: leave out --ephemeral; for a second node on this machine, pass --data-dir, --listen and --api")
	}
	given := o.values["data-dir"].source != fromDefault
	params, genesis := chainIn(o.node.DataDir)
	if genesis != token.Genesis && genesis != (chain.Hash{}) {
		if given {
			return fmt.Errorf("%s has chain %s, and the invitation is to another one: choose another directory with --data-dir", o.node.DataDir, params.ChainID)
		}
		given = true
		o.node.DataDir += "-" + token.Genesis.String()[:8]
		params, genesis = chainIn(o.node.DataDir)
	}
	if genesis != token.Genesis {
		if params, err = o.acceptInvitation(ctx, token); err != nil {
			return err
		}
	}
	again := "lp2pnode"
	if given {
		again += " --data-dir " + shellWord(o.node.DataDir)
	}
	for _, name := range []string{"listen", "api"} {
		if v := o.values[name]; v.source == fromFlag {
			again += " --" + name + " " + shellWord(v.text)
		}
	}
	fmt.Fprintf(t.out, "This node is in network %s. To start it again, type:\n\n    %s\n\n", params.ChainID, again)
	if err := s.flags["data-dir"].Set(o.node.DataDir); err != nil {
		return err
	}
	return s.flags["bootstrap"].Set(strings.Join(append(token.Entries(), o.node.Bootstrap...), ","))
}

// chainIn returns the chain of a data directory, or nothing if it has none.
func chainIn(dir string) (params chain.Params, genesis chain.Hash) {
	params, err := node.ReadGenesis(vfs.Default, dir)
	if err == nil {
		genesis, _ = genesisHash(params)
	}
	return params, genesis
}

// acceptInvitation asks the inviter for the chain, and writes it to the data directory.
func (o *options) acceptInvitation(ctx context.Context, token invite.Token) (params chain.Params, err error) {
	if err := o.inUse(); err != nil {
		return params, err
	}
	address, err := node.Address(o.node)
	if err != nil {
		return params, o.directoryError(err)
	}
	params, group, err := invite.Join(ctx, token, address, o.node.Agent)
	if err != nil {
		return params, err
	}
	return params, o.directoryError(node.Join(vfs.Default, o.node.DataDir, params, group))
}
