package ledger

import (
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// loadPool adds the waiting transactions on disk to the pool, and deletes those that are no
// longer valid.
func (p *Transactions) loadPool() error {
	var rows []store.Pending
	err := p.ledger.store.EachPending(func(row store.Pending) error {
		if row.Source == (chain.Source{}) { // reverted: there can be any number, and they need no order
			return p.restore(row)
		}
		rows = append(rows, row)
		return nil
	})
	if unlessDamaged(err) != nil {
		return fmt.Errorf("read waiting transactions: %w", err)
	}
	slices.SortStableFunc(rows, func(a, b store.Pending) int { return a.Seen.Compare(b.Seen) })
	for _, row := range rows {
		if err := p.restore(row); unlessDamaged(err) != nil {
			return err
		}
	}
	result := p.pool.UpdateTip(nil, p.ledger.now())
	if restored := p.pool.Len(); restored > 0 {
		p.ledger.log.Info("waiting transactions restored", "count", restored)
	}
	oldest := p.ledger.now()
	if len(rows) > 0 {
		oldest = rows[0].Seen
	}
	if err = p.restorePauses(oldest); err != nil {
		p.noteBlock(p.ledger.now()) // the first pause
	}
	return errors.Join(unlessDamaged(err), p.deleteRows(append(idsOf(result.Dropped), result.DroppedIDs...)...))
}

// unlessDamaged lets a node start without the waiting transactions that it cannot read. The store reports
// the damage.
func unlessDamaged(err error) error {
	if errors.Is(err, store.ErrDamaged) {
		return nil
	}
	return err
}

// restore adds one row to the pool, or deletes it.
func (p *Transactions) restore(row store.Pending) error {
	var added mempool.Added
	t, err := p.ledger.rules.DecodeTransaction(row.Raw)
	if err == nil {
		err = p.checkOwn(row.Source, t)
	}
	if err == nil {
		var account chain.Account
		if account, err = p.ledger.accounts.get(t.From); err != nil {
			return fmt.Errorf("read account %s: %w", t.From, err)
		}
		added, err = p.pool.Restore(t, row.Source, account, row.Seen, p.ledger.now())
	}
	switch {
	case added.Replaced != nil:
		return p.deleteRows(added.Replaced.ID())
	case err == nil, errors.Is(err, chain.ErrKnown): // known if Open has reverted it for a recovery
		return nil
	}
	p.ledger.log.Debug("waiting transaction dropped", "id", row.ID, "error", err)
	return p.deleteRows(row.ID)
}

// deleteRows deletes waiting transactions on disk, unless the store is read-only.
func (p *Transactions) deleteRows(ids ...chain.Hash) error {
	if p.ledger.store.ReadOnly() {
		return nil
	}
	return p.ledger.store.DeletePending(ids)
}

// load implements mempool.Config.Load. The store writes reverted transactions in the batch of
// their reorg, so no crash loses them.
func (p *Transactions) load(id chain.Hash) (t *chain.Transaction, err error) {
	if t := p.unsaved.get(id); t != nil {
		return chain.NewTransaction(*t), nil // the caller may verify it
	}
	row, err := p.ledger.store.PendingTransaction(id)
	if err == nil {
		t, err = p.ledger.rules.DecodeUnverified(row.Raw)
	}
	if err != nil && !errors.Is(err, store.ErrNotFound) { // AddTransactions may still be writing it
		p.ledger.log.Error("cannot read a waiting transaction", "id", id, "error", err)
	}
	return t, err
}
