package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/ending"
)

// CodeLedgerEnded means that the validators have ended the ledger, so that no key can record there any more.
const CodeLedgerEnded Code = ending.Code

// endedError has CodeLedgerEnded. Like a node's refusal, it names the rule writer.
type endedError struct {
	chainID string
	last    LastBlock
}

func (e *endedError) Error() string {
	date := time.UnixMilli(int64(e.last.Timestamp)).UTC().Format("2 Jan 2006 15:04:05 UTC")
	return fmt.Sprintf("the ledger %s ended with block %d on %s, and takes no more records", e.chainID, e.last.Height, date)
}

func (e *endedError) Unwrap() []error {
	return []error{ending.ErrEnded, chain.InvalidState(chain.RuleWriter, "a ledger that goes on", "one that has ended")}
}

func (e *endedError) errorCode() Code { return CodeLedgerEnded }

// provedEnd returns nil unless a status says that the ledger has ended, and the validators' handovers prove that.
// Callers give up records for good, so one node's word is not enough. A node that cannot prove its claim is left for
// another one of the list, and without one, the error has CodeBadProof.
func (c *Client) provedEnd(ctx context.Context, status *Status) (*endedError, error) {
	if status.Ended == nil {
		return nil, nil
	}
	var p *prover
	err := c.read(ctx, func(ctx context.Context, node *Client) (chain.Cursor, error) {
		p = &prover{turn: make(chan struct{}, 1)}
		_, err := p.prove(ctx, node)
		return chain.Cursor{}, err
	})
	if err != nil {
		return nil, err
	}
	isSameEnd := p.proof.Genesis == status.Genesis && p.proof.Block.Hash == status.Ended.Hash
	if isSameEnd && ending.HasEnded(p.start.Validators) {
		return &endedError{status.ChainID, *status.Ended}, nil
	}
	if hasChanged, err := c.rejectNode(ctx, "the end of the ledger", errors.New("the validators have not signed it")); !hasChanged {
		return nil, err
	}
	return nil, nil
}

// checkNotEnded returns an error with CodeLedgerEnded if the ledger has ended.
func (c *Client) checkNotEnded(ctx context.Context) error {
	status, err := c.Status(ctx)
	if err != nil {
		return err
	}
	ended, err := c.provedEnd(ctx, status)
	if ended != nil {
		return ended
	}
	return err
}

// checkMayAdvance returns an error if a transaction can get no further than a status, because the ledger has ended.
func (c *Client) checkMayAdvance(ctx context.Context, s *TxStatus) error {
	if s.Pending != nil || s.Included != nil && !s.Included.Final { // An ended ledger has neither.
		return nil
	}
	ended, hasEnded := errors.AsType[*endedError](c.checkNotEnded(ctx)) // The next poll reports a node that fails.
	if !hasEnded {
		return nil
	}
	last := &coverage{height: ended.last.Height}
	now, err := c.poll(last.context(ctx), s.ID)
	switch {
	case err != nil:
		return err
	case now.Included == nil:
		return fmt.Errorf("transaction %s is not recorded, because %w", s.ID, ended)
	case s.Included == nil || *now.Included != *s.Included: // The last blocks have come between the questions.
		return nil
	}
	return fmt.Errorf("transaction %s is final, but no further block will follow it, because %w", s.ID, ended)
}
