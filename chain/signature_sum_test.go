package chain

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/oasisprotocol/curve25519-voi/curve/scalar"
)

// The sizes lie on both sides of where the library changes its way to multiply.
func TestSumBySenderAcceptsOnlyValidSignatures(t *testing.T) {
	r := &Rules{genesis: &Block{}}
	for _, size := range []int{2, 7, 250} {
		var txs []*Transaction
		for i := range size {
			txs = append(txs, r.Sign(Transaction{Nonce: uint64(i)}, slices.Repeat([]byte{byte(i / 100)}, 32)))
		}
		if !r.validBySender(txs) {
			t.Errorf("%d valid signatures are left to the library", size)
		}
		// Two errors that cancel each other unless each signature gets its own random factor.
		for i, by := range []*scalar.Scalar{scalar.NewFromUint64(1), scalar.New().Neg(scalar.NewFromUint64(1))} {
			s, err := scalar.NewFromCanonicalBytes(txs[i].Signature[32:])
			if err == nil {
				err = s.Add(s, by).ToBytes(txs[i].Signature[32:])
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if r.validBySender(txs) || r.VerifyTransactions(txs) == nil {
			t.Errorf("two of %d signatures are wrong, and pass", size)
		}
	}
}

func TestAddressesInRangeAreThoseWithAKey(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, base := range []Address{lowestAddress, highestAddress, AddressOf([]byte(strings.Repeat("key.", 8)))} {
		for at := range len(base) {
			for c := range 256 {
				changed := []byte(base)
				if changed[at] = byte(c); c%2 == 0 {
					changed[at+random.IntN(len(base)-at)] = "19Hkz"[random.IntN(5)]
				}
				if _, err := Address(changed).Key(); Address(changed).inRange() != (err == nil) {
					t.Fatalf("%q: in range: %t, but the key gives %v", changed, Address(changed).inRange(), err)
				}
			}
		}
	}
}
