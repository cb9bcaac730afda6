package client

import (
	"context"
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
)

// maxProofPages is how many pages of decisions one proof reads from a node.
const maxProofPages = 20

// finalProof is what the verified decisions of one node show.
type finalProof struct {
	start      chain.ProofStart // after the last handover
	next       uint64           // the first decision that was not read yet
	genesis    chain.Hash
	block      chain.Cursor // the last final one
	recoveries []chain.Hash // on which it depends
}

// prove verifies the last final block of one node.
func (c *Client) prove(ctx context.Context) (*finalProof, error) {
	params, err := c.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	rules, err := chain.NewRules(*params)
	if err != nil {
		return nil, err
	}
	p := &finalProof{start: chain.ProofStart{Validators: params.Validators}, genesis: rules.Genesis().Hash, block: rules.Genesis().Cursor()}
	for range maxProofPages {
		decisions, err := c.provingDecisions(ctx, p.next)
		if err != nil {
			return nil, err
		}
		if err := p.follow(decisions); err != nil {
			return nil, &badProofError{"a decision", c.base, err}
		}
		if len(decisions) < maxPage {
			return p, c.noteProvedRecoveries(p.recoveries)
		}
	}
	return nil, errors.New("it has too many decisions for one proof")
}

// follow verifies the handovers and recoveries of a page, and its last certificate.
func (p *finalProof) follow(decisions []chain.Handover) (err error) {
	for i, d := range decisions {
		switch {
		case d.Recovery != nil:
			p.recoveries = append(p.recoveries, d.Recovery.Hash())
			p.start, err = d.Verify(p.genesis, p.start, d.Recovery.Hash())
		case d.Validators != nil && d.Validators.Hash() != p.start.Validators.Hash():
			p.start, err = d.Verify(p.genesis, p.start)
		case i == len(decisions)-1:
			err = d.Certificate.Verify(p.genesis, p.start.Validators)
		}
		if err != nil {
			return err
		}
		p.block = d.Block()
		p.next = d.After().Seq + 1
	}
	return nil
}

// provingDecisions is Decisions without the certificates that only receipts need.
func (c *Client) provingDecisions(ctx context.Context, from uint64) ([]chain.Handover, error) {
	return c.decisions(unconfirmed(ctx), from, maxPage, "&handovers=true")
}
