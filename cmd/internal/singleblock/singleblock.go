// Package singleblock mines blocks one at a time, on the tip of a node's chain or on an older block, or lets the
// node mine them if that is cheap.
package singleblock

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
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

// Source returns the next block on a node's tip, without its proof of work.
type Source func(context.Context) (*chain.Block, error)

// Mine returns a block whose parent was the node's tip when the proof of work had been found. It starts again on each
// new tip, and blocks until it succeeds or ctx ends. It calls mining before each attempt.
func Mine(ctx context.Context, next Source, sealer miner.Sealer, mining func(chain.Header)) (*chain.Block, error) {
	var found *chain.Block
	for {
		template, err := next(ctx)
		if err != nil {
			return nil, err
		}
		if found != nil && found.PrevHash == template.PrevHash {
			return found, nil
		}
		mining(template.Header)
		if found, err = attempt(ctx, sealer, template); err != nil {
			return nil, err
		}
	}
}

// Add mines a block like Mine, and submits it. It mines another one if a competing block has reached the node first.
// The block is on the best chain unless the result says that the node has not stored it.
func Add(ctx context.Context, node *client.Client, next Source, sealer miner.Sealer, mining func(chain.Header)) (*chain.Block, *client.SubmittedBlock, error) {
	for {
		b, err := Mine(ctx, next, sealer, mining)
		if err != nil {
			return nil, nil, err
		}
		result, err := node.SubmitBlock(ctx, b.Raw())
		if err != nil || !isOvertaken(result) {
			return b, result, err
		}
	}
}

// isOvertaken reports whether a block is on a side branch, or too far behind the tip to be kept on one.
func isOvertaken(r *client.SubmittedBlock) bool {
	return isStored(r) && !r.Best || r.Rule == "policy"
}

func isStored(r *client.SubmittedBlock) bool {
	return r.Outcome == client.BlockStored || r.Outcome == client.BlockKnown
}

// FromTemplates returns a Source of the node's templates, which have the waiting transactions. An empty payee stands for
// the node's miner address. The Source waits while the node produces no blocks, as when it catches up with a faster miner,
// and calls waiting once for each such pause.
func FromTemplates(node *client.Client, payee chain.Address, text string, waiting func(why error)) Source {
	return func(ctx context.Context) (*chain.Block, error) {
		for isFirst := true; ; isFirst = false {
			template, err := node.Template(ctx, payee, text)
			if p, ok := errors.AsType[*client.Problem](err); !ok || p.Status != http.StatusServiceUnavailable {
				return template, err
			}
			if isFirst {
				waiting(err)
			}
			if !waits.Sleep(ctx, renewAfter) {
				return nil, ctx.Err()
			}
		}
	}
}

// FromHeaders returns a Source of blocks without transactions, for a chain with proof of work. Unlike a template, it needs
// no token. It reads all headers before it returns, and calls reading after each full page of them.
func FromHeaders(ctx context.Context, node *client.Client, payee chain.Address, text string, reading func(height uint64)) (Source, error) {
	best, err := newBestChain(ctx, node, reading)
	if err != nil {
		return nil, err
	}
	_, err = best.update(ctx, math.MaxUint64)
	return best.source(payee, text), err
}

func emptyBlock(parent chain.State, payee chain.Address, text string) *chain.Block {
	timestamp := max(uint64(time.Now().UnixMilli()), parent.Tip.Timestamp+1)
	return chain.NewBlock(parent.NextHeader(payee, text, timestamp), nil)
}

// attempt mines a template for renewAfter. It returns nil if that time was not enough.
func attempt(ctx context.Context, sealer miner.Sealer, template *chain.Block) (*chain.Block, error) {
	sealing, cancel := context.WithTimeout(ctx, renewAfter)
	defer cancel()
	sealed, err := sealer.Seal(sealing, template.Header)
	switch {
	case err == nil:
		return chain.NewBlock(sealed, template.Transactions), nil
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

func newBestChain(ctx context.Context, node *client.Client, progress func(height uint64)) (*bestChain, error) {
	params, err := node.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	rules, err := chain.NewRules(*params)
	if err != nil {
		return nil, fmt.Errorf("genesis of %s: %w", node.Redacted(), err)
	}
	return &bestChain{node: node, rules: rules, progress: progress}, nil
}

// source returns a Source of empty blocks on the node's tip.
func (c *bestChain) source(payee chain.Address, text string) Source {
	return func(ctx context.Context) (*chain.Block, error) {
		tip, err := c.update(ctx, math.MaxUint64)
		if err != nil {
			return nil, err
		}
		return emptyBlock(tip, payee, text), nil
	}
}

// update reads the new headers up to a height or the node's tip, and returns the state after them.
func (c *bestChain) update(ctx context.Context, upTo uint64) (chain.State, error) {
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
		headers = slices.DeleteFunc(headers, func(h *chain.Header) bool { return h.Height > upTo })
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
