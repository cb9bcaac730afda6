package mempool

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// backlog is the index of the transactions that wait on disk only: those that a reorg reverted
// or displaced, and that cannot be in memory yet. A nonce of a sender is in the backlog or in
// memory, never in both.
type backlog struct {
	senders map[chain.Address]*backlogSender
	ids     map[chain.Hash]*backlogSender
	bytes   uint64 // of canonical form
}

// backlogSender holds the backlog of one address.
type backlogSender struct {
	account chain.Account            // at the tip
	txs     map[uint64]*backlogEntry // by nonce
	refusal *Removal                 // why the next one cannot be executed at the tip, if that is known
	gap     bool                     // the next one is missing
	since   time.Time                // when there was no gap last
}

// backlogEntry is what the pool knows of a transaction without reading it.
type backlogEntry struct {
	id          chain.Hash
	fee, amount uint64
	size, cost  uint32
}

// at returns the entry with a sender and nonce, or nil.
func (b *backlog) at(from chain.Address, nonce uint64) *backlogEntry {
	if q := b.senders[from]; q != nil {
		return q.txs[nonce]
	}
	return nil
}

// next returns the entry that follows the ready ones of s, or nil.
func (b *backlog) next(s *sender) *backlogEntry { return b.at(s.address, s.nextNonce()) }

// nextNonce is sender.nextNonce with the backlog.
func (b *backlog) nextNonce(s *sender) uint64 {
	nonce, q := s.nextNonce(), b.senders[s.address]
	for q != nil && (q.txs[nonce] != nil || s.at(nonce) != nil) {
		nonce++
	}
	return nonce
}

func (b *backlog) add(tx *chain.Transaction, account chain.Account, now time.Time) {
	if b.senders == nil {
		b.senders, b.ids = map[chain.Address]*backlogSender{}, map[chain.Hash]*backlogSender{}
	}
	q := b.senders[tx.From]
	if q == nil {
		q = &backlogSender{account: account, txs: map[uint64]*backlogEntry{}, since: now}
		b.senders[tx.From] = q
	}
	q.txs[tx.Nonce] = &backlogEntry{tx.ID(), tx.Fee, tx.Amount, uint32(len(tx.Raw())), uint32(costOf(tx))}
	q.refusal, b.ids[tx.ID()] = nil, q
	b.bytes += uint64(len(tx.Raw()))
}

// remove removes and returns an entry, or returns nil.
func (b *backlog) remove(from chain.Address, nonce uint64) *backlogEntry {
	e := b.at(from, nonce)
	if e == nil {
		return nil
	}
	q := b.senders[from]
	delete(q.txs, nonce)
	delete(b.ids, e.id)
	b.bytes -= uint64(e.size)
	if q.refusal = nil; len(q.txs) == 0 {
		delete(b.senders, from)
	}
	if len(b.senders) == 0 {
		*b = backlog{} // maps do not shrink
	}
	return e
}

// backlogHasSpace reports whether new transactions may follow those of their sender into the
// backlog. Without a limit, one reverted transaction would let its sender fill the disk.
func (p *Pool) backlogHasSpace() bool { return p.backlog.bytes < p.cfg.MaxBytes }

// checkBacklog refuses a transaction that would have to wait in a backlog without space.
func (p *Pool) checkBacklog(s *sender, tx *chain.Transaction) error {
	if p.backlog.next(s) != nil && tx.Nonce > s.nextNonce() && !p.backlogHasSpace() {
		return errBehindBacklog
	}
	return nil
}

var errBehindBacklog = refused("reverted transactions of this sender wait already: send more after the next block")

// drop takes entries that were unlinked. It moves those to the backlog that were reverted or whose
// sender has a backlog, or with keepAll all. It returns the transactions of the others.
func (p *Pool) drop(out []*entry, why Removal, keepAll bool, now time.Time) []*chain.Transaction {
	var lost []*entry
	for _, e := range out {
		if p.cfg.Load != nil && (keepAll || e.reverted || p.backlog.senders[e.tx.From] != nil && p.backlogHasSpace()) {
			p.backlog.add(e.tx, e.sender.account, now)
		} else {
			lost = append(lost, e)
		}
	}
	return p.noteRemoved(lost, why)
}

// updateBacklog is updateAccounts for the backlog.
func (p *Pool) updateBacklog(c netChange, now time.Time, result *TipUpdate) {
	_, systemAccountChanged := c.accounts[chain.SystemAddress]
	for a, q := range p.backlog.senders {
		account, changed := c.accounts[a]
		if changed || systemAccountChanged {
			q.refusal = nil
		}
		if !changed {
			continue
		}
		for nonce := q.account.Nonce; nonce < account.Nonce; nonce++ {
			switch e, by := q.txs[nonce], c.mined[slot{a, nonce}]; {
			case e == nil:
			case e.id == by:
				p.backlog.remove(a, nonce)
				p.revertedMined = now
			default:
				p.forget(a, nonce, Removal{Reason: RemovedReplaced, By: by}, result)
			}
		}
		q.account = account
	}
}

// forget drops an entry of the backlog.
func (p *Pool) forget(from chain.Address, nonce uint64, why Removal, result *TipUpdate) {
	if e := p.backlog.remove(from, nonce); e != nil {
		p.remember(e.id, slot{from, nonce}, why)
		result.DroppedIDs = append(result.DroppedIDs, e.id)
	}
}
