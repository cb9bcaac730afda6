package node

import (
	"context"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// submitProduced submits a block of this node's miner. If the block begins a pair, it signs the second half too, and
// stores both with one sync of the disk (protocol §12.13).
func (n *Node) submitProduced(ctx context.Context, b *chain.Block) error {
	slots := n.policy.clock.slots
	second, ok := n.ledger.SecondHalf(b)
	if !ok || slots.signer == nil {
		return n.SubmitBlock(ctx, b)
	}
	signer := *slots.signer
	signer.Now = func() time.Time { return time.UnixMilli(int64(second.Timestamp)) } // Every node accepts a millisecond ahead.
	second, err := signer.Seal(ctx, second)
	if err != nil {
		return n.SubmitBlock(ctx, b) // The miner tries the second half again, and reports why it fails.
	}
	return n.submitBlocks(ctx, b, chain.NewBlock(second, nil))
}

// loadBans returns the saved bans. A program that does not know rules 2 bans the validators that have adopted them, for
// up to a week. So as long as this store could adopt them and has not, automatic bans end with a restart, and a
// node rejoins by itself once it is upgraded.
func (n *Node) loadBans(save func([]reputation.Ban) error) []reputation.Ban {
	bans := loadList(n.cfg.FS, n.cfg.dir, bansFile, n.log, decodeBans)
	if n.cfg.Params.CheckAdoption(chain.PairRules) != nil || n.ledger.RulesVersion() == chain.PairRules {
		return bans
	}
	kept := slices.DeleteFunc(slices.Clone(bans), func(b reputation.Ban) bool {
		return b.Reason != reputation.ReasonManual && b.Reason != reputation.ReasonUnknownRecovery
	})
	if len(kept) == len(bans) {
		return bans
	}
	n.log.Info("automatic bans have ended, because the validators may have adopted newer rules", "bans", len(bans)-len(kept))
	if err := save(kept); err != nil {
		n.log.Warn("cannot save the list of bans", "error", err)
	}
	return kept
}
