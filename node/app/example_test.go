package app_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/app"
	"github.com/lp2pnode/lp2pnode/node/keys"
)

// book gives each seat to the first key that asks for it.
func book(s app.State, tx app.Transaction) (string, error) {
	if _, taken := s.Get(tx.Data); taken {
		return "", errors.New("the seat is taken")
	}
	s.Set(tx.Data, string(tx.From))
	return "booked", nil
}

// Two people ask for the same seat.
func Example() {
	n, err := openValidator()
	if err != nil {
		log.Fatal(err)
	}
	defer n.Close()
	ctx, stop := context.WithCancel(context.Background())
	a, err := app.Open(ctx, api.New(n, api.Config{}).Client(), app.Config{Name: "seats", Apply: book})
	if err != nil {
		log.Fatal(err)
	}
	defer a.Close()

	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for _, run := range []func(context.Context) error{n.Run, a.Run} {
		running.Go(func() {
			if err := run(ctx); err != nil {
				log.Fatal(err)
			}
		})
	}

	for range 2 {
		outcome, err := a.Submit(ctx, keys.Generate().Private(), "12A")
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("result %q, refusal %q\n", outcome.Result, outcome.Refusal)
	}
	// Output:
	// result "booked", refusal ""
	// result "", refusal "the seat is taken"
}

// openValidator opens a node in memory that is the only validator of its chain.
func openValidator() (*node.Node, error) {
	disk := vfs.NewMem()
	validator, err := node.Address(node.Config{FS: disk, DataDir: "/data"})
	if err != nil {
		return nil, err
	}
	cfg := node.ConfigFor(chain.Params{
		ChainID: "seats", Consensus: "authority", Validators: chain.Validators{validator: 1},
		BlockIntervalMS: 100, InitialDifficulty: 1, MaxBlockBytes: 1_000_000, MaxDataBytes: 32 << 10,
	})
	cfg.FS, cfg.DataDir = disk, "/data"
	cfg.Listen, cfg.MDNS, cfg.Reach, cfg.MineAlone = []string{"/ip4/127.0.0.1/tcp/0"}, false, false, true
	return node.Open(cfg)
}
