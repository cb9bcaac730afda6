package mempool

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func (c *Config) isOrder(tx *chain.Transaction) bool {
	return c.CheckOrder != nil && tx.To == chain.SystemAddress
}

// checkOrder checks an order if it is the sender's next transaction. What later ones need can
// still happen: they are checked when their turn comes.
func (c *Config) checkOrder(s *sender, tx *chain.Transaction) error {
	if !c.isOrder(tx) || tx.Nonce != s.account.Nonce {
		return nil
	}
	return c.CheckOrder(tx)
}

// dropOrders removes the orders that would be next and cannot be executed. Later transactions
// of their senders then wait. It adds the senders to those to refresh.
func (p *Pool) dropOrders(touched map[chain.Address]*sender, keepAll bool, now time.Time) (out []*chain.Transaction) {
	for e := range p.orders {
		if err := p.cfg.checkOrder(e.sender, e.tx); isRefusal(err) {
			p.unlink(e)
			touched[e.sender.address] = e.sender
			out = append(out, p.drop([]*entry{e}, Removal{Reason: RemovedInvalid, Why: err.Error()}, keepAll, now)...)
		}
	}
	return out
}
