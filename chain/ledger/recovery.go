package ledger

import (
	"errors"
	"fmt"
	"maps"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Recover adopts a recovery (protocol §12.9). If its block is stored here, it becomes final, and
// the blocks on it are executed again. Otherwise this happens when the block arrives. Adopting a
// recovery again changes nothing.
func (f *Finality) Recover(r chain.Recovery) error {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	if err := f.ledger.WritesPaused(); err != nil {
		return err
	}
	final, decision := f.ledger.Final(), &chain.Handover{Recovery: &r}
	if adopted, ok := f.ledger.rules.Recoveries[r.Block]; ok && r.Seq <= final.Seq && adopted.Hash() == r.Hash() {
		if on, err := f.ledger.store.OnBestChain(decision.Block()); on || err != nil {
			return err
		}
	}
	if err := checkNewer(&r, &final); err != nil {
		return err
	}
	stored, err := f.ledger.store.Has(r.Block)
	if err != nil {
		return fmt.Errorf("look for block %s: %w", r.Block, err)
	}
	if stored {
		if err := f.tryRecovery(r); err != nil {
			return err
		}
	}
	if err := f.ledger.store.Finality().SaveRecovery(r); err != nil {
		return err
	}
	// The recovery is on disk before the chain follows it. After a crash from here on, finishRecoveries does the rest.
	f.adopt(r)
	if !stored {
		return nil
	}
	on, err := f.ledger.store.OnBestChain(decision.Block())
	if on {
		err = f.ledger.revertTo(r.Height-1, chain.Source{Origin: chain.FromFinality})
	}
	if err != nil {
		return err
	}
	return f.moveTo(decision.Block(), decision)
}

func checkNewer(r *chain.Recovery, final *chain.Final) error {
	if r.Seq <= final.Seq || r.Height <= final.Height {
		return fmt.Errorf("%w: it replaces decision %d at height %d, but decision %d has made block %d final", chain.ErrPolicy, r.Seq, r.Height, final.Seq, final.Height)
	}
	return nil
}

// Abandon gives up the decisions about all blocks above a height, for a recovery on another branch
// (protocol §12.9). Add the blocks of that branch next, and then call Recover. Nobody else may use
// the ledger meanwhile.
func (f *Finality) Abandon(r chain.Recovery, height uint64) error {
	l := f.ledger
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.WritesPaused(); err != nil {
		return err
	}
	final := l.Final()
	final.Height = min(final.Height, height)
	if err := checkNewer(&r, &final); err != nil {
		return err
	}
	if err := l.store.Finality().Abandon(r, height); err != nil {
		return err
	}
	f.adopt(r)
	maps.DeleteFunc(l.rules.Recoveries, func(_ chain.Hash, o chain.Recovery) bool { return o.Seq <= final.Seq && o.Height > height })
	f.dropDecisions()
	f.required.Store(nil)
	if err := f.loadFinal(); err != nil {
		return err
	}
	tip := l.Tip()
	tip.Final = l.Final().Cursor
	l.tip.Store(&tip)
	return nil
}

// finishRecoveries completes a Recover that was interrupted.
func (f *Finality) finishRecoveries() error {
	for _, r := range f.ledger.rules.Recoveries {
		if stored, err := f.ledger.store.Has(r.Block); err != nil || r.Seq <= f.ledger.Final().Seq || !stored {
			continue
		}
		if err := f.Recover(r); err != nil {
			return fmt.Errorf("recovery at block %d: %w", r.Height, err)
		}
	}
	return nil
}

// adopt makes the rules apply a recovery. With mu held, and while nobody else uses the ledger.
func (f *Finality) adopt(r chain.Recovery) {
	recoveries := maps.Clone(f.ledger.rules.Recoveries)
	if recoveries == nil {
		recoveries = map[chain.Hash]chain.Recovery{}
	}
	recoveries[r.Block] = r
	f.ledger.rules.Recoveries = recoveries
	f.conflict.Store(nil)
	f.schedules.Purge()
	f.ledger.sideDiffs.Purge() // A recovery changes what its block does.
}

// tryRecovery returns an error if the block of a recovery does not descend from the last final
// block, or if the recovery cannot be executed after it.
func (f *Finality) tryRecovery(r chain.Recovery) error {
	b, err := f.ledger.store.Block(r.Block)
	if err != nil {
		return err
	}
	if on, err := f.ledger.contains(chain.Cursor{Height: r.Height, Hash: r.Block}, f.ledger.Final().Cursor, nil); err != nil || !on {
		return errors.Join(err, fmt.Errorf("%w: block %d %s does not descend from the last final block %d", chain.ErrPolicy, r.Height, r.Block, f.ledger.Final().Height))
	}
	parent, err := f.ledger.accountsAfter(chain.Cursor{Height: b.Height - 1, Hash: b.PrevHash}, nil)
	if err != nil {
		return err
	}
	rules := *f.ledger.rules
	rules.Recoveries = map[chain.Hash]chain.Recovery{r.Block: r}
	_, err = rules.VerifyAndExecute(b, parent.get)
	return err
}
