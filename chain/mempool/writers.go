package mempool

import (
	"maps"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// On a chain with organisations, only their keys write. So the pool needs no defence against free
// keys there: fees count for nothing, and the organisations take turns instead of the origins.

func (c *Config) hasOrganisations() bool { return c.CheckWriter != nil }

// feeOf returns the fee by which the pool ranks a transaction.
func (c *Config) feeOf(tx *chain.Transaction) uint64 {
	if c.hasOrganisations() {
		return 0
	}
	return tx.Fee
}

// originKey returns with whom a transaction of s shares its turns.
func (c *Config) originKey(s *sender, src chain.Source) chain.Source {
	if c.hasOrganisations() {
		return chain.Source{Peer: s.account.Writer().Organisation}
	}
	return src
}

// checkWriter applies the rule writer at the tip.
func (c *Config) checkWriter(s *sender, tx *chain.Transaction) error {
	if !c.hasOrganisations() || c.isValidatorOrder(tx) {
		return nil
	}
	return c.CheckWriter(s.address, s.account)
}

// revocation returns why a key that once wrote may write no more, or nil. A key that is not admitted
// yet has transactions here only after a reorg, which has put its admission into the pool too.
func (c *Config) revocation(a chain.Address, account chain.Account) *Removal {
	if account.Writer().Name() == "" {
		return nil
	}
	if err := c.CheckWriter(a, account); isRefusal(err) {
		return &Removal{Reason: RemovedRevoked, Why: err.Error()}
	}
	return nil
}

// dropRevoked removes the transactions of revoked keys and removed organisations, also from the
// backlog. It adds their senders to those to refresh.
func (p *Pool) dropRevoked(c netChange, touched map[chain.Address]*sender, result *TipUpdate) {
	if !p.cfg.hasOrganisations() {
		return
	}
	senders := touched
	if _, changed := c.accounts[chain.SystemAddress]; changed || len(c.accounts) == 0 { // or after Restore
		senders = p.senders
	}
	for _, s := range slices.Collect(maps.Values(senders)) {
		why := p.cfg.revocation(s.address, s.account)
		if why == nil {
			continue
		}
		out := slices.DeleteFunc(slices.Clone(s.list), func(e *entry) bool { return p.cfg.isValidatorOrder(e.tx) })
		for _, e := range slices.Backward(out) {
			p.unlink(e)
		}
		touched[s.address] = s
		result.Dropped = append(result.Dropped, p.noteRemoved(out, *why)...)
	}
	for a, q := range p.backlog.senders {
		if why := p.cfg.revocation(a, q.account); why != nil {
			for nonce := range q.txs {
				p.forget(a, nonce, *why, result)
			}
		}
	}
}
