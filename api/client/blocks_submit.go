package client

import (
	"context"
	"net/http"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// BlockOutcome is what a node has done with a submitted block.
type BlockOutcome string

// The outcomes. Only after the first two does the node have the block.
const (
	BlockStored        BlockOutcome = "stored"         // the node has validated, stored and published it
	BlockKnown         BlockOutcome = "known"          // the node had it already
	BlockRefused       BlockOutcome = "refused"        // it breaks a rule
	BlockEarly         BlockOutcome = "early"          // its timestamp is too far ahead of the node's clock
	BlockUnknownParent BlockOutcome = "unknown_parent" // the node does not have the block before it
)

// SubmittedBlock is the response of POST /v1/blocks.
type SubmittedBlock struct {
	Outcome BlockOutcome `json:"outcome" enum:"stored,known,refused,early,unknown_parent" doc:"the node has the block only after stored, which includes publishing it, and after known"`
	Height  uint64       `json:"height,omitempty" doc:"absent for genesis, and if the block is refused before its parent is looked up"`
	Hash    chain.Hash   `json:"hash,omitzero" doc:"absent if the block is refused before its parent is looked up"`
	Best    bool         `json:"best" doc:"the block is on the best chain; a stored block may be on a side branch instead"`
	Rule    string       `json:"rule,omitempty" doc:"with refused: the rule of the protocol that the block breaks, or policy if it is stale or exceeds another limit for side branches"`
	Want    string       `json:"want,omitempty" doc:"what the rule requires"`
	Got     string       `json:"got,omitempty" doc:"what was found instead"`
	Due     time.Time    `json:"due,omitzero" doc:"with early: from when on the node accepts the block. If that is within ten minutes, the node tries again by itself"`
	Detail  string       `json:"detail,omitempty" doc:"why the node has not stored the block, and what to do, in one line"`
}

// SubmitBlock hands the JSON of a block, in any layout, to the node, which validates it like a block
// from gossip. A block that the node does not store is no error: the outcome says why. It needs
// Client.Token.
func (c *Client) SubmitBlock(ctx context.Context, raw []byte) (*SubmittedBlock, error) {
	return c.call[*SubmittedBlock](ctx, http.MethodPost, "/v1/blocks", raw)
}
