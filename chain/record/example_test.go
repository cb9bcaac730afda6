package record_test

import (
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// On a chain with validators, the genesis file alone proves a receipt.
func Example() {
	rules := readGenesis("testdata/example/genesis.json")
	receipt, err := os.ReadFile("testdata/example/report.json")
	if err != nil {
		log.Fatal(err)
	}
	for _, content := range []string{"The bridge is safe.", "The bridge is not safe."} {
		file, err := record.HashFile("report.txt", strings.NewReader(content))
		if err != nil {
			log.Fatal(err)
		}
		verdict := record.Verify(receipt, record.Options{Genesis: rules, File: &file})
		fmt.Printf("%s (%s)\n", verdict.Result, verdict.Code)
	}
	// Output:
	// VALID (valid)
	// NOT VALID (differs)
}

func readGenesis(path string) *chain.Rules {
	text, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	params, err := chain.ParseParams(text)
	if err != nil {
		log.Fatal(err)
	}
	rules, err := chain.NewRules(params)
	if err != nil {
		log.Fatal(err)
	}
	return rules
}
