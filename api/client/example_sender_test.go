package client_test

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func recordAndVerify(ctx context.Context, url string, key ed25519.PrivateKey, genesis *chain.Rules, path string) error {
	sender := client.NewSender(client.New(url), key, client.SenderConfig{})
	receipt, err := sender.RecordFile(ctx, path)
	if err != nil {
		return err
	}
	content, err := os.Open(path)
	if err != nil {
		return err
	}
	defer content.Close()
	file, err := record.HashFile(filepath.Base(path), content)
	if err != nil {
		return err
	}
	verdict := record.Verify(receipt.Canonical(), record.Options{Genesis: genesis, File: &file})
	fmt.Println(verdict.Result)
	return nil
}

// A program records a file, and verifies its receipt with the genesis of the chain alone.
func ExampleSender() {
	url, genesis, stop, err := startValidator()
	if err == nil {
		defer stop()
		err = recordAndVerify(context.Background(), url, keys.Generate().Private(), genesis, "sender.go")
	}
	if err != nil {
		fmt.Println(err)
	}
	// Output: VALID
}

// startValidator starts a node in memory that is the only validator of its chain.
func startValidator() (url string, genesis *chain.Rules, stop func(), err error) {
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir, cfg.Mine, cfg.MineAlone = vfs.NewMem(), "/data", true, true
	address, err := node.Address(cfg)
	if err != nil {
		return "", nil, nil, err
	}
	p := &cfg.Params
	p.Consensus, p.Validators, p.InitialDifficulty, p.BlockIntervalMS = "authority", chain.Validators{address: 1}, 1, 100
	p.Timestamp -= p.Timestamp % p.BlockIntervalMS
	url, n, end, err := serveNode(cfg)
	if err != nil {
		return "", nil, nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	return url, n.Rules(), func() {
		cancel()
		if err := <-done; err != nil {
			fmt.Println(err)
		}
		end()
	}, nil
}
