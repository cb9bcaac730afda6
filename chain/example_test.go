package chain_test

import (
	"bytes"
	"errors"
	"fmt"
	"log"

	"github.com/lp2pnode/lp2pnode/chain"
)

// A transaction is signed for one chain. If anybody changes it, it breaks a rule.
func Example() {
	rules, err := chain.NewRules(chain.Params{ // or chain.ParseParams of a genesis file
		ChainID: "example", Consensus: "pow", BlockIntervalMS: 10_000, InitialDifficulty: 1000,
		MaxBlockBytes: 1_000_000, MaxDataBytes: 32 << 10,
	})
	if err != nil {
		log.Fatal(err)
	}
	seed := bytes.Repeat([]byte{7}, 32) // of a real key: ed25519.PrivateKey.Seed
	sent := rules.Sign(chain.Transaction{Data: "20.5 °C"}, seed).Raw()

	received, err := rules.DecodeTransaction(sent)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("received:", received.Data)

	_, err = rules.DecodeTransaction(bytes.Replace(sent, []byte("20.5"), []byte("25.0"), 1))
	fmt.Println("a changed one is invalid:", errors.Is(err, chain.ErrInvalid))
	// Output:
	// received: 20.5 °C
	// a changed one is invalid: true
}
