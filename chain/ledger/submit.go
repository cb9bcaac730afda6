package ledger

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// This file has the path of a client's transaction, on which the node's own sync runs beside the work of the validators.

// ownPairWait is how long a lone transaction waits for this node to begin storing a pair.
const ownPairWait = 5 * time.Millisecond

// Submit is AddTransactions for the API, and returns an error or nil for each transaction. It passes those that
// are ready to publish before it waits for the disk. producer is the address of this node's blocks, or "".
func (p *Transactions) Submit(producer chain.Address, publish func(*chain.Transaction), txs []*chain.Transaction) []error {
	a := p.add(chain.Source{Origin: chain.FromAPI}, txs)
	for i, added := range a.results {
		if added.Ready {
			publish(txs[i])
		}
	}
	// A crash from here on leaves transactions that peers may have and this node has not. Their clients have had
	// no answer, so they submit the same bytes again, as after any other request whose outcome is unknown.
	//
	// If this node produces the next pair, the sync of that pair would queue behind the sync of the row. A stored
	// block keeps a transaction through a crash as well as a row does, and a reorg writes the row in the batch that
	// reverts the block. So the answer follows a sync in either case.
	isLone := len(txs) == 1 && a.results[0].Ready && p.pool.Len() <= 1
	if isLone && p.ledger.ownsNextPair(producer) && p.awaitIncluded(txs[0].ID()) {
		a.rows = nil
	}
	p.store(a)
	errs := make([]error, len(txs))
	for i, added := range a.results {
		errs[i] = added.Err
	}
	return errs
}

// ownsNextPair reports whether the next pair is a validator's, and need not wait for the votes on the tip.
func (l *Ledger) ownsNextPair(validator chain.Address) bool {
	final := l.Final()
	isResting := l.RulesVersion() == chain.PairRules && l.Tip().Tip.Height == final.Height
	return isResting && final.Validators.PairOwner(final.Height+1) == validator
}

// awaitIncluded reports whether a block of the best chain on the disk has a transaction. It waits for ownPairWait,
// and then for the end of a sync that has begun.
func (p *Transactions) awaitIncluded(id chain.Hash) bool {
	timeout := time.After(ownPairWait)
	for {
		changed := p.ledger.Changed()
		if p.included.has(id) {
			return true
		}
		select {
		case <-changed:
		case <-timeout:
			p.ledger.mu.Lock()
			defer p.ledger.mu.Unlock()
			return p.included.has(id)
		}
	}
}

// NeedsWholeBatch reports whether the program has a rule for transactions. A client's batch must then not be split,
// because a refusal by that rule also decides about the sender's later transactions.
func (p *Transactions) NeedsWholeBatch() bool { return p.ledger.own.CheckTransaction != nil }
