package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/api/web"
	"github.com/lp2pnode/lp2pnode/internal/recoveries"
	"github.com/lp2pnode/lp2pnode/internal/recoveries/guard"
)

// pageBlocks is how many blocks the page of verify --html knows.
const pageBlocks = 2000

// writePage prints a web page that checks receipts.
func (v *verifier) writePage(ctx context.Context) error {
	predecessors, err := v.predecessorRules()
	if err != nil {
		return err
	}
	known, err := v.pageTrust(ctx)
	if err != nil {
		return err
	}
	if known == nil && len(predecessors) > 0 {
		return usagef("--predecessor needs the present ledger too: pass --genesis, or name a node with --api")
	}
	for _, rules := range predecessors {
		known.Predecessors = append(known.Predecessors, rules.Params.Canonical())
	}
	page, err := web.Checker(known)
	if err == nil {
		_, err = v.out.Write(page)
	}
	return err
}

// pageTrust returns what the page knows: the genesis file, or the chain of a node. It returns nil if
// there is neither.
func (v *verifier) pageTrust(ctx context.Context) (*web.Trusted, error) {
	known := &web.Trusted{At: time.Now().UTC().Format("2 January 2006")}
	if v.genesis != "" {
		params, err := readGenesis(v.genesis, nil)
		if err != nil {
			return nil, usagef("--genesis: %w", err)
		}
		known.Genesis = params.Canonical()
		return known, nil
	}
	node, err := v.client(ctx)
	if node == nil {
		return nil, err
	}
	checkChain := v.demandChain(node)
	ctx, _ = guard.Only(ctx, v.recoveries...)
	status, err := node.Status(ctx)
	isAbsent := err != nil && ctx.Err() == nil && !errors.Is(err, recoveries.ErrOther)
	isRequired := v.options.given("api") || v.options.given("data-dir") || v.hasToken()
	if isAbsent && !isRequired {
		_, err := fmt.Fprintf(v.err, "lp2pnode: no node answers at %s, so the browser verifier knows no chain: its users have to compare a hash\n", node.Redacted())
		return nil, err
	}
	if err != nil {
		return nil, err
	}
	if err := checkChain(status.Genesis); err != nil {
		return nil, fmt.Errorf("cannot use the node at %s: %w", node.Redacted(), err)
	}
	if !status.Synced {
		return nil, fmt.Errorf("the node at %s is still catching up: try again when lp2pnode status says that it is synced", node.Redacted())
	}
	params, err := node.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	last := status.SettledHeight() // newer blocks may still be reverted
	known.Genesis, known.From = params.Canonical(), last+1-min(last+1, pageBlocks)
	headers, err := node.Headers(ctx, known.From, int(last+1-known.From))
	for _, h := range headers {
		known.Hashes = append(known.Hashes, h.Hash[:]...)
	}
	return known, err
}
