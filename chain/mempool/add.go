package mempool

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// Added is the result of adding a transaction.
type Added struct {
	Replaced  *chain.Transaction   // it had the same sender and nonce; nil if none
	Evicted   []*chain.Transaction // to make space
	Waiting   bool                 // behind a gap in nonces: do not relay it yet
	Unblocked []*chain.Transaction // they waited for this one: relay them after it
}

// Add adds a transaction whose signature was checked. account is its sender's at the tip.
//
// Its errors match chain.ErrKnown; chain.ErrInvalidState with the rule nonce, balance or
// overflow (protocol §5, after the sender's transactions in the pool); chain.ErrPolicy, with
// the limit and what helps; or are those of Config.CheckOrder and Config.CheckWriter. After an
// error the pool is as before.
//
// The pool keeps tx itself, so that a block with it need not be verified again (see
// Verified). If the bytes of tx are a small part of a larger buffer, it keeps a copy.
func (p *Pool) Add(tx *chain.Transaction, src chain.Source, account chain.Account, now time.Time) (Added, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, err := p.senderOf(tx, account)
	if err != nil {
		return Added{}, err
	}
	if err := p.cfg.checkWriter(s, tx); err != nil {
		return Added{}, err
	}
	if !p.cfg.isExempt(s, tx) {
		err = cmp.Or(p.checkWindow(s, tx), p.checkBacklog(s, tx), p.checkFee(tx, now), p.checkZeroFee(tx, src))
	}
	if err = cmp.Or(err, p.checkReplacement(s, tx), p.cfg.checkOrder(s, tx)); err != nil {
		return Added{}, err
	}
	added, err := p.insert(p.verifiedEntry(s, tx, src, now), false, now)
	if err == nil {
		p.noteAdded(tx.ID())
	}
	return added, err
}

// Restore adds a transaction that an earlier run of this node held. It was first seen at
// another time, and the minimum fee and the limits per sender and peer do not apply.
// With Config.Load, what does not fit goes to the backlog, and so does a reverted transaction,
// whose src is zero. Call UpdateTip without steps after the last one.
func (p *Pool) Restore(tx *chain.Transaction, src chain.Source, account chain.Account, seen, now time.Time) (Added, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s, err := p.senderOf(tx, account)
	if err != nil {
		return Added{}, err
	}
	e := p.verifiedEntry(s, tx, src, seen)
	if p.cfg.Load == nil || s.at(tx.Nonce) != nil || p.backlog.at(tx.From, tx.Nonce) != nil {
		return p.insert(e, true, now)
	}
	if e.reverted = src == (chain.Source{}); e.reverted {
		e.since = now
	}
	if !e.reverted || p.cfg.isExempt(s, tx) {
		if added, err := p.insert(e, true, now); err == nil {
			return added, nil
		}
	}
	p.backlog.add(tx, s.account, now)
	return Added{Waiting: true}, nil
}

// verifiedEntry returns an entry for a transaction whose signature was checked.
func (p *Pool) verifiedEntry(s *sender, tx *chain.Transaction, src chain.Source, seen time.Time) *entry {
	if cap(tx.Raw()) > maxCap(tx) { // a copy lets go of the larger buffer
		return p.newEntry(s, chain.NewTransaction(*tx), src, seen)
	}
	e := p.newEntry(s, tx, src, seen)
	e.shared = true
	return e
}

// senderOf returns the sender of a transaction that is new and has an unused nonce.
func (p *Pool) senderOf(tx *chain.Transaction, account chain.Account) (*sender, error) {
	if p.has(tx.ID()) {
		return nil, fmt.Errorf("%w: transaction %s waits in the mempool", chain.ErrKnown, tx.ID())
	}
	s := p.senderAt(tx.From, account)
	if tx.Nonce < s.account.Nonce {
		return nil, chain.InvalidState(chain.RuleNonce, p.backlog.nextNonce(s), tx.Nonce)
	}
	if tx.Nonce >= canonical.MaxInteger {
		return nil, chain.InvalidState(chain.RuleOverflow, "a nonce that can grow", tx.Nonce)
	}
	return s, nil
}

