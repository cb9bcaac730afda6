package lab

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const (
	forgerName = "mallory"
	// fullMesh is the number of peers below which GossipSub adds more to a node's mesh.
	fullMesh = 5
	// deliveryTime is how long the lab waits for all peers of the forger. One may have left its mesh
	// just before the block was published.
	deliveryTime = 3 * time.Second
)

// forge lets a new node publish a forged block on the topic blocks. The forger is none of the lab's
// nodes, because its peers penalize it for the next half hour, and would ban it the second time.
func (l *Lab) forge(ctx context.Context, _ *host) (_ string, err error) {
	honest := l.side(false) // a new machine is in the first part of a split network
	if err := await(ctx, "a block to forge", func() bool { return honest[0].tip().Height > 0 }); err != nil {
		return "", err
	}
	forger, err := l.newHost(forgerName)
	if err != nil {
		return "", err
	}
	forger.config.Mine = false
	forger.config.Agent = p2p.EphemeralAgent + "lab " + forgerName // so that no node tries to find it again
	if err := l.start(forger); err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, l.stop(forger)) }()
	forged, rejecting, err := publishForgery(ctx, forger, honest)
	if err != nil {
		return "", err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, h := range rejecting {
		h.rejected = true
	}
	return fmt.Sprintf("A new node, %s, copied block %d, named itself as the miner to take the %d coins, "+
		"and published the copy on the GossipSub topic “blocks”. It reached %s, where the topic’s validator dropped it, "+
		"because the hash no longer matches the content (rule “%s”). No node stored or relayed it. "+
		"%[1]s got penalty points, and left before a second forgery could get it banned.",
		forgerName, forged.Height, l.params.Reward, list(rejecting), chain.RuleHash), nil
}

// publishForgery publishes a copy of the tip that pays the forger. It returns that block, and the
// nodes whose topic validators have rejected it.
func publishForgery(ctx context.Context, forger *host, honest []*host) (forged *chain.Block, rejecting []*host, err error) {
	var mesh []*host
	err = await(ctx, forger.name+" to join the mesh", func() bool {
		mesh = meshOf(forger, honest)
		return len(mesh) >= min(len(honest), fullMesh)
	})
	if err != nil {
		return nil, nil, err
	}
	before := map[*host]uint64{}
	for _, h := range honest {
		before[h] = h.rejectedHashes()
	}
	hasRejected := func(h *host) bool { return h.rejectedHashes() > before[h] }
	lacksVerdict := func(h *host) bool { return !hasRejected(h) }

	header := honest[0].ledger().Tip().Tip
	header.Miner = forger.address
	header.TxCount, header.TxRoot = chain.TxSummary(nil)
	forged = chain.NewBlock(header, nil)
	if err := forger.node.Network().PublishBlock(ctx, forged); err != nil {
		return nil, nil, fmt.Errorf("publish the forged block: %w", err)
	}
	published := time.Now()
	err = await(ctx, "the forged block to be rejected", func() bool {
		rejecting = slices.DeleteFunc(slices.Clone(honest), lacksVerdict)
		return !slices.ContainsFunc(mesh, lacksVerdict) || len(rejecting) > 0 && time.Since(published) > deliveryTime
	})
	return forged, rejecting, err
}

// meshOf returns the nodes to which the forger sends its blocks directly, and which read its messages.
func meshOf(forger *host, nodes []*host) (mesh []*host) {
	for _, h := range nodes {
		if h.isAmong(forger.node.Network().Mesh()) && forger.isAmong(h.node.Network().Nodes()) {
			mesh = append(mesh, h)
		}
	}
	return mesh
}

// isAmong reports whether a list of peers has the node.
func (h *host) isAmong(peers []peer.ID) bool {
	return slices.ContainsFunc(peers, func(id peer.ID) bool { return id.String() == string(h.address) })
}

// rejectedHashes returns how many blocks the node's topic validator has rejected for a wrong hash.
func (h *host) rejectedHashes() uint64 {
	for _, c := range h.node.Network().MessageCounts() {
		if c.Topic == "blocks" && c.Outcome == "reject" && c.Rule == string(chain.RuleHash) {
			return c.Count
		}
	}
	return 0
}
