package node

import (
	"cmp"
	"context"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// brokenRule describes the lowest stored block that the program's rules have refused. It returns
// nil if there is none, or if that block has left the best chain.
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

// checkOlderBlocks finishes the check of the stored chain that the start has begun, and logs what that adds to the warning.
func (d *Directory) checkOlderBlocks(ctx context.Context) {
	atStart := d.ledger.BrokenRule()
	if err := despiteDamage(ctx, d.ledger.CheckOlderBlocks); err != nil {
		d.cfg.Logger.Error("cannot check the older blocks", "error", err)
	}
	if d.ledger.BrokenRule() != atStart && ctx.Err() == nil {
		d.logBrokenRule()
	}
}
