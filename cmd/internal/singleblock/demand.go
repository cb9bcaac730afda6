package singleblock

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// demandTries is how often a request is sent if it stays unclear whether the node has carried it out, and how often
	// in a row another miner may be faster.
	demandTries = 3
	// answerGrace is how long an interrupted request may still take, so that the user learns of its blocks.
	answerGrace = time.Second
)

// Demand lets the node mine blocks itself, which is far cheaper than a template for each, and passes them to added as they
// are stored. next names the tip, the payee and the text. Demand returns how many of the wanted blocks are still missing,
// because the node has declined them. The caller mines those with Add, which also reports any lasting cause.
func Demand(ctx context.Context, node *client.Client, next Source, wanted uint64, added func(...*chain.Block) error) (missing uint64, err error) {
	request := client.MineRequest{Key: rand.Text()}
	isTipKnown := false
	for lostRaces := 0; wanted > 0 && lostRaces < demandTries; {
		if err := ctx.Err(); err != nil {
			return wanted, err
		}
		if !isTipKnown {
			template, err := next(ctx)
			if err != nil {
				return wanted, err
			}
			request.Parent = template.PrevHash
			request.Miner = template.Miner
			request.Data = template.Data
		}
		request.Count = wanted
		blocks, refusal, err := demandOnce(ctx, node, request)
		if refusal != nil && refusal.Code == client.ProblemNotTip { // Another miner was faster.
			isTipKnown = false
			lostRaces++
			continue
		}
		lostRaces = 0
		if len(blocks) == 0 {
			return wanted, err
		}
		wanted -= uint64(len(blocks))
		request.Parent = blocks[len(blocks)-1].Hash
		isTipKnown = true
		if err := added(blocks...); err != nil {
			return wanted, err
		}
	}
	return wanted, nil
}

// demandOnce returns the blocks of a request, or the refusal that shows that it has added none. After any other failure,
// the node may have added them, so it repeats the request, which then returns them. A refusal of the repetition says
// nothing about the first try.
func demandOnce(ctx context.Context, node *client.Client, request client.MineRequest) ([]*chain.Block, *client.Problem, error) {
	lasting, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(answerGrace, cancel) })
	defer stop()
	blocks, first := node.MineBlocks(lasting, request)
	if first == nil {
		return blocks, nil, nil
	}
	if p, ok := errors.AsType[*client.Problem](first); ok && (p.Status < http.StatusInternalServerError || p.Code != "") {
		return nil, p, nil
	}
	for range demandTries - 1 {
		if !waits.Sleep(ctx, renewAfter) {
			return nil, nil, ctx.Err()
		}
		if blocks, err := node.MineBlocks(ctx, request); err == nil {
			return blocks, nil, nil
		}
	}
	return nil, nil, fmt.Errorf("%w; the node may have added blocks after %s, so look at its height before you mine more", first, request.Parent.Short())
}
