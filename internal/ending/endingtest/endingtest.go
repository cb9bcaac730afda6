// Package endingtest ends ledgers for tests.
//
//	n := nodetest.Start(t, endingtest.Config())
//	// Record something, and wait until it is final.
//	last := endingtest.End(t, n.Node)
package endingtest

import (
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// Key is the node key of Config.
var Key = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{'e'}, ed25519.SeedSize))

// Config returns the settings of a node in memory that is the only validator of its chain, and produces its blocks.
func Config() node.Config {
	cfg := nodetest.Config()
	cfg.NodeSigner = Key
	cfg.Mine = true
	cfg.MineAlone = true
	cfg.Params.Consensus = "authority"
	cfg.Params.InitialDifficulty = 1
	cfg.Params.BlockIntervalMS = 100
	cfg.Params.MaxDataBytes = max(cfg.Params.MaxDataBytes, 2048)
	cfg.Params.Validators = chain.Validators{addressOf(Key): 1}
	return cfg
}

// End lets running validators vote to end their ledger, and waits until it has ended at each of them. They must be a
// quorum, and each must come from Config or have its key in a data directory.
func End(t testing.TB, validators ...*node.Node) ending.Block {
	t.Helper()
	for _, n := range validators {
		Vote(t, n, keyOf(t, n))
	}
	for _, n := range validators {
		nodetest.Await(t, "the end of the ledger", func() bool { return ending.Holds(n.Ledger()) })
	}
	return *ending.LastBlock(validators[0].Ledger())
}

// Vote submits the vote of a validator's key to end the ledger, unless the ballot has passed at the node's tip. It
// does not wait.
func Vote(t testing.TB, n *node.Node, key ed25519.PrivateKey) {
	t.Helper()
	b, err := ending.Ballot(n.Ledger().Final().Validators)
	if err != nil {
		t.Fatal(err)
	}
	account, err := n.Ledger().Account(addressOf(key))
	if err != nil {
		t.Fatal(err)
	}
	order := chain.Transaction{
		From: addressOf(key), To: chain.SystemAddress, Nonce: account.NextNonce, Data: chain.ProposeOrder(b.Validator, b.Power),
	}
	refusal := n.SubmitTransaction(t.Context(), n.Rules().Sign(order, key.Seed()))
	if _, atTip, _ := n.Ledger().Finality().Validators(); refusal != nil && !ending.HasEnded(atTip) {
		t.Fatalf("vote to end the ledger: %v", refusal)
	}
}

func addressOf(key ed25519.PrivateKey) chain.Address {
	return chain.AddressOf(key.Public().(ed25519.PublicKey))
}

func keyOf(t testing.TB, n *node.Node) ed25519.PrivateKey {
	t.Helper()
	if n.ID() == string(addressOf(Key)) {
		return Key
	}
	text, err := os.ReadFile(filepath.Join(n.Path(), "node.key"))
	if err != nil {
		t.Fatal(err)
	}
	raw, err := base64.StdEncoding.DecodeString(string(bytes.TrimSpace(text)))
	if err != nil || len(raw) < ed25519.PrivateKeySize {
		t.Fatalf("node.key of %s has no private key (%v)", n.ID(), err)
	}
	return raw[len(raw)-ed25519.PrivateKeySize:] // after the header of libp2p's encoding
}
