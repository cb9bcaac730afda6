package chain_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// TestTinyBondsLeaveTheSystemAccountSmall gives each of 700 accounts the same orders, beside a
// validator with a million units.
func TestTinyBondsLeaveTheSystemAccountSmall(t *testing.T) {
	address := func(i int) chain.Address {
		key := sha256.Sum256(fmt.Append(nil, i))
		return chain.AddressOf(key[:])
	}
	for name, row := range map[string]struct {
		minBond, bond, unbond uint64
		entries               int
	}{
		"below min_bond":      {1000, 1, 0, 128},
		"min_bond 1":          {1, 1, 0, 512},
		"bonds in two halves": {1, 2, 1, 512},
	} {
		t.Run(name, func(t *testing.T) {
			validator, newcomer := address(-1), address(-2)
			rules, err := chain.NewRules(chain.Params{
				BlockIntervalMS: 1000, ChainID: "tiny", Consensus: "stake", InitialDifficulty: 1, MaxBlockBytes: 4096, MaxDataBytes: 2048,
				EpochBlocks: 1, MinBond: row.minBond, UnbondingBlocks: 2, Validators: chain.Validators{validator: 1_000_000},
			})
			if err != nil {
				t.Fatal(err)
			}
			o := rules.NewOverlay(func(a chain.Address) (chain.Account, error) {
				if a == chain.SystemAddress {
					return rules.GenesisAccounts()[0].New, nil
				}
				return chain.Account{Balance: 10_000}, nil
			}, 1)
			nonces := map[chain.Address]uint64{}
			admitted := func(from chain.Address, bond, unbond uint64) bool {
				tx := &chain.Transaction{From: from, To: chain.SystemAddress, Nonce: nonces[from], Amount: bond}
				if unbond > 0 {
					tx.Data = chain.UnbondOrder(unbond)
				}
				if err := o.AdmitOrder(tx); errors.Is(err, chain.ErrPolicy) {
					return false
				} else if err = errors.Join(err, o.Apply(tx)); err != nil {
					t.Fatal(err)
				}
				nonces[from]++
				return true
			}
			for i := range 700 {
				if admitted(address(i), row.bond, 0) && row.unbond > 0 {
					admitted(address(i), 0, row.unbond)
				}
			}
			r, err := chain.ReadSystemAccount(o.Get)
			if err != nil {
				t.Fatal(err)
			}
			if got := len(r.Bonds) + len(r.Unbonding); got != row.entries {
				t.Errorf("want %d entries, got %d", row.entries, got)
			}
			if !admitted(newcomer, 2000, 0) || !admitted(newcomer, 1, 0) || !admitted(validator, 0, 5000) || !admitted(address(0), 0, 1) {
				t.Error("want a large bond, an addition, a large unbonding and a complete one admitted")
			}
			if admitted(newcomer, 0, 2000) {
				t.Error("an unbonding has left a tiny bond")
			}
		})
	}
}
