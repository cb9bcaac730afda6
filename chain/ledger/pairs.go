package ledger

import (
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger/internal/pairs"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// This file connects the ledger to the policy for chain.PairRules.

// RulesVersion returns the version of the rules for a block on the tip, such as chain.PairRules. It never blocks.
func (l *Ledger) RulesVersion() uint64 { return l.version.Load() }

// noteRulesVersion reads the version after the tip. With mu held.
func (l *Ledger) noteRulesVersion() error {
	version, err := l.rules.ReadRulesVersion(l.accounts.get)
	if err == nil {
		l.version.Store(version)
	}
	return err
}

// pairTip returns what the policy needs to know of a block that has been checked or stored, or of a child of one.
func (l *Ledger) pairTip(h *chain.Header) pairs.Tip {
	tip := pairs.Tip{Header: h}
	if h.Height%2 == 1 && h.TxCount == 0 {
		parent, err := l.StateAt(h.PrevHash)
		tip.AfterRecords = err == nil && parent.Tip.TxCount > 0
	}
	return tip
}

// isOpen reports whether another block is about to follow the tip.
func (l *Ledger) isOpen(tip *chain.Header) bool {
	return l.RulesVersion() == chain.PairRules && l.pairTip(tip).IsOpen()
}

// Candidate returns the block that a validator votes for now, and the validators after it. That is the tip, except
// under chain.PairRules, where it is the tip's parent until the tip's pair is complete.
func (f *Finality) Candidate() (chain.Cursor, chain.Validators, error) {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	tip := f.ledger.Tip().Tip
	at := tip.Cursor()
	if tip.Height > f.ledger.Final().Height && f.ledger.isOpen(&tip) {
		at = chain.Cursor{Height: tip.Height - 1, Hash: tip.PrevHash}
	}
	validators, err := f.validatorsAfterLocked(at)
	return at, validators, err
}

// SecondHalf returns the unsigned header of the empty block that completes a pair, if first begins one. Its producer
// can then add both blocks with one sync of the disk. If first has an order, the result is false, because the
// validators may change: the second block then comes from the next Template.
func (l *Ledger) SecondHalf(first *chain.Block) (chain.Header, bool) {
	schedule, known := l.finality.scheduleKeptBy(first)
	if !known || !l.pairTip(&first.Header).IsHalf() {
		return chain.Header{}, false
	}
	parent, err := l.StateAt(first.PrevHash)
	if err != nil {
		return chain.Header{}, false // AddBlocks reports it
	}
	after := parent.Extend(&first.Header)
	second := after.NextHeader(first.Miner, first.Data, first.Timestamp+1)
	return second, l.rules.VerifySchedule(schedule.version, schedule.validators, &second) == nil
}

// scheduleKeptBy returns the schedule after a block under chain.PairRules without executing it, if it cannot change them.
func (f *Finality) scheduleKeptBy(b *chain.Block) (schedule, bool) {
	before, known := f.schedules.Get(b.PrevHash)
	if !known || before.version != chain.PairRules {
		return schedule{}, false
	}
	_, recovered := f.ledger.rules.Recoveries[b.Hash]
	return before, !recovered && !slices.ContainsFunc(b.Transactions, isOrder)
}

// notePairs passes a committed batch to the policy. With mu held.
func (l *Ledger) notePairs(batch *store.Batch) {
	policy, now := l.templates.pairs, l.now()
	if n := len(batch.Revert); n > 0 {
		policy.Reverted(batch.Revert[n-1].Block.Height)
	}
	for _, a := range batch.Apply {
		var owner chain.Address
		if before, known := l.finality.schedules.Get(a.Block.PrevHash); known && before.version == chain.PairRules {
			owner = before.validators.PairOwner(a.Block.Height)
		}
		policy.Applied(&a.Block.Header, uint64(len(a.Block.Raw())), owner, now)
	}
	for _, b := range batch.Put {
		policy.Stored(&b.Block.Header)
	}
}

// setRequired notes a block of the best chain that is notarized or final. With mu held.
func (f *Finality) setRequired(c chain.Cursor) {
	if f.ledger.Required() == c {
		return
	}
	f.required.Store(&c)
	f.ledger.templates.pairs.Notarized(c.Height, f.ledger.now())
	if f.ledger.RulesVersion() == chain.PairRules {
		f.ledger.templates.stale.Notify()
	}
}

// planPairBlock asks the policy for a validator's next block. With mu held.
func (t *templates) planPairBlock(v chain.Validators, miner chain.Address, tip *chain.Header, now uint64) (pairs.Plan, bool, error) {
	l := t.ledger
	pool := pairs.Pool{Bytes: l.txs.pool.Bytes()}
	pool.Oldest, pool.Includable = l.txs.pool.WaitingSince()
	if pool.Includable {
		txs, err := t.includable(miner, tip, now, draftBytes)
		if err == nil && len(txs) == 0 { // A larger transaction may wait.
			txs, err = t.includable(miner, tip, now, int(l.rules.Params.MaxBlockBytes))
		}
		if err != nil {
			return pairs.Plan{}, false, err
		}
		pool.Includable = len(txs) > 0
	}
	view := pairs.View{Me: miner, Validators: v, Tip: l.pairTip(tip), Pool: pool, Now: l.now(), Clock: now}
	if t.pairs.IsPaced(&view) {
		txs, err := t.includable(miner, tip, now, int(l.rules.Params.MaxBlockBytes))
		if err != nil {
			return pairs.Plan{}, false, err
		}
		if t.isUrgent(txs) {
			t.pairs.Hurry(view.Now)
		}
	}
	t.paced = t.pairs.IsPaced(&view)
	plan, ok := t.pairs.Next(view)
	return plan, ok, nil
}

// isUrgent reports whether a block with these transactions must not wait for the pace. What the pool holds beyond
// them does not count, or records behind a gap or above the record rate would switch the pace off.
func (t *templates) isUrgent(txs []*chain.Transaction) bool {
	var bytes uint64
	for _, tx := range txs {
		bytes += uint64(len(tx.Raw()))
	}
	return t.isBacklog(bytes) || slices.ContainsFunc(txs, isOrder)
}

// endsPace reports whether a transaction that has just become ready may make a paced pair urgent. With mu held.
func (t *templates) endsPace(tx *chain.Transaction) bool {
	return t.paced && (isOrder(tx) || t.isBacklog(t.ledger.txs.pool.Bytes()))
}

func (t *templates) isBacklog(bytes uint64) bool {
	return 2*bytes >= t.ledger.rules.Params.MaxBlockBytes
}

func isOrder(t *chain.Transaction) bool { return t.To == chain.SystemAddress }

// MaxPace returns the longest Config.Pace for a chain.
func MaxPace(p *chain.Params) time.Duration { return pairs.MaxPaceSlots * p.BlockInterval() }

// includable returns the transactions that a block on the tip could have at a time, in so many bytes. With mu held.
func (t *templates) includable(miner chain.Address, tip *chain.Header, now uint64, space int) ([]*chain.Transaction, error) {
	return t.choose(&chain.Header{Height: tip.Height + 1, Miner: miner, Timestamp: max(now, tip.Timestamp+1)}, space)
}

// OldestIncludable returns the id of the oldest transaction that a block of a miner would have now, or false if
// that block would be empty.
func (p *Transactions) OldestIncludable(miner chain.Address) (chain.Hash, bool) {
	l := p.ledger
	if p.pool.Len() == 0 || l.templates.initZeroFeeBudget() != nil {
		return chain.Hash{}, false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	tip := l.Tip().Tip
	txs, err := l.templates.includable(miner, &tip, uint64(l.now().UnixMilli()), int(l.rules.Params.MaxBlockBytes))
	if err != nil || len(txs) == 0 {
		return chain.Hash{}, false
	}
	seen := func(t *chain.Transaction) time.Time {
		e, _ := p.pool.Get(t.ID())
		return e.Seen
	}
	return slices.MinFunc(txs, func(a, b *chain.Transaction) int { return seen(a).Compare(seen(b)) }).ID(), true
}
