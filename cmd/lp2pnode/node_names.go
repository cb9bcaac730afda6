package main

import (
	"cmp"
	"context"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/peernames"
)

// askNames is nodeNames, but a terminal calls the node "this node" if it has no name.
func (c *cli) askNames(ctx context.Context, node *client.Client, status *client.Status) peernames.Names {
	names := nodeNames(ctx, node, status)
	if c.out.isAbridged() {
		names.MarkOwn(status.PeerID)
	}
	return names
}

// nodeNames returns the names of a node and of its connected peers. If the node does not list its peers, they go by their addresses.
func nodeNames(ctx context.Context, node *client.Client, status *client.Status) peernames.Names {
	names := peernames.Names{}
	names.Add(status.PeerID, status.Agent)
	peers, _ := node.Peers(client.KeepTrying(ctx, 0, nil))
	for _, p := range peers {
		if p.State == client.PeerConnected {
			names.Add(p.ID, p.Agent)
		}
	}
	return names
}

// minerName returns the name of a block's miner, or else its address.
func minerName(names peernames.Names, miner chain.Address) string {
	return cmp.Or(names.Of(string(miner)), "-")
}

// quotedNote returns the beginning of a block's note in quotation marks, or "" if it adds nothing to the name of its miner.
func quotedNote(names peernames.Names, miner, note string) string {
	return names.Quote(miner, shorten(note, maxNameBytes))
}
