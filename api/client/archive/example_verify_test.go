package archive_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// Somebody has changed one file of the directory minutes after it was recorded.
func ExampleVerify() {
	const dir = "../../../chain/record/testdata/example/"
	trust := record.Options{Genesis: readGenesis(dir + "genesis.json")}
	verdict, err := archive.Verify(context.Background(), dir+"minutes.jsonl", dir+"minutes", archive.VerifyOptions{Options: trust})
	if err != nil {
		log.Fatal(err) // a file cannot be read
	}
	fmt.Println(verdict.Result)
	for d := range verdict.Differences() {
		fmt.Println(d.Change, d.Path)
	}
	// Output:
	// NOT VALID
	// changed may.txt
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
