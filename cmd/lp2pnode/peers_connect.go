package main

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/bootstrap"
)

func newPeersConnect(c *cli) *cobra.Command {
	return c.withAdmin(managesNode(c.withWide(&cobra.Command{
		Use:   "connect ADDRESS",
		Short: "Make a running node dial a peer.",
		Long: `Make a running node dial a peer, and wait for the handshake. As in --bootstrap, ADDRESS is a host
name or an IP address with an optional port, a multiaddr, or several of these with commas between them.

The node remembers the peer like any other that it has dialled, but does not try a failed address
again. Bans and the member list still apply, and no setting changes. The exit status is 1 if one of
the addresses leads to no peer. If the peer is connected already, the node checks that it also
answers at ADDRESS, unless that is an address through a relay.`,
		Example: "  lp2pnode peers connect 192.168.1.5\n  lp2pnode peers connect /dns4/ledger.example.org/tcp/9470",
	})), func(ctx context.Context, node *client.Client, args []string) error {
		entries, err := bootstrap.ParseEntries(args)
		if err != nil {
			return usagef("ADDRESS %w", errors.Unwrap(err))
		}
		if len(entries) == 0 {
			return usagef("ADDRESS is empty; see lp2pnode peers connect --help")
		}
		peers, err := connectEach(ctx, node, entries)
		if len(peers) == 0 {
			return err
		}
		return cmp.Or(c.show(printConnected)(peers, nil), err)
	})
}

// connectEach makes a node dial some addresses. It returns each reached peer once, even if other addresses have failed.
func connectEach(ctx context.Context, node *client.Client, entries []bootstrap.Entry) ([]client.Peer, error) {
	var peers []client.Peer
	var failures problems
	for _, e := range entries {
		reached, err := node.ConnectPeer(ctx, e.Text)
		if problemOf(err).Status == http.StatusConflict {
			failures = append(failures, err)
		} else if err != nil { // It would be the same for every address.
			return peers, err
		}
		for _, p := range reached {
			if !slices.ContainsFunc(peers, func(known client.Peer) bool { return known.ID == p.ID }) {
				peers = append(peers, p)
			}
		}
	}
	if len(failures) > 0 {
		return peers, failures
	}
	return peers, nil
}

func printConnected(out *printer, peers []client.Peer) {
	printPeers(out, peers)
	out.dropColumns("REASON")
	for _, p := range peers {
		if p.Reader {
			out.printf("\n%s is a program without a chain, so the node does not remember it.\n", out.shortened(p.ID))
		}
	}
}
