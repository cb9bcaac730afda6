// Command ownrule runs a node whose validator accepts only temperatures, and mines a block for each line of its input.
// docs/own-chain.md is its tutorial.
//
//	go run ./examples/ownrule GENESIS DIRECTORY [MULTIADDR...]
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"os/signal"
	"regexp"
	"syscall"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
	"github.com/lp2pnode/lp2pnode/node"
)

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: ownrule GENESIS DIRECTORY [MULTIADDR...]")
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3:]); err != nil {
		log.Fatal(err)
	}
}

var temperature = regexp.MustCompile(`^-?\d+(\.\d+)? °?C$`)

func checkTemperature(text string) error {
	if !temperature.MatchString(text) {
		return fmt.Errorf("%.40q is not a temperature", text)
	}
	return nil
}

func run(genesis, dir string, peers []string) error {
	raw, err := os.ReadFile(genesis)
	if err != nil {
		return err
	}
	params, err := chain.ParseParams(raw)
	if err != nil {
		return err
	}
	cfg := node.ConfigFor(params)
	cfg.DataDir = dir
	cfg.Listen = []string{"/ip4/0.0.0.0/tcp/0"} // a free port
	cfg.Bootstrap = peers
	cfg.Logger = slog.Default()
	cfg.Mine = false // This program mines only when it has data.
	cfg.CheckHeader = func(h chain.Header) error { return checkTemperature(h.Data) }
	cfg.CheckTransaction = func(t chain.Transaction, _ uint64) error { return checkTemperature(t.Data) }
	n, err := node.Open(cfg)
	if err != nil {
		return err
	}
	defer n.Close()
	for _, warning := range n.Warnings() {
		if warning.Code == "rule_broken" {
			return fmt.Errorf("%s; %s", warning.Detail, warning.Fix)
		}
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	go mineLines(ctx, n)
	return n.Run(ctx)
}

func mineLines(ctx context.Context, n *node.Node) {
	<-n.Ready()
	fmt.Println("listening at", n.Addrs()[0])
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if block, err := mine(ctx, n, lines.Text()); err != nil {
			fmt.Println("refused:", err)
		} else {
			fmt.Printf("block %d has %s\n", block.Height, block.Data)
		}
	}
}

// mine adds a block with a text and the waiting transactions to the chain, and publishes it.
func mine(ctx context.Context, n *node.Node, text string) (*chain.Block, error) {
	template, _, err := n.Ledger().Template(chain.Address(n.ID()), text)
	if err != nil {
		return nil, err
	}
	header, err := miner.NewCPU(1, 0).Seal(ctx, template.Header)
	if err != nil {
		return nil, err
	}
	block := chain.NewBlock(header, template.Transactions)
	return block, n.SubmitBlock(ctx, block)
}
