package api

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/payee"
)

const templateDescription = `Find the block's nonce and hash as in §4 of the protocol, change nothing else, and send it to
POST /v1/blocks. Fetch a new template about once a second, because the tip, the mempool and the difficulty change. Status 503 means
that the node produces no blocks at present, for example while it catches up. After status 409, asking again does not help:
validators take turns on this chain, the ledger has ended, or the address cannot hold the reward.`

type templateInput struct {
	Miner chain.Address `query:"miner" doc:"the address that gets the reward and the fees; by default the one that the node's own miner pays, or would pay"`
	Data  string        `query:"data" doc:"the miner's note, at most 256 bytes of UTF-8"`
}

// check returns a problem if no valid block could have these fields, or if nobody could own its reward. place is the part
// of the request that has them.
func (in *templateInput) check(place string) error {
	if err := payee.Check(in.Miner); err != nil {
		return newProblem(http.StatusUnprocessableEntity, "%s.miner: %v", place, err)
	}
	if len(in.Data) > chain.MaxNoteBytes {
		return newProblem(http.StatusUnprocessableEntity, "%s.data: want a note of at most %d bytes, got %d", place, chain.MaxNoteBytes, len(in.Data))
	}
	if !utf8.ValidString(in.Data) {
		return newProblem(http.StatusUnprocessableEntity, "%s.data: want a note in UTF-8, got %.60q", place, in.Data)
	}
	return nil
}

// template returns the next block without its nonce and hash, for a miner outside the node.
func (h *handlers) template(_ context.Context, in *templateInput) (*output[canonicalJSON[block]], error) {
	if err := h.prepareTemplate(in, "query"); err != nil {
		return nil, err
	}
	b, err := h.node.Ledger().ExternalTemplate(in.Miner, in.Data)
	if err != nil {
		return nil, templateProblem(err)
	}
	return ok(canonicalJSON[block](b.Raw())), nil
}

// prepareTemplate fills in the default miner, and returns a problem if the node must not make such a block now.
func (h *handlers) prepareTemplate(in *templateInput, place string) error {
	in.Miner = cmp.Or(in.Miner, h.node.MinerAddress())
	if err := in.check(place); err != nil {
		return err
	}
	if params := &h.node.Rules().Params; params.HasSchedule() {
		return newProblem(http.StatusConflict, "chain %q cannot be mined, because its validators take turns to sign the blocks; "+
			"use a chain with proof of work", params.ChainID)
	}
	if code, why := h.node.NoExternalMining(); why != "" {
		return noTemplate(code, why)
	}
	return nil
}

// templateProblem translates an error of ledger.ExternalTemplate.
func templateProblem(err error) error {
	switch {
	case errors.Is(err, chain.ErrFuture):
		return noTemplate("future_tip", err.Error())
	case errors.Is(err, chain.ErrInvalidState):
		return newProblem(http.StatusConflict, "%v; send coins away from that account, or mine for another one", err)
	}
	return err
}

// noTemplate is the problem of a node that must not produce blocks. Every cause can pass, except for the end of the ledger.
func noTemplate(code, why string) *problem {
	if code == ending.Code {
		return newProblem(http.StatusConflict, "%s", why).withCode(code)
	}
	p := newProblem(http.StatusServiceUnavailable, "the node produces no blocks at present: %s", why).withCode(code)
	p.RetryAfter = retryAfter
	return p
}
