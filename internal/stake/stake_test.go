package stake

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOnlyAChainWithStakeTakesBonds(t *testing.T) {
	const payee = chain.Address("payee")
	one := chain.Validators{"validator": 1}
	for _, c := range []struct {
		params       chain.Params
		kind, advice string // both are empty if the chain refuses nothing
	}{
		{chain.Params{Consensus: "pow"}, "mined chain", "only on a proof-of-stake chain"},
		{chain.Params{Consensus: "pow", Validators: one}, "mined chain", "validator propose"},
		{chain.Params{Consensus: "authority", Validators: one}, "proof-of-authority chain", "validator propose"},
		{chain.Params{Consensus: "stake", Validators: one}, "", ""},
	} {
		for _, row := range []struct {
			tx      chain.Transaction
			refusal string
		}{
			{chain.Transaction{To: chain.SystemAddress, Amount: 1}, "takes no bond"},
			{chain.Transaction{To: chain.SystemAddress, Amount: 1, Data: "a gift"}, "no other coins"},
			{chain.Transaction{To: chain.SystemAddress, Data: chain.UnbondOrder(1)}, "nothing to unbond"},
			{chain.Transaction{To: chain.SystemAddress, Data: chain.ProposeOrder(payee, 1)}, ""},
			{chain.Transaction{To: payee, Amount: 1}, ""},
			{chain.Transaction{Data: chain.UnbondOrder(1)}, ""},
		} {
			err := Check(c.params, &row.tx)
			if isRefused := c.kind != "" && row.refusal != ""; (err != nil) != isRefused {
				t.Errorf("%+v with consensus %s: got %v", row.tx, c.params.Consensus, err)
			}
			for _, words := range []string{c.kind, c.advice, row.refusal} {
				if err != nil && !strings.Contains(err.Error(), words) {
					t.Errorf("%q lacks %q", err, words)
				}
			}
		}
	}
}
