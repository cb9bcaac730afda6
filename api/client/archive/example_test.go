package archive_test

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
)

// A program records a directory in one transaction, and later lists what has changed in it.
func Example() {
	ctx := context.Background()
	_, key, err := ed25519.GenerateKey(nil)
	if err != nil {
		log.Fatal(err)
	}
	sender := client.NewSender(client.New("http://127.0.0.1:9471"), key, client.SenderConfig{Dir: "outbox"})
	if _, err := archive.Record(ctx, sender, "minutes", "minutes.jsonl", archive.Options{}); err != nil {
		log.Fatal(err)
	}

	rules, err := sender.Rules(ctx) // others use chain.NewRules with the genesis file
	if err != nil {
		log.Fatal(err)
	}
	verdict, err := archive.Verify(ctx, "minutes.jsonl", "minutes", archive.VerifyOptions{Genesis: rules})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(verdict)
	for d := range verdict.Differences() {
		fmt.Println(d.Change, d.Path)
	}
}