// checkWindow limits how far a nonce may be ahead of the account's.
func (p *Pool) checkWindow(s *sender, tx *chain.Transaction) error {
	end := s.account.Nonce + p.cfg.MaxPerSender
	if tx.Nonce < end || s.at(tx.Nonce) != nil || p.backlog.at(tx.From, tx.Nonce) != nil {
		return nil
	}
	next := p.backlog.nextNonce(s)
	if tx.Nonce == next {
		return full("%d transactions of this sender wait already: send more after the next block", next-s.account.Nonce)
	}
	return chain.InvalidState(chain.RuleNonce, fmt.Sprintf("%d (or up to %d, to wait for it)", next, max(next, end-1)), tx.Nonce)
}

// checkFee compares the fee with the minimum.
func (p *Pool) checkFee(tx *chain.Transaction, now time.Time) error {
	if least := p.minFee(len(tx.Raw()), now); tx.Fee < least {
		return refused("fee %d is below this node's minimum: want at least %d for %d bytes", tx.Fee, least, len(tx.Raw()))
	}
	return nil
}

// checkReplacement compares the fee with that of the transaction to replace.
func (p *Pool) checkReplacement(s *sender, tx *chain.Transaction) error {
	old := p.backlog.at(tx.From, tx.Nonce)
	if e := s.at(tx.Nonce); e != nil {
		old = &backlogEntry{id: e.tx.ID(), fee: e.tx.Fee}
	}
	if old == nil {
		return nil
	}
	if least := old.fee + max(1, (old.fee+9)/10); tx.Fee < least {
		return refused("nonce %d is taken by transaction %s with fee %d: to replace it, want a fee of at least %d; to send another, nonce %d",
			tx.Nonce, old.id, old.fee, least, p.backlog.nextNonce(s))
	}
	return nil
}

// insert adds e if its sender can pay for all and there is space. Otherwise it leaves the
// pool as it was. keepAll is that of drop, for the entries that it evicts.
func (p *Pool) insert(e *entry, keepAll bool, now time.Time) (Added, error) {
	s, tx := e.sender, e.tx
	if err := s.checkBalance(tx); err != nil {
		return Added{}, err
	}
	if costOf(tx) > p.cfg.MaxBytes {
		return Added{}, refused("%d bytes are more than the whole mempool holds", len(tx.Raw()))
	}
	old, zeroFee := s.at(tx.Nonce), max(p.zeroFee, p.cfg.maxZeroFee()) // reverted blocks may have brought more
	if e.reverted {
		zeroFee = max(zeroFee, e.cost)
	}
	if p.cfg.isExempt(s, tx) {
		zeroFee += e.cost
	}
	if old != nil {
		p.unlink(old)
	}
	p.link(e)
	unblocked := p.refreshAfter(e)
	out, top, ok := p.evict(e, zeroFee)
	if !ok {
		return Added{}, p.undo(e, old, out)
	}
	p.minRate.raise(top, now)
	added := Added{
		Evicted: p.drop(out, Removal{Reason: RemovedEvicted}, keepAll, now), Waiting: e.waiting, Unblocked: p.present(unblocked),
	}
	if old != nil {
		added.Replaced = old.tx
		p.remember(old.tx.ID(), slot{tx.From, tx.Nonce}, Removal{Reason: RemovedReplaced, By: tx.ID()})
	}
	if old := p.backlog.remove(tx.From, tx.Nonce); old != nil && old.id != tx.ID() {
		added.Replaced, _ = p.cfg.Load(old.id) // it is replaced even if it cannot be read
		p.remember(old.id, slot{tx.From, tx.Nonce}, Removal{Reason: RemovedReplaced, By: tx.ID()})
	}
	return added, nil
}

