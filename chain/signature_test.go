package chain_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"fmt"
	"math/big"
	"slices"
	"testing"

	lru "github.com/hashicorp/golang-lru/v2"
	voi "github.com/oasisprotocol/curve25519-voi/primitives/ed25519"
	"pgregory.net/rapid"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// edwards returns the field's prime and the group's order (RFC 8032 §5.1).
func edwards() (p, order *big.Int) {
	p = new(big.Int).Sub(new(big.Int).Lsh(big.NewInt(1), 255), big.NewInt(19))
	order, _ = new(big.Int).SetString("27742317777372353535851937790883648493", 10)
	return p, order.Add(order, new(big.Int).Lsh(big.NewInt(1), 252))
}

// littleEndian returns n in 32 bytes, with the sign bit of an encoded point.
func littleEndian(n *big.Int, sign byte) []byte {
	b := n.FillBytes(make([]byte, 32))
	slices.Reverse(b)
	b[31] |= sign << 7
	return b
}

// withKeyCache returns the same rules with a KeyCache.
func withKeyCache(t testing.TB, r *chain.Rules) *chain.Rules {
	t.Helper()
	keys, err := lru.New[chain.Address, *voi.ExpandedPublicKey](2000)
	if err != nil {
		t.Fatal(err)
	}
	with := *r
	with.KeyCache = keys
	return &with
}

// agree fails unless a transaction gets this verdict alone, in a batch and from
// DecodeTransaction, at every state of the key cache.
func agree(t *testing.T, r *chain.Rules, what string, tx *chain.Transaction, good bool) {
	t.Helper()
	agreeOnce(t, r, what, tx, good)
	cached := withKeyCache(t, r)
	for _, how := range []string{", cached and expanded", ", expanded", ", expanded and all others"} {
		agreeOnce(t, cached, what+how, tx, good)
	}
}

func agreeOnce(t *testing.T, r *chain.Rules, what string, tx *chain.Transaction, good bool) {
	t.Helper()
	copied := func() *chain.Transaction { return chain.NewTransaction(*tx) }
	alone := r.VerifyTransactions([]*chain.Transaction{copied()})
	batch := fresh(transfers(r, 40))
	amid := r.VerifyTransactions(slices.Insert(batch, 17, copied()))
	own := []*chain.Transaction{r.Sign(chain.Transaction{}, alice.seed), copied(), r.Sign(chain.Transaction{Nonce: 1}, alice.seed), copied()}
	bySender := r.VerifyTransactions(own)
	_, decoded := r.DecodeTransaction(tx.Raw())
	for how, err := range map[string]error{"alone": alone, "in a batch": amid, "among those of one sender": bySender, "decoded": decoded} {
		if good && err != nil {
			t.Errorf("%s, %s: %v", what, how, err)
		} else if !good {
			wantRule(t, err, chain.RuleSignature, chain.ErrInvalid)
		}
	}
}

// TestInvalidSignaturesFailAloneAndInBatches changes each part of a valid signature, and
// encodes its parts in other ways.
func TestInvalidSignaturesFailAloneAndInBatches(t *testing.T) {
	tier.Need(t, tier.Slow)
	r := easy(t, nil)
	p, order := edwards()
	good := r.Sign(chain.Transaction{Nonce: 7, Data: "x"}, alice.seed)
	key, err := good.From.Key()
	if err != nil {
		t.Fatal(err)
	}
	commitment, s := good.Signature[:32], slices.Clone(good.Signature[32:])
	slices.Reverse(s)
	scalar := new(big.Int).SetBytes(s)
	with := func(change func(*chain.Transaction)) *chain.Transaction {
		tx := *good
		change(&tx)
		return chain.NewTransaction(tx)
	}
	signature := func(r, s []byte) *chain.Transaction {
		return with(func(tx *chain.Transaction) { tx.Signature = chain.Signature(append(slices.Clone(r), s...)) })
	}
	flip := func(at int) *chain.Transaction {
		return with(func(tx *chain.Transaction) { tx.Signature[at/8] ^= 1 << (at % 8) })
	}
	other := ed25519.Sign(ed25519.NewKeyFromSeed(bob.seed), good.SignedBytes(r.Genesis().Hash))
	unsigned := ed25519.Sign(ed25519.NewKeyFromSeed(alice.seed), good.Raw())
	offCurve := append([]byte{2}, make([]byte, 31)...) // no point has y = 2
	agree(t, r, "as signed", good, true)
	for _, row := range []struct {
		what string
		tx   *chain.Transaction
	}{
		{"S + L", signature(commitment, littleEndian(new(big.Int).Add(scalar, order), 0))},
		{"S = L", signature(commitment, littleEndian(order, 0))},
		{"−S", signature(commitment, littleEndian(new(big.Int).Sub(order, scalar), 0))},
		{"S with its top bit", signature(commitment, littleEndian(scalar, 1))},
		{"S = 0", signature(commitment, make([]byte, 32))},
		{"R not on the curve", signature(offCurve, littleEndian(scalar, 0))},
		{"R with y = p, same S", signature(littleEndian(p, 0), littleEndian(scalar, 0))},
		{"all zero", signature(make([]byte, 32), make([]byte, 32))},
		{"all ones", with(func(tx *chain.Transaction) {
			for i := range tx.Signature {
				tx.Signature[i] = 0xff
			}
		})},
		{"halves swapped", signature(good.Signature[32:], commitment)},
		{"of another key", with(func(tx *chain.Transaction) { tx.Signature = chain.Signature(other) })},
		{"over other bytes", with(func(tx *chain.Transaction) { tx.Signature = chain.Signature(unsigned) })},
		{"over another nonce", with(func(tx *chain.Transaction) { tx.Nonce++ })},
		{"over other data", with(func(tx *chain.Transaction) { tx.Data = "y" })},
		{"key not on the curve", with(func(tx *chain.Transaction) { tx.From = chain.AddressOf(offCurve) })},
		{"key with the other sign", with(func(tx *chain.Transaction) {
			other := slices.Clone(key)
			other[31] ^= 0x80
			tx.From = chain.AddressOf(other)
		})},
		{"first bit of R", flip(0)},
		{"sign of R", flip(255)},
		{"first bit of S", flip(256)},
		{"bit 252 of S", flip(256 + 252)},
	} {
		t.Run(row.what, func(t *testing.T) { agree(t, r, row.what, row.tx, false) })
	}
	for bit := 3; bit < 512; bit += 37 {
		agree(t, r, fmt.Sprint("bit ", bit, " of ", hex.EncodeToString(good.Signature[:])), flip(bit), false)
	}
}

