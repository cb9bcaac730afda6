package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	people "github.com/lp2pnode/lp2pnode/internal/input"
)

const submitBlockDescription = `The node validates the block like one from gossip, and then stores and publishes it. It never
mines or signs the block, and penalizes no peer for it. Every outcome has status 200, so check the field outcome.`

// rulePolicy stands for the limits of protocol §8, as it does in the metrics of gossip.
const rulePolicy = "policy"

// submitBlock hands a block to the node, and returns what became of it.
func (h *handlers) submitBlock(ctx context.Context, in *input[canonicalJSON[block]]) (*output[client.SubmittedBlock], error) {
	b, err := h.submitAnyLayout(ctx, in.Body)
	out, err := h.blockOutcome(b, err)
	if err != nil || b == nil {
		return ok(out), err
	}
	out.Height, out.Hash = b.Height, b.Hash
	out.Best, err = h.node.Ledger().Store().OnBestChain(b.Cursor())
	return ok(out), err
}

// submitAnyLayout is p2p.Network.SubmitBlock for a block in any JSON layout. It converts only a body that the decoder
// refuses, because miners send canonical bytes, and all peers wait meanwhile.
func (h *handlers) submitAnyLayout(ctx context.Context, body []byte) (*chain.Block, error) {
	raw, err := h.canonicalBody(ctx, body, func(body []byte) ([]byte, error) { return bytes.TrimSpace(body), nil })
	if err != nil {
		return nil, err
	}
	b, err := h.node.Network().SubmitBlock(ctx, raw)
	if b != nil { // It has been decoded, so any error is about the block and not about its layout.
		return b, err
	}
	raw, err = canonicalBlock(body)
	if err != nil {
		return nil, err
	}
	return h.node.Network().SubmitBlock(ctx, raw)
}

// blockOutcome translates the result of p2p.Network.SubmitBlock. It returns an error only if the
// node has failed.
func (h *handlers) blockOutcome(b *chain.Block, err error) (client.SubmittedBlock, error) {
	broken, breaksRule := errors.AsType[*chain.RuleError](err)
	switch {
	case err == nil:
		return client.SubmittedBlock{Outcome: client.BlockStored}, nil
	case errors.Is(err, chain.ErrKnown):
		return client.SubmittedBlock{Outcome: client.BlockKnown}, nil
	case breaksRule:
		detail := fmt.Sprintf("it breaks %v", broken)
		return client.SubmittedBlock{Outcome: client.BlockRefused, Rule: string(broken.Rule), Want: broken.Want, Got: broken.Got, Detail: detail}, nil
	case errors.Is(err, chain.ErrInvalidState): // without a rule of its own, it descends from an invalid block
		return h.blockOutcome(b, chain.InvalidState(chain.RulePrevHash, "a valid block", b.PrevHash))
	case errors.Is(err, ledger.ErrLacksPin):
		const detail = "the node lacks its pinned block, and takes no other one until it has that; add a whole branch with lp2pnode chain import"
		return client.SubmittedBlock{Outcome: client.BlockRefused, Rule: rulePolicy, Detail: detail}, nil
	case errors.Is(err, chain.ErrPolicy):
		detail := fmt.Sprintf("it does not extend the best chain, and is not kept as a side branch (%v); make a new block on the tip", err)
		return client.SubmittedBlock{Outcome: client.BlockRefused, Rule: rulePolicy, Detail: detail}, nil
	case errors.Is(err, chain.ErrFuture):
		due := time.UnixMilli(int64(b.Timestamp - h.node.Rules().Params.MaxAheadMS())).UTC()
		detail := fmt.Sprintf("its timestamp is ahead of the node's clock, so it is not due before %s; "+
			"the node then checks it again if that is within ten minutes, and otherwise you have to submit it again", due.Format(time.RFC3339))
		if due.Year() > lastYear {
			due = time.Time{}
		}
		return client.SubmittedBlock{Outcome: client.BlockEarly, Due: due, Detail: detail}, nil
	case errors.Is(err, chain.ErrUnknownParent):
		detail := fmt.Sprintf("the node does not have its parent %s; submit that block first, or check that both are of this chain", b.PrevHash)
		return client.SubmittedBlock{Outcome: client.BlockUnknownParent, Detail: detail}, nil
	}
	return client.SubmittedBlock{}, err
}

// lastYear is the last year that a time in JSON can have. The timestamp of a block can be later.
const lastYear = 9999

// canonicalBlock returns the canonical bytes of a block in any JSON layout. Its errors are about
// chain.RuleForm, and name a wrong field of the header. The decoder of blocks checks the rest.
func canonicalBlock(body []byte) ([]byte, error) {
	malformed := func(why error) error {
		return chain.Invalid(chain.RuleForm, "a block in JSON", "an error: "+strings.TrimPrefix(why.Error(), "jsontext: "))
	}
	raw, err := people.JSON(body)
	if err != nil {
		return nil, malformed(err)
	}
	header, _, err := chain.SplitBlock(raw)
	if err != nil {
		return nil, malformed(errors.New(`field "transactions" or "tx_count" is missing`))
	}
	if _, err := canonical.FromJSON(header, &chain.Header{}); err != nil {
		return nil, malformed(err)
	}
	return raw, nil
}
