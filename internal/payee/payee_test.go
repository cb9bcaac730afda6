package payee

import (
	"bytes"
	"crypto/ed25519"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestEveryKeyAndTheSystemAccountCanBePaid(t *testing.T) {
	addresses := []chain.Address{chain.SystemAddress}
	for i := range byte(64) {
		key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{i}, ed25519.SeedSize))
		addresses = append(addresses, chain.AddressOf(key.Public().(ed25519.PublicKey)))
	}
	for _, address := range addresses {
		if err := Check(address); err != nil {
			t.Error(err)
		}
		if err := CheckSigner(address); (err != nil) != (address == chain.SystemAddress) {
			t.Errorf("%s as a signer: got %v", address, err)
		}
	}
}

func TestAddressWithoutAKeyIsRefused(t *testing.T) {
	withY := func(y byte) chain.Address { return chain.AddressOf(append([]byte{y}, make([]byte, 31)...)) }
	for name, address := range map[string]chain.Address{
		"no address":           "shop",
		"a point of order 4":   withY(0),
		"the neutral element":  withY(1),
		"no point":             withY(2),
		"outside the subgroup": withY(3),
	} {
		if Check(address) == nil || CheckSigner(address) == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
