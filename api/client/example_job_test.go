package client_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// recordAndWithdraw does what lp2pnode record and lp2pnode withdraw do, with the same outbox.
func recordAndWithdraw(ctx context.Context, node *client.Client, dataDir string) error {
	outbox, err := job.OutboxDir(dataDir)
	if err != nil {
		return err
	}
	sender := client.NewSender(node, keys.Generate().Private(), client.SenderConfig{Dir: outbox})
	what := job.RecordOptions{Path: "sender.go", Subject: "sources/sender", Receipt: filepath.Join(dataDir, "receipt.json")}
	for range 2 {
		result, err := job.Record(ctx, node, sender, what)
		if err != nil {
			return err
		}
		fmt.Println(result.State, "reused:", result.Reused)
	}
	result, err := job.Withdraw(ctx, node, sender, what.Subject, "there is a newer version")
	if err == nil {
		fmt.Println("withdrawal", result.State)
	}
	return err
}

// Package job has the whole jobs of the command. This program records a file with a receipt, repeats
// that, and withdraws the record.
func Example_jobs() {
	dataDir, err := os.MkdirTemp("", "example")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dataDir)
	url, _, stop, err := startValidator()
	if err == nil {
		defer stop()
		err = recordAndWithdraw(context.Background(), client.New(url), dataDir)
	}
	if err != nil {
		fmt.Println(err)
	}
	// Output:
	// recorded reused: false
	// recorded reused: true
	// withdrawal recorded
}