// smallOrder are the encodings of the points of small order, including the non-
// canonical ones. Verifiers differ on them (protocol §5).
var smallOrder = []string{
	"0100000000000000000000000000000000000000000000000000000000000000",
	"c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a",
	"0000000000000000000000000000000000000000000000000000000000000080",
	"26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05",
	"ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
	"26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc85",
	"0000000000000000000000000000000000000000000000000000000000000000",
	"c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac03fa",
	"0100000000000000000000000000000000000000000000000000000000000080",
	"ecffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
	"eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
	"eeffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
	"edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff7f",
	"edffffffffffffffffffffffffffffffffffffffffffffffffffffffffffffff",
}

// TestSmallOrderSignaturesAreValid checks all 196 pairs of key and R of small order. With S =
// 0, ZIP-215 accepts them for any message.
func TestSmallOrderSignaturesAreValid(t *testing.T) {
	cold := easy(t, nil)
	for _, rules := range []*chain.Rules{cold, withKeyCache(t, cold)} {
		var batch []*chain.Transaction
		for _, key := range smallOrder {
			for _, r := range smallOrder {
				tx := chain.Transaction{From: chain.AddressOf(unhex(t, key)), Data: "any"}
				copy(tx.Signature[:], unhex(t, r))
				if _, err := rules.DecodeTransaction(chain.NewTransaction(tx).Raw()); err != nil {
					t.Errorf("key %s, R %s: %v", key, r, err)
				}
				batch = append(batch, chain.NewTransaction(tx))
			}
		}
		if err := rules.VerifyTransactions(batch); err != nil {
			t.Error(err)
		}
	}
}

// TestBatchAndSingleSignaturesAgree also checks that every signature that the
// standard library accepts is valid here.
func TestBatchAndSingleSignaturesAgree(t *testing.T) {
	rules := easy(t, nil)
	cached := withKeyCache(t, rules)
	keys := []key{alice, bob, carol}
	drawPoint := rapid.SampledFrom(smallOrder)
	rapid.Check(t, func(t *rapid.T) {
		var fresh []*chain.Transaction
		firstBad := -1
		for i := range rapid.IntRange(1, 8).Draw(t, "transactions") {
			k := rapid.SampledFrom(keys).Draw(t, "key")
			tx := *rules.Sign(chain.Transaction{Nonce: uint64(i)}, k.seed)
			switch rapid.SampledFrom([]string{"good", "good", "good", "spoilt", "small", "key"}).Draw(t, "kind") {
			case "spoilt":
				tx.Signature[rapid.IntRange(0, 63).Draw(t, "byte")] ^= 1 << rapid.IntRange(0, 7).Draw(t, "bit")
			case "small":
				tx.Signature = chain.Signature{}
				_, _ = hex.Decode(tx.Signature[:32], []byte(drawPoint.Draw(t, "R")))
			case "key":
				public, _ := hex.DecodeString(drawPoint.Draw(t, "A"))
				tx.From = chain.AddressOf(public)
			}
			one := chain.NewTransaction(tx)
			err := rules.VerifyTransactions([]*chain.Transaction{one})
			if err != nil && checkRule(err, chain.RuleSignature, chain.ErrInvalid) != nil {
				t.Fatal(err)
			}
			if other := cached.VerifyTransactions([]*chain.Transaction{chain.NewTransaction(tx)}); (other == nil) != (err == nil) {
				t.Fatalf("without key cache: %v, with it: %v", err, other)
			}
			public, _ := one.From.Key()
			if err != nil && ed25519.Verify(public, one.SignedBytes(rules.Genesis().Hash), one.Signature[:]) {
				t.Fatalf("refused, but crypto/ed25519 accepts it: %s", one.Raw())
			}
			if err != nil && firstBad < 0 {
				firstBad = i
			}
			fresh = append(fresh, chain.NewTransaction(tx))
		}
		other := make([]*chain.Transaction, len(fresh))
		for i, tx := range fresh {
			other[i] = chain.NewTransaction(*tx)
		}
		err := rules.VerifyTransactions(fresh)
		if with := cached.VerifyTransactions(other); fmt.Sprint(with) != fmt.Sprint(err) {
			t.Fatalf("batch without key cache: %v, with it: %v", err, with)
		}
		if (err == nil) != (firstBad < 0) {
			t.Fatalf("batch: %v; first bad one by one: %d", err, firstBad)
		}
		if err != nil && !bytes.Contains([]byte(err.Error()), []byte(fresh[firstBad].ID().String())) {
			t.Fatalf("want the error of the batch to name transaction %d, got %v", firstBad, err)
		}
	})
}
