package job_test

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// This is lp2pnode verify report.json --file report.txt --genesis genesis.json.
func ExampleVerify() {
	const dir = "../../../chain/record/testdata/example/"
	trust := record.Options{Genesis: readGenesis(dir + "genesis.json")}
	verdict, err := job.Verify(context.Background(), dir+"report.json", job.VerifyOptions{Options: trust, Path: dir + "report.txt"})
	if err != nil {
		log.Fatal(err) // a file cannot be read
	}
	fmt.Println(verdict.Result)
	// Output: VALID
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
