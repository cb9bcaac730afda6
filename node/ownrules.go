package node

import (
	"cmp"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// brokenRule describes the stored block that the program's rules refused when the directory was opened. It returns
// nil if there was none, or if that block has left the best chain.
func (d *Directory) brokenRule() *health.BrokenRule {
	found := d.ledger.BrokenRule()
	if found == nil {
		return nil
	}
	if isBest, err := d.store.OnBestChain(found.Block); err == nil && !isBest {
		return nil
	}
	dir, _ := filepath.Abs(d.cfg.dir) // "" without a working directory
	return &health.BrokenRule{Height: found.Block.Height, CheckedFrom: found.CheckedFrom, Reason: found.Reason.Error(), Dir: cmp.Or(dir, d.cfg.dir)}
}

func (d *Directory) logBrokenRule() {
	for _, warning := range health.RuleBroken(d.brokenRule()) {
		d.cfg.Logger.Warn("the stored chain is invalid for this program", "reason", warning.Detail, "hint", warning.Fix)
	}
}
