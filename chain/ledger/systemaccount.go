package ledger

import "github.com/lp2pnode/lp2pnode/chain"

// tipSystemAccount answers the pool's questions about the system account at the tip. It parses the system account
// once after each change. Its methods need the ledger's lock.
type tipSystemAccount struct {
	ledger     *Ledger
	account    chain.Account // from which the other fields were read
	overlay    *chain.Overlay
	validators chain.Validators
}

func (r *tipSystemAccount) update() error {
	account, err := r.ledger.accounts.get(chain.SystemAddress)
	if err != nil || account.Data == r.account.Data {
		return err
	}
	if r.validators, err = chain.ReadValidators(r.ledger.accounts.get); err != nil {
		return err
	}
	r.account, r.overlay = account, r.ledger.rules.NewOverlay(r.ledger.accounts.get, 0) // it executes nothing
	return nil
}

// isValidator implements mempool.Config.IsValidator. If the system account cannot be read, checkOrder
// returns the error.
func (r *tipSystemAccount) isValidator(a chain.Address) bool {
	return r.update() == nil && r.validators[a] > 0
}

// checkOrder implements mempool.Config.CheckOrder.
func (r *tipSystemAccount) checkOrder(t *chain.Transaction) error {
	if err := r.update(); err != nil {
		return err
	}
	return r.overlay.AdmitOrder(t)
}

// checkWriter implements mempool.Config.CheckWriter.
func (r *tipSystemAccount) checkWriter(a chain.Address, account chain.Account) error {
	if err := r.update(); err != nil {
		return err
	}
	return r.overlay.CheckWriter(a, account)
}
