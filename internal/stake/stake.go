// Package stake keeps clients from sending bonds to a chain without stake.
//
// A bond is a payment to the system account, so a chain without validators accepts it as one, and
// nothing ever pays the coins back. Consensus cannot refuse such payments, because old blocks may have them.
//
// On a chain with stake, the command send does not refuse such a payment, because scripts may bond in that way. It says
// that it bonds instead.
package stake

import (
	"fmt"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Check returns an error if the chain has no stake, and t unbonds coins or sends some to the system account.
func Check(p chain.Params, t *chain.Transaction) error {
	if p.Consensus == "stake" || t.To != chain.SystemAddress {
		return nil
	}
	kind := "a mined chain (proof of work)"
	if p.Consensus == "authority" {
		kind = "a proof-of-authority chain"
	}
	advice := "bonds exist only on a proof-of-stake chain"
	if len(p.Validators) > 0 {
		advice = "its validators change by vote, with lp2pnode validator propose"
	}
	switch {
	case t.Amount > 0:
		return fmt.Errorf("%s is %s and has no stake, so its system account takes no bond and no other coins: %s", p.ChainID, kind, advice)
	case strings.HasPrefix(t.Data, `{"unbond":`):
		return fmt.Errorf("%s is %s and has no stake, so there is nothing to unbond: %s", p.ChainID, kind, advice)
	}
	return nil
}
