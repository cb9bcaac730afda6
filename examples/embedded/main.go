// Embedded joins a network with a node of its own, and records a text through that node.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: embedded GENESIS-FILE PEER KEY-FILE TEXT")
	}
	if err := run(context.Background(), os.Args[1], os.Args[2], os.Args[3], os.Args[4]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, genesisFile, peer, keyFile, text string) error {
	secret, err := os.ReadFile(keyFile)
	if err != nil {
		return err
	}
	key, err := keys.Decode(secret, keys.Passphrase{})
	if err != nil {
		return fmt.Errorf("%s: %w", keyFile, err)
	}
	genesis, err := os.ReadFile(genesisFile)
	if err != nil {
		return err
	}
	params, err := chain.ParseParams(genesis)
	if err != nil {
		return fmt.Errorf("%s: %w", genesisFile, err)
	}
	cfg := node.ConfigFor(params)
	cfg.DataDir = "embedded-data"
	cfg.Listen = []string{"/ip4/0.0.0.0/tcp/0"} // a free port, because the other node has 9470
	cfg.Bootstrap = []string{peer}
	cfg.Mine = false
	n, err := node.Open(cfg)
	if err != nil {
		return err
	}
	defer n.Close()

	ctx, stop := context.WithCancel(ctx)
	tasks, ctx := errgroup.WithContext(ctx)
	tasks.Go(func() error { return n.Run(ctx) })
	tasks.Go(func() error {
		defer stop()
		if err := catchUp(ctx, n); err != nil { // a new node knows no writer yet
			return err
		}
		inProcess := api.New(n, api.Config{}).Client()
		sender := client.NewSender(inProcess, key.Private(), client.SenderConfig{})
		receipt, err := sender.Record(ctx, text)
		if err != nil {
			return err
		}
		fmt.Printf("block %d has the record\n", receipt.Header.Height)
		return nil
	})
	return tasks.Wait()
}

// catchUp waits up to a minute until a node has the latest blocks of its network.
func catchUp(ctx context.Context, n *node.Node) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		code, why := n.Behind(ctx)
		if code == "" {
			return nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("the node has not caught up, because %s", why)
		}
	}
}
