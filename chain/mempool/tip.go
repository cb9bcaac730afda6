package mempool

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Step is one block that leaves or joins the best chain, with the changes of accounts that
// its execution made.
type Step struct {
	Revert bool
	Block  *chain.Block
	Diff   chain.Diff
}

// TipUpdate is what a change of the best chain did to the pool.
type TipUpdate struct {
	Restored  []*chain.Transaction // of reverted blocks, and can be mined again: others may lack them
	Unblocked []*chain.Transaction // waited for a nonce that is used now: relay them
	Dropped   []*chain.Transaction // no longer valid, or no space

	DroppedIDs []chain.Hash // dropped from the backlog
}

// slot is what only one transaction of a chain can have.
type slot struct {
	from  chain.Address
	nonce uint64
}

// netChange is the net effect of a sequence of steps.
type netChange struct {
	accounts map[chain.Address]chain.Account // at the new tip
	mined    map[slot]chain.Hash             // transactions of the blocks that joined
	reverted map[chain.Hash]*chain.Transaction
}

func sum(steps []Step) netChange {
	accounts, txs := 0, 0 // as many as the largest block has
	for _, step := range steps {
		accounts, txs = max(accounts, len(step.Diff)), max(txs, len(step.Block.Transactions))
	}
	c := netChange{
		accounts: make(map[chain.Address]chain.Account, accounts),
		mined:    make(map[slot]chain.Hash, txs),
		reverted: map[chain.Hash]*chain.Transaction{},
	}
	for _, step := range steps {
		for _, d := range step.Diff {
			if step.Revert {
				c.accounts[d.Address] = d.Old
			} else {
				c.accounts[d.Address] = d.New
			}
		}
		for _, tx := range step.Block.Transactions {
			if step.Revert {
				delete(c.mined, slot{tx.From, tx.Nonce})
				c.reverted[tx.ID()] = tx
			} else {
				c.mined[slot{tx.From, tx.Nonce}] = tx.ID()
				delete(c.reverted, tx.ID())
			}
		}
	}
	return c
}

// UpdateTip updates the pool after a change of the best chain: first the reverted blocks from
// the tip down, then the new ones upwards. It removes mined transactions, others with the
// same nonces, and those that their sender's balance no longer pays for. It adds reverted
// transactions that were not mined again and are still valid, whatever the minimum fee and
// the limits per sender. Of orders, it removes those that the system account no longer accepts.
// It removes the transactions of revoked keys. Then it moves transactions from the backlog into memory.
func (p *Pool) UpdateTip(steps []Step, now time.Time) TipUpdate {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := sum(steps)
	reorg := len(c.reverted) > 0
	var result TipUpdate
	zeroFee, origins := p.zeroFee, uint64(0)
	for _, o := range p.origins {
		if o.zeroFee > 0 {
			origins++
		}
	}
	p.updateBacklog(c, now, &result)
	touched := p.updateAccounts(c, now, &result)
	mined := zeroFee - p.zeroFee
	restored := p.restoreReverted(c, touched, now, &result)
	p.dropRevoked(c, touched, &result)
	result.Dropped = append(result.Dropped, p.dropOrders(touched, reorg, now)...)
	p.updateValidators(touched)
	var unblocked []*entry
	for _, a := range slices.Sorted(maps.Keys(touched)) {
		result.Dropped = append(result.Dropped, p.dropUnpaid(touched[a], reorg, now)...)
		unblocked = append(unblocked, p.refresh(touched[a])...)
	}
	result.Dropped = append(result.Dropped, p.enforceLimits(reorg, now)...)
	restored = append(slices.DeleteFunc(restored, func(e *entry) bool { return e.waiting }), p.refill(now, &result)...)
	p.advanceTurns(mined/max(1, origins), steps)
	if p.cfg.hasOrganisations() {
		p.countShares(steps, c.accounts)
	}
	result.Unblocked = p.present(unblocked)
	result.Restored = p.present(restored)
	for _, tx := range result.Restored {
		p.noteAdded(tx.ID())
	}
	return result
}

// updateAccounts gives the senders in the pool their new accounts, and removes transactions
// whose nonces are used. It returns the senders to refresh.
func (p *Pool) updateAccounts(c netChange, now time.Time, result *TipUpdate) map[chain.Address]*sender {
	touched := make(map[chain.Address]*sender, min(len(c.accounts), len(p.senders)))
	for a, acc := range c.accounts {
		s := p.senders[a]
		if s == nil {
			continue
		}
		touched[a] = s
		s.account = acc
		for len(s.list) > 0 && s.list[0].tx.Nonce < acc.Nonce {
			tx := s.list[0].tx
			if s.list[0].reverted {
				p.revertedMined = now
			}
			p.unlink(s.list[0])
			if by := c.mined[slot{a, tx.Nonce}]; by != tx.ID() {
				result.Dropped = append(result.Dropped, tx)
				p.remember(tx.ID(), slot{tx.From, tx.Nonce}, Removal{Reason: RemovedReplaced, By: by})
			}
		}
	}
	return touched
}

// restoreReverted adds reverted transactions that were not mined again, as copies, because
// their bytes are parts of blocks. It adds their senders to those to refresh.
func (p *Pool) restoreReverted(c netChange, touched map[chain.Address]*sender, now time.Time, result *TipUpdate) []*entry {
	reverted := slices.SortedFunc(maps.Values(c.reverted), func(a, b *chain.Transaction) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.Nonce, b.Nonce))
	})
	var restored []*entry
	for _, tx := range reverted {
		s := p.senderAt(tx.From, c.accounts[tx.From])
		touched[tx.From] = s
		by, replaced := c.mined[slot{tx.From, tx.Nonce}]
		if e := s.at(tx.Nonce); e != nil {
			by, replaced = e.tx.ID(), true
		}
		if replaced || tx.Nonce < s.account.Nonce {
			result.Dropped = append(result.Dropped, tx)
			p.remember(tx.ID(), slot{tx.From, tx.Nonce}, Removal{Reason: RemovedReplaced, By: by})
			continue
		}
		fits := p.backlog.at(tx.From, tx.Nonce-1) == nil && p.hasSpaceForReverted(s, tx.Nonce, tx.Fee, costOf(tx))
		if p.cfg.Load != nil && !fits && !p.cfg.isExempt(s, tx) {
			p.backlog.add(tx, s.account, now)
			continue
		}
		e := p.newEntry(s, chain.NewTransaction(*tx), chain.Source{}, now)
		e.reverted = true
		p.link(e)
		restored = append(restored, e)
	}
	return restored
}

// dropUnpaid removes the transactions that the sender's balance does not pay for, in the
// order of their nonces. Later ones then wait.
func (p *Pool) dropUnpaid(s *sender, keepAll bool, now time.Time) []*chain.Transaction {
	var out []*entry
	left := spendable(s.account.Balance)
	for _, e := range s.list {
		if !left.pay(e.tx) {
			out = append(out, e)
		}
	}
	for _, e := range out {
		p.unlink(e)
	}
	return p.drop(out, Removal{Reason: RemovedInvalid}, keepAll, now)
}
