// Client records a file through a node, saves its receipt, and verifies both.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: client URL KEY-FILE FILE")
	}
	if err := run(context.Background(), os.Args[1], os.Args[2], os.Args[3]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, url, keyFile, file string) error {
	secret, err := os.ReadFile(keyFile)
	if err != nil {
		return err
	}
	key, err := keys.Decode(secret, keys.Passphrase{})
	if err != nil {
		return fmt.Errorf("%s: %w", keyFile, err)
	}
	node := client.New(url)
	node.Token = os.Getenv("LP2P_TOKEN")
	sender := client.NewSender(node, key.Private(), client.SenderConfig{})
	receipt, err := sender.RecordFile(ctx, file)
	if err != nil {
		return err
	}
	receiptFile := file + ".receipt.json"
	if err := os.WriteFile(receiptFile, receipt.Canonical(), 0o600); err != nil {
		return err
	}
	verdict, err := job.Verify(ctx, receiptFile, job.VerifyOptions{Path: file, Client: node})
	if err != nil {
		return err
	}
	if verdict.Result != record.Valid {
		return fmt.Errorf("%s: %s", verdict.Result, verdict.Summary)
	}
	fmt.Println("VALID:", verdict.Summary)
	return nil
}
