package mempool

import (
	"math"

	"github.com/lp2pnode/lp2pnode/chain"
)

// The orders of a validator go before all other transactions, and so do its earlier
// transactions, without which they cannot be executed. The same holds for an administration key,
// so no flood delays a revocation. A key can be stolen, so the priority has limits.

// How many orders of one key have priority at a time.
const (
	maxPriorityOrders      = 4 // of a validator
	maxAdministratorOrders = 64
)

// maxPriority returns the memory that the transactions with priority of one validator may take.
func (c *Config) maxPriority() uint64 { return c.MaxBytes / 2 }

// maxPriority returns the bytes of a block after which no transaction has priority.
func (l *TemplateLimits) maxPriority() uint64 { return l.Bytes / 2 }

// priorityOf returns key.priority for a package of size bytes. The smallest goes first, so that
// one validator cannot hold up the others.
func priorityOf(size uint64) uint64 { return math.MaxUint64 - size }

func (c *Config) isValidatorOrder(tx *chain.Transaction) bool {
	return c.IsValidator != nil && c.isOrder(tx) && c.IsValidator(tx.From)
}

// priorityOrders returns how many orders of a sender have priority at the tip.
func (c *Config) priorityOrders(s *sender) int {
	switch {
	case c.hasOrganisations() && s.account.Writer().State == chain.WriterAdministrator:
		return maxAdministratorOrders
	case c.IsValidator != nil && c.IsValidator(s.address):
		return maxPriorityOrders
	}
	return 0
}

// isExempt reports whether tx is one of the few orders with priority, which need no fee and pass
// the limits per sender and peer.
func (c *Config) isExempt(s *sender, tx *chain.Transaction) bool {
	if !c.isOrder(tx) {
		return false
	}
	others := 0
	for _, e := range s.list {
		if c.isOrder(e.tx) && e.tx.Nonce != tx.Nonce {
			others++
		}
	}
	return others < c.priorityOrders(s)
}

// countPriority returns how many of a sender's first entries have priority. An order behind a gap
// counts, because the missing transactions may find space only after those before them are mined.
func (c *Config) countPriority(s *sender) (count int) {
	if s.priorityOrders == 0 {
		return 0
	}
	fit, orders, cost := 0, 0, uint64(0)
	for i, e := range s.list {
		if cost += e.cost; cost <= c.maxPriority() {
			fit++
		}
		if c.isOrder(e.tx) && orders < s.priorityOrders {
			count, orders = i+1, orders+1
		}
	}
	return min(count, fit)
}

// updateValidators adds the senders of orders that gain or lose priority to those to refresh.
func (p *Pool) updateValidators(touched map[chain.Address]*sender) {
	for e := range p.orders {
		if s, orders := e.sender, p.cfg.priorityOrders(e.sender); s.priorityOrders != orders {
			s.priorityOrders = orders
			touched[s.address] = s
		}
	}
}
