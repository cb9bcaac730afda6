package node

import (
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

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
