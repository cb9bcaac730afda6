// Package payee tells whether an address can have a key, so that no coins and no voting power go where nobody can use them.
//
// This is no rule of consensus, and no check of addresses in general: a ledger ends by electing a validator that cannot sign.
package payee

import (
	"fmt"

	"github.com/oasisprotocol/curve25519-voi/curve"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Check returns an error unless an address can have a key, or is the system account. Every Ed25519 public key is a
// point of the curve's subgroup of prime order, whereas only one in 16 mistyped keys is.
func Check(address chain.Address) error {
	key, err := address.Key()
	if err != nil || address == chain.SystemAddress {
		return err
	}
	point, err := curve.NewEdwardsPoint().SetCompressedY((*curve.CompressedEdwardsY)(key))
	if err != nil || point.IsSmallOrder() || !point.IsTorsionFree() {
		return fmt.Errorf("no key can have the address %s, so coins for it would be lost: it is probably mistyped, so copy it again from its owner", address)
	}
	return nil
}

// CheckSigner returns an error unless an address can have a key. A validator or an administrator without one could never sign.
func CheckSigner(address chain.Address) error {
	if Check(address) != nil || address == chain.SystemAddress {
		return fmt.Errorf("no key can have the address %s: it is probably mistyped, so copy it again from its owner", address)
	}
	return nil
}
