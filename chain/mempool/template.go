package mempool

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// maxMisses is how many transactions in a row may be too large for the rest of a block
// before Select returns.
const maxMisses = 2000

// TemplateLimits is the space for transactions in a block, and what its miner gets.
type TemplateLimits struct {
	Bytes        uint64        // for all transactions, with the commas between them
	ZeroFeeBytes uint64        // of these, for transactions that no fee pays for
	Miner        chain.Address // gets the reward and all fees
	Reward       uint64

	// OnlyOrdersPass keeps the records that a key has sent before an order from sharing its priority.
	// Otherwise each order would take any number of bytes past ZeroFeeBytes.
	OnlyOrdersPass bool
}

// Select returns transactions for a block on the tip, in the pool's order, so that the block
// can be executed. It executes them on accounts, and removes none from the pool. If ZeroFeeBytes
// is too small for a transaction, the later ones without a fee get only a part of it, so that
// space can be saved up. It does not limit the orders of validators. Organisations get equal shares.
// An error that matches chain.ErrInvalidState means that the miner's balance has no space for
// the reward; others are those of accounts.
func (p *Pool) Select(accounts *chain.Overlay, space TemplateLimits) ([]*chain.Transaction, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	t := template{accounts: accounts, space: space, priority: space.maxPriority()}
	miner, err := t.accounts.Get(space.Miner)
	if err != nil {
		return nil, fmt.Errorf("select transactions: %w", err)
	}
	t.earned = miner.Balance + space.Reward
	var w selection = newWalk(p.best.items)
	if p.cfg.hasOrganisations() {
		w = p.newShareWalk()
	}
	for t.misses < maxMisses && !t.full() {
		c, ok := w.next()
		if !ok {
			break
		}
		if first := c.entries()[0]; c.priority == 0 && c.rate == 0 && t.mustSaveFor(first) {
			t.saveFor(w.passed(c))
			continue
		}
		before := len(t.txs)
		all, err := t.add(c.entries(), c.rate >= rateStep, c.priority > 0)
		if err != nil {
			return nil, fmt.Errorf("select transactions: %w", err)
		}
		if all {
			w.more(c)
		} else if c.priority > 0 {
			w.demote(c, len(t.txs)-before)
		}
	}
	if err := t.accounts.Reward(space.Miner, space.Reward, t.fees); err != nil {
		return nil, fmt.Errorf("reward of %s: %w", space.Miner, err)
	}
	return t.txs, nil
}

// selection is the order in which a block takes packages: a walk, or a shareWalk.
type selection interface {
	next() (candidate, bool)
	more(candidate)
	demote(c candidate, taken int)
	// passed returns the bytes that blocks have taken ahead of the last candidate, although it was due.
	passed(candidate) uint64
}

func (*walk) passed(c candidate) uint64 { return c.entries()[0].passed }

// template is a block while it is filled.
type template struct {
	accounts *chain.Overlay
	txs      []*chain.Transaction
	space    TemplateLimits // what is left
	priority uint64         // bytes that are left for transactions with priority
	fees     uint64
	earned   uint64 // the miner's balance once the block is executed
	misses   int    // too large, in a row
	saving   bool   // for a transaction without a fee
}

// mustSaveFor reports whether too little is left for e, which has no fee. If smaller ones
// used all of it, e would never be mined.
func (t *template) mustSaveFor(e *entry) bool {
	return e.fee == 0 && uint64(len(e.tx.Raw())) >= t.space.ZeroFeeBytes // one byte more for a comma
}

// saveFor skips an entry, and keeps space for it if it is the first that does not fit. Over all blocks,
// those that pass it get at most as much as is saved up. So it waits at most twice as long.
func (t *template) saveFor(passed uint64) {
	if t.misses++; !t.saving {
		t.saving = true
		t.space.ZeroFeeBytes = (t.space.ZeroFeeBytes - min(t.space.ZeroFeeBytes, passed)) / 2
	}
}

func (t *template) full() bool { return t.space.Bytes < chain.MinTransactionBytes }

// earnedWith returns the miner's balance after a block that has tx too. The miner's own fee
// comes back to it.
func (t *template) earnedWith(tx *chain.Transaction) uint64 {
	switch {
	case tx.From != t.space.Miner && tx.To == t.space.Miner:
		return t.earned + tx.Fee + tx.Amount
	case tx.From != t.space.Miner:
		return t.earned + tx.Fee
	case tx.To != t.space.Miner:
		return t.earned - min(t.earned, tx.Amount)
	}
	return t.earned
}

// add adds entries of one sender in order, until one does not fit. paid means that the fees
// of some of them pay for the others.
func (t *template) add(entries []*entry, paid, priority bool) (all bool, err error) {
	for _, e := range entries {
		if priority && (t.priority == 0 || t.space.OnlyOrdersPass && e.tx.To != chain.SystemAddress) {
			return false, nil
		}
		size := uint64(len(e.tx.Raw()))
		if len(t.txs) > 0 {
			size++ // the comma before it
		}
		// The reward comes last in a block, so no transaction may take its space.
		earned := t.earnedWith(e.tx)
		if t.full() || e.tx.Fee > canonical.MaxInteger-t.fees || earned > max(t.earned, canonical.MaxInteger) {
			return false, nil
		}
		zeroFee := e.fee == 0 && !paid && !priority
		if size > t.space.Bytes || zeroFee && size > t.space.ZeroFeeBytes {
			t.misses++
			return false, nil
		}
		if err = t.accounts.AdmitOrder(e.tx); err == nil {
			err = t.accounts.Apply(e.tx)
		}
		switch {
		case isRefusal(err):
			return false, nil
		case err != nil:
			return false, err
		}
		tx := e.tx
		if !e.shared {
			tx = chain.NewTransaction(*tx) // two blocks must not verify one at the same time
		}
		t.txs = append(t.txs, tx)
		t.space.Bytes -= size
		t.priority -= min(t.priority, size)
		if zeroFee {
			t.space.ZeroFeeBytes -= size
		}
		t.fees += tx.Fee
		t.earned = earned
		t.misses = 0
	}
	return true, nil
}

// DropInvalid removes a transaction that Select has returned, and that its caller will not put into a block. It returns
// all that were removed, as Expire does.
func (p *Pool) DropInvalid(id chain.Hash, why error, now time.Time) []*chain.Transaction {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := p.ids[id]
	if e == nil {
		return nil
	}
	p.unlink(e)
	p.refresh(e.sender)
	return append(p.noteRemoved([]*entry{e}, Removal{Reason: RemovedInvalid, Why: why.Error()}), p.enforceLimits(false, now)...)
}
