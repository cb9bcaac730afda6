package main

import (
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/gapadvice"
)

// mayRelease decides whether the command may release payments that wait behind a missing nonce. If it may not, the Sender
// refuses a new transaction while there are any, because a repeated script would go on to pay their receivers again.
func (s *sender) mayRelease(ctx context.Context, t *chain.Transaction) (bool, error) {
	if s.continues { // confirmContinued asks once the nonces are known.
		return true, nil
	}
	account := s.surveyed.account
	if s.isService || t.Amount > 0 || account.StrandedAmount == 0 {
		return false, nil
	}
	isAdvised := s.filler == gapadvice.Filler(account.NextNonce)
	isOrder := t.To == chain.SystemAddress // A vote or an unbond may be urgent.
	if !isAdvised && !isOrder && !s.keys.canAsk() {
		return false, nil
	}
	return true, s.confirmRelease(ctx, account.ReleaseWarning()+"; "+gapadvice.Forfeit(account.Dropped))
}

// confirmContinued warns if one of some transactions that keep their nonces has the missing nonce, so that it can release
// stranded payments. On a terminal, it asks.
func (s *sender) confirmContinued(ctx context.Context, txs []*chain.Transaction) error {
	account := s.surveyed.account
	hasMissingNonce := func(tx *chain.Transaction) bool { return tx.Nonce == account.NextNonce }
	if account.StrandedAmount == 0 || !slices.ContainsFunc(txs, hasMissingNonce) {
		return nil
	}
	return s.confirmRelease(ctx, account.ReleaseWarning())
}

// confirmRelease prints a warning in place of the Sender's equal one. On a terminal, it asks.
func (s *sender) confirmRelease(ctx context.Context, warning string) error {
	s.keys.settings.warnings.accept(warning)
	return s.keys.warnAndAsk(ctx, warning, "Send it anyway?")
}
