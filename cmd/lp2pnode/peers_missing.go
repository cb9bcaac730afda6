package main

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
)

func printDiscovery(out *printer, d *client.Discovery) {
	for _, m := range d.Missing {
		out.printf("\nThe %s.\n", printable(m.String()))
		out.labelled("  fix: ", m.Fix)
	}
	printInterfaces(out, d.Interfaces)
}

func printInterfaces(out *printer, interfaces []client.Interface) {
	separator := "\n"
	for _, i := range interfaces {
		if i.Problem != "" {
			out.printf(separator+"mDNS does not work on %s: %s\n", printable(i.Name), printable(i.Problem))
			separator = ""
		}
	}
}

func printDroppedGossip(out *printer, peers []client.Peer) {
	for _, p := range peers {
		for _, e := range p.Events {
			if e.Event == "dropped" {
				out.printf("\nGossip of %s was dropped %s, last %s: %s\n", printable(p.ID), count(e.Times, "time"), ago(e.At), printable(reasonText(e.Reason, e.Detail)))
			}
		}
	}
}

func newPeersForget(c *cli) *cobra.Command {
	return c.withAdmin(managesNode(&cobra.Command{
		Use:   "forget PEER",
		Short: "Forget a peer that has left for good, or all absent peers.",
		Long: `Forget a peer that has left for good. PEER is its peer ID, or the word all for every remembered
peer that is not connected.

A node that reaches none of its remembered peers considers itself cut off, and warns about its
results. A miner stops doing so once it has forgotten them all, so forget only peers that are gone.
A forgotten peer can still connect again. Other validators and bootstrap peers are never forgotten.`,
		Example: "  lp2pnode peers forget 12D3KooW…\n  lp2pnode peers forget all",
	}), func(ctx context.Context, node *client.Client, args []string) error {
		id := args[0]
		if strings.EqualFold(id, "all") {
			id = "all"
		}
		forgotten, err := node.ForgetPeers(ctx, id)
		if err != nil {
			return err
		}
		if len(forgotten) == 0 && id != "all" {
			return fmt.Errorf("cannot forget %s: it is connected, a validator, a bootstrap peer or unknown; see lp2pnode peers", id)
		}
		return c.showf(fields{"forgotten": forgotten}, "forgot %s\n", count(len(forgotten), "peer"))
	})
}
