package node

import (
	"cmp"
	"context"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/openchain"
	"github.com/lp2pnode/lp2pnode/internal/hashlimitfile"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node/internal/hashlimit"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// limitsItself reports whether the settings leave the limit of the hash rate to the node.
func (s *settings) limitsItself() bool { return s.MatchHashrate && s.MaxHashrate == 0 }

// limitNewcomer returns the sealer with which the node mines. Nobody can stall a chain whose difficulty is fixed.
func (n *Node) limitNewcomer(sealer miner.Sealer) miner.Sealer {
	cfg := &n.cfg
	limitable, canLimit := sealer.(hashlimit.Limitable)
	if !canLimit || !cfg.limitsItself() || cfg.Params.RetargetWindow == 0 {
		return sealer
	}
	n.hashLimit = hashlimit.New(hashlimit.Config{
		Sealer: limitable, Params: cfg.Params, Header: n.storedHeader, Self: n.key.address,
		FS: cfg.FS, Path: cfg.path(hashlimitfile.Name), Logger: n.log, Advice: health.LiftHashLimit,
		PeerHeight: n.greatestPeerHeight, PeerLimit: n.askPeerLimit,
	})
	return n.hashLimit
}

// MaxHashrate returns the limit of the node's hashes per second, whether its operator or the node itself has set it, or 0 if
// there is none. A node whose miner is off returns the limit with which it would mine.
func (n *Node) MaxHashrate() float64 { return cmp.Or(n.ownHashLimit(), *n.maxHashrate.Load()) }

// noteHashrate keeps the limit of the settings for MaxHashrate, or else the one that the miner has saved in an earlier run.
func (n *Node) noteHashrate(s *settings) {
	limit := s.MaxHashrate
	if s.limitsItself() {
		limit = hashlimitfile.Saved(n.cfg.FS, n.cfg.DataDir, n.cfg.Params)
	}
	n.maxHashrate.Store(&limit)
}

func (n *Node) reloadHashrate(s *settings) {
	n.noteHashrate(s)
	if n.hashLimit != nil {
		n.hashLimit.Reload(s.MaxHashrate, !s.limitsItself())
	} else if n.cpu != nil {
		n.cpu.SetMaxHashrate(s.MaxHashrate)
	}
}

func (n *Node) greatestPeerHeight() (height uint64) {
	for _, p := range n.net.Peers() {
		if p.IsConnectedNode() {
			height = max(height, p.Head.Tip.Height)
		}
	}
	return height
}

// askPeerLimit asks only the peers that the user has named, because a stranger could lie.
func (n *Node) askPeerLimit(ctx context.Context) (limit float64) {
	for _, id := range n.net.Nodes() {
		if !n.connector.Configured(id) {
			continue
		}
		if answer, err := openchain.Ask(ctx, n.host, id); err == nil {
			limit = max(limit, float64(answer.MaxHashrate))
		}
	}
	return limit
}

// ownHashLimit returns the limit that the miner has given itself, or 0.
func (n *Node) ownHashLimit() float64 {
	if n.hashLimit == nil {
		return 0
	}
	return n.hashLimit.Limit()
}

func (n *Node) storedHeader(hash chain.Hash) (chain.Header, chain.Source, error) {
	info, err := n.store.BlockInfo(hash)
	if err != nil {
		return chain.Header{}, chain.Source{}, err
	}
	return info.Header, info.Source, nil
}