// undo reverts what insert has done, and returns why there was no space.
func (p *Pool) undo(e, old *entry, out []*entry) error {
	p.unlink(e)
	p.refresh(e.sender)
	err := p.fullError(e)
	if old != nil {
		out = append(out, old)
	}
	for _, o := range out {
		p.link(o)
		p.refresh(o.sender)
	}
	return err
}

// fullError returns why there is no space for e, which is out again while others are still out
// for it.
func (p *Pool) fullError(e *entry) error {
	size := len(e.tx.Raw())
	if p.cfg.hasOrganisations() && !e.waiting {
		return full("the mempool is full, and this organisation has its share of it: send more after the next block")
	}
	if e.fee == 0 && p.zeroFee+e.cost > p.cfg.maxZeroFee() {
		return full("the mempool's share for transactions without fee is full: pay a fee, or send it later")
	}
	if e.waiting && p.backlog.next(e.sender) != nil {
		return errBehindBacklog
	}
	if e.waiting {
		return refused("there is no space for nonce %d behind a gap: send nonce %d first", e.tx.Nonce, e.sender.nextNonce())
	}
	least := uint64(p.worst.items[0].last.rate*float64(size)) + 1
	return full("the mempool is full of transactions that pay as much as fee %d for %d bytes: want at least %d", e.tx.Fee, size, least)
}

func refused(format string, args ...any) error {
	return fmt.Errorf("%w: %s", chain.ErrPolicy, fmt.Sprintf(format, args...))
}

// ErrFull is a refusal, beside chain.ErrPolicy, that may end when blocks have made space.
var ErrFull = errors.New("no space in the mempool")

// noSpace is a refusal that matches ErrFull.
type noSpace struct{ error }

func (e noSpace) Unwrap() []error { return []error{e.error, ErrFull} }

func full(format string, args ...any) error { return noSpace{refused(format, args...)} }

// isRefusal reports whether err is about a transaction, and not a fault of this node.
func isRefusal(err error) bool {
	return errors.Is(err, chain.ErrInvalidState) || errors.Is(err, chain.ErrPolicy)
}

// rateOf returns what a transaction pays, in units per byte.
func rateOf(fee, size uint64) float64 { return float64(fee) / float64(size) }

// feeFor returns the lowest fee that pays a rate for size bytes.
func feeFor(rate float64, size int) uint64 {
	fee := uint64(min(math.Ceil(rate*float64(size)), math.MaxInt64))
	if fee > 0 && rateOf(fee-1, uint64(size)) >= rate { // the product was rounded up
		fee--
	}
	return fee
}

// rateStep is by how much the minimum rate is above what left a full pool: one unit for
// 1,000 bytes. A lower minimum counts as none.
const rateStep = 0.001

// minFeeRate is the lowest rate that a pool accepts after it was full. It halves with time.
type minFeeRate struct {
	rate  float64
	since time.Time
}

func (m *minFeeRate) at(now time.Time) float64 {
	const halfLife = 10 * time.Minute
	rate := math.Ldexp(m.rate, -int(max(0, now.Sub(m.since)/halfLife)))
	if rate < rateStep {
		return 0
	}
	return rate
}

func (m *minFeeRate) raise(to float64, now time.Time) {
	if to > m.at(now) {
		m.rate, m.since = to, now
	}
}

// MinFee returns the lowest fee at which the pool accepts a transaction of size bytes now.
func (p *Pool) MinFee(size int, now time.Time) uint64 {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.minFee(size, now)
}

func (p *Pool) minFee(size int, now time.Time) uint64 {
	if p.cfg.hasOrganisations() {
		return 0
	}
	configured := float64(p.cfg.MinFee) * float64((size+999)/1000)
	return max(feeFor(p.minRate.at(now), size), uint64(min(configured, math.MaxInt64)))
}

// SetMinFee sets Config.MinFee for new transactions.
func (p *Pool) SetMinFee(units uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cfg.MinFee = units
}
