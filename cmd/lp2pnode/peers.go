package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func newPeers(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
	return c.withNode(c.withWide(&cobra.Command{
		Use:     "peers",
		Short:   "List the peers of a running node, and say why others left or were refused.",
		Example: "  lp2pnode peers",
	}), func(ctx context.Context, node *client.Client, _ []string) error {
		return show(c, printPeers)(node.Peers(ctx))
	})
}

func printPeers(out io.Writer, peers []client.Peer) error {
	if len(peers) == 0 {
		_, err := fmt.Fprintln(out, "no peers yet")
		return err
	}
	table := newTable(out, "PEER", "NAME", "STATE", "SINCE", "HEIGHT", "LATENCY", "ADDRESS", "AGENT", "REASON").fit("AGENT", "ADDRESS", "LATENCY")
	for _, p := range peers {
		height, latency := "-", "-"
		if p.Agent != "" {
			height = fmt.Sprint(p.Height)
		}
		if p.Latency > 0 {
			latency = fmt.Sprintf("%.1f ms", p.Latency)
		}
		agent, name, _ := strings.Cut(p.Agent, " ")
		table.row(p.ID, cmp.Or(name, "-"), p.State, ago(p.Since), height, latency, cmp.Or(p.Address, "-"), cmp.Or(agent, "-"), peerReason(p))
	}
	return table.flush()
}

// peerReason says why a peer left, was refused or is not asked for blocks.
func peerReason(p client.Peer) string {
	var parts []string
	switch {
	case p.Reason != "":
		parts = append(parts, reasonText(p.Reason, p.Detail))
	case len(p.Events) > 0 && p.PausedUntil.IsZero():
		last := p.Events[len(p.Events)-1]
		parts = append(parts, fmt.Sprintf("%s %s: %s", last.Event, ago(last.At), last.Reason))
	}
	if time.Until(p.BannedUntil) > 0 {
		parts = append(parts, "the ban ends "+ago(p.BannedUntil))
	}
	if time.Until(p.PausedUntil) > 0 {
		parts = append(parts, "paused for "+span(time.Until(p.PausedUntil))+": "+p.PauseReason)
	}
	return strings.Join(parts, "; ")
}

// reasonText returns a reason with the first part of its detail. After it, errors of libp2p have
// only codes and further lines, which --json shows.
func reasonText(reason, detail string) string {
	detail, _, _ = strings.Cut(strings.TrimSpace(detail), "\n")
	detail, _, _ = strings.Cut(detail, ": code: 0x")
	detail = strings.TrimRight(detail, ": \uFFFD") // half a character at the end of a cut text
	if detail == "" || detail == reason {
		return reason
	}
	return reason + ": " + detail
}

func newBan(t *terminal, s *settings) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ban",
		Short: "List, add and remove bans of peers.",
		Long: `List, add and remove bans of peers.

The node does not connect to a banned peer until the ban ends. It automatically bans peers
that break the rules of the protocol, for an hour at first, then for longer. Bans are by
peer id, not by address, and survive a restart.`,
		Example: "  lp2pnode ban list",
	}
	cmd.AddCommand(newBanList(t, s), newBanAdd(t, s), newBanRemove(t, s))
	return cmd
}

func newBanList(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
	return c.withNode(c.withWide(&cobra.Command{
		Use:     "list",
		Short:   "List the bans of a running node.",
		Example: "  lp2pnode ban list",
	}), func(ctx context.Context, _ *client.Client, _ []string) error {
		node, _, err := c.operator(ctx)
		if err != nil {
			return err
		}
		return show(c, printBans)(node.Bans(ctx))
	})
}

func printBans(out io.Writer, bans []client.Ban) error {
	if len(bans) == 0 {
		_, err := fmt.Fprintln(out, "no peer is banned")
		return err
	}
	table := newTable(out, "PEER", "SINCE", "ENDS", "TIMES", "REASON").fit("TIMES")
	for _, b := range bans {
		table.row(b.ID, ago(b.Since), ago(b.Until), b.Times, reasonText(b.Reason, b.Detail))
	}
	return table.flush()
}

func newBanAdd(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
	var duration time.Duration
	var reason string
	cmd := &cobra.Command{
		Use:     "add PEER",
		Short:   "Ban a peer by its peer id.",
		Example: "  lp2pnode ban add 12D3KooW… --for 720h --reason 'sends spam'",
	}
	cmd.Flags().DurationVar(&duration, "for", 24*time.Hour, "`DURATION` of the ban, such as 90m or 720h.")
	cmd.Flags().StringVar(&reason, "reason", "", "`TEXT` for the list of bans.")
	return c.withNode(cmd, func(ctx context.Context, _ *client.Client, args []string) error {
		if duration < time.Second {
			return usagef("--for: want at least 1s, got %s", duration)
		}
		node, _, err := c.operator(ctx)
		if err != nil {
			return err
		}
		return show(c, func(out io.Writer, ban *client.Ban) error {
			_, err := fmt.Fprintf(out, "%s is banned until %s\n", args[0], ban.Until.Local().Format(time.DateTime))
			return err
		})(node.Ban(ctx, args[0], duration, reason))
	})
}

func newBanRemove(t *terminal, s *settings) *cobra.Command {
	c := &command{t: t, settings: s}
	return c.withNode(&cobra.Command{
		Use:     "remove PEER",
		Short:   "Remove the ban of a peer, and forget what it did.",
		Example: "  lp2pnode ban remove 12D3KooW…",
	}, func(ctx context.Context, _ *client.Client, args []string) error {
		node, _, err := c.operator(ctx)
		if err != nil {
			return err
		}
		removed, err := node.Unban(ctx, args[0])
		if err == nil && !removed {
			return fmt.Errorf("%s is not banned; lp2pnode ban list shows all bans", args[0])
		}
		return show(c, func(out io.Writer, _ client.Unbanned) error {
			_, err := fmt.Fprintf(out, "%s is no longer banned\n", args[0])
			return err
		})(client.Unbanned{ID: args[0], Unbanned: removed}, err)
	})
}
