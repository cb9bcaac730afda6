package client

import (
	"crypto/ed25519"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/signer"
	"github.com/lp2pnode/lp2pnode/node"
)

func FuzzPaymentFile(f *testing.F) {
	rules, err := chain.NewRules(node.LANParams())
	if err != nil {
		f.Fatal(err)
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	tx, err := signer.Transaction(rules, chain.Transaction{To: chain.AddressOf(key[ed25519.SeedSize:]), Amount: 1}, key)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(tx.Raw())
	f.Add(append([]byte("{\n}\n"), tx.Raw()...))
	f.Fuzz(func(t *testing.T, content []byte) {
		payments, err := parsePaymentFile(rules, content)
		if err == nil && (len(payments) != 1 || payments[0].ID != tx.ID()) {
			t.Errorf("want only the payment that the key has signed, got %+v", payments)
		}
	})
}

func TestPaymentIsNotSettledAboveTheNonceOfItsAccount(t *testing.T) {
	// A reorg has come between the count of the settled nonces and the submission.
	if got := paymentState(3, nil, 5, &Account{Nonce: 2, NextNonce: 5}); got != PaymentPending {
		t.Errorf("got %s", got)
	}
}
