package node

import (
	"context"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/adoption"
)

// Adoption returns the part of the node with which the API lets its operator adopt new rules. Other
// programs use client.Client.Adopt.
func (n *Node) Adoption() *adoption.Collector { return n.adoption }

// newAdoption reads the operator's consent, and answers peers that ask for it.
func newAdoption(n *Node) *adoption.Collector {
	c := adoption.New(adoption.Config{
		FS: n.cfg.FS, Dir: n.cfg.dir, Rules: n.cfg.rules, Key: n.key.Key, Chain: adoptionChain{n},
		Host: n.host, Peers: n.net.Nodes, Name: n.admission.founderOf, Logger: n.log,
	})
	n.host.SetStreamHandler(adoption.Protocol, c.Serve)
	return c
}

// adoptionChain implements adoption.Chain.
type adoptionChain struct{ n *Node }

func (c adoptionChain) RulesVersion() uint64 { return c.n.ledger.RulesVersion() }

func (c adoptionChain) Validators() (chain.Validators, error) {
	return chain.ReadValidators(c.n.store.Account)
}

func (c adoptionChain) Heights() (tip, final uint64) {
	return c.n.ledger.Tip().Tip.Height, c.n.ledger.Final().Height
}

func (c adoptionChain) HasPending() (bool, error) {
	account, err := c.n.ledger.Account(c.n.key.address)
	return account.NextNonce > account.Nonce, err
}

func (c adoptionChain) HasOrder() (bool, error) {
	system, err := chain.ReadSystemAccount(c.n.store.Account)
	if err != nil {
		return false, err
	}
	pool := c.n.ledger.Pool()
	for _, id := range pool.IDs() {
		e, found := pool.Get(id)
		if found && e.Transaction.IsAdoption() && c.n.cfg.rules.CheckOrder(e.Transaction, system) == nil { // the pool checks only a sender's next order
			return true, nil
		}
	}
	return false, nil
}

func (c adoptionChain) SubmitOrder(ctx context.Context, order string) error {
	return c.n.submitOrder(ctx, order)
}
