package job

import (
	"maps"
	"strconv"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOnlyABondWithoutASeatGetsAWarning(t *testing.T) {
	for name, c := range map[string]struct {
		others int    // validators with a bond of 200
		held   uint64 // by the sender, who is then a validator
		order  order
		want   string
	}{
		"below the minimum":     {1, 0, order{bond: 50}, "at least 100 (min_bond): bond 50 more"},
		"the minimum":           {1, 0, order{bond: 100}, ""},
		"unbonds too much":      {1, 120, order{Unbond: 21}, "a bond of 99"},
		"unbonds all":           {1, 120, order{Unbond: 120}, ""},
		"unbonds more than all": {1, 20, order{Unbond: 21}, ""},
		"the last one stays":    {0, 120, order{Unbond: 21}, ""},
		"a newcomer ties":       {chain.MaxValidators, 0, order{bond: 200}, "at least 201 to win one: bond 1 more"},
		"a newcomer outbids":    {chain.MaxValidators, 0, order{bond: 201}, ""},
	} {
		system := &chain.SystemAccount{Validators: chain.Validators{}}
		for i := range c.others {
			system.Validators[chain.Address(strconv.Itoa(i))] = 200
		}
		if c.held > 0 {
			system.Validators["me"] = c.held
		}
		system.Bonds = maps.Clone(system.Validators)
		c.order.from = "me"
		got := c.order.checkSeat(system, 100)
		if (got == nil) != (c.want == "") || got != nil && !strings.Contains(got.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, got, c.want)
		}
	}
}
