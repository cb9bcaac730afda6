// Package singleblock mines one block on the chain of a node. It reads only headers through the
// API, so it needs no token, and the node neither mines nor signs anything for it.
package singleblock

import (
	"context"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
)

const (
	// renewAfter is how long one header is mined before the tip and the clock are read again.
	renewAfter = 250 * time.Millisecond
	// pageSize is the largest page of headers that a node sends.
	pageSize = 2000
	// keptStates is how many blocks a reorg can revert before all headers have to be read again.
	keptStates = 64
)

// Request describes the block to mine.
type Request struct {
	Miner  chain.Address // gets the reward
	Text   string        // at most chain.MaxNoteBytes of UTF-8
	Sealer miner.Sealer

	Reading func(height uint64)  // is called after each full page of headers
	Mining  func(h chain.Header) // is called before each attempt, with the header that is being mined
}

// Mine returns a block without transactions whose parent was the node's tip when the proof of work
// had been found. It starts again on each new tip, and blocks until it succeeds or ctx ends.
func Mine(ctx context.Context, node *client.Client, r Request) (*chain.Block, error) {
	params, err := node.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	if params.HasSchedule() {
		return nil, fmt.Errorf("chain %s has no proof of work, because its validators sign the blocks: "+
			"to put a text into one of them, use lp2pnode record --text", params.ChainID)
	}
	rules, err := chain.NewRules(*params)
	if err != nil {
		return nil, fmt.Errorf("genesis of %s: %w", node.Redacted(), err)
	}
	best := bestChain{node: node, rules: rules, progress: r.Reading}
	var found *chain.Block
	for {
		tip, err := best.update(ctx)
		if err != nil {
			return nil, err
		}
		if found != nil && found.PrevHash == tip.Tip.Hash {
			return found, nil
		}
		timestamp := max(uint64(time.Now().UnixMilli()), tip.Tip.Timestamp+1)
		header := tip.NextHeader(r.Miner, r.Text, timestamp)
		r.Mining(header)
		found, err = attempt(ctx, r.Sealer, header)
		if err != nil {
			return nil, err
		}
	}
}

// attempt mines a header for renewAfter. It returns nil if that time was not enough.
func attempt(ctx context.Context, sealer miner.Sealer, h chain.Header) (*chain.Block, error) {
	sealing, cancel := context.WithTimeout(ctx, renewAfter)
	defer cancel()
	sealed, err := sealer.Seal(sealing, h)
	switch {
	case err == nil:
		return chain.NewBlock(sealed, nil), nil
	case sealing.Err() != nil:
		return nil, ctx.Err()
	}
	return nil, err
}

// bestChain follows the best chain of a node by its headers. It needs all of them, because each
// block commits to the hashes of all earlier ones.
type bestChain struct {
	node     *client.Client
	rules    *chain.Rules
	progress func(height uint64)
	states   []chain.State // after the last blocks, the tip's last
}

// update reads the new headers, and returns the state after the node's tip.
func (c *bestChain) update(ctx context.Context) (chain.State, error) {
	for {
		if len(c.states) == 0 {
			c.states = append(c.states, c.rules.GenesisState())
		}
		last := c.states[len(c.states)-1].Tip
		headers, err := c.node.Headers(ctx, last.Height, pageSize)
		if err != nil {
			return chain.State{}, err
		}
		reverted := len(headers) == 0 || headers[0].Hash != last.Hash
		if reverted && last.Height == 0 {
			return chain.State{}, fmt.Errorf("the node at %s now has another chain: run the command again", c.node.Redacted())
		}
		if reverted {
			c.states = c.states[:len(c.states)-1]
			continue
		}
		tip, err := c.extend(headers[1:])
		if err != nil || len(headers) < pageSize {
			return tip, err
		}
		c.progress(tip.Tip.Height)
	}
}

// extend verifies and appends headers, and returns the state after them.
func (c *bestChain) extend(headers []*chain.Header) (chain.State, error) {
	tip := c.states[len(c.states)-1]
	for _, h := range headers {
		if err := tip.VerifyHeader(h); err != nil {
			return tip, fmt.Errorf("header %d from %s: %w", h.Height, c.node.Redacted(), err)
		}
		tip = tip.Extend(h)
		c.states = append(c.states[max(0, len(c.states)+1-keptStates):], tip)
	}
	return tip, nil
}
