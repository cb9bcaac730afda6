package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/failover"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

const (
	// maxHeaders is the most headers that a node returns at once.
	maxHeaders = 2000
	// maxProofPages is how many pages of decisions one comparison reads from a node.
	maxProofPages = 20
)

// PreferChain makes a client of several nodes use only those of the chain with a genesis hash, instead of
// the chain that most of them have. If all answer and none has that chain, the client behaves as without this
// call, so still check the chain, as SenderConfig.Genesis does. Call it before the first request.
func (c *Client) PreferChain(genesis chain.Hash) {
	if c.list != nil {
		c.list.genesis.Store(&genesis)
	}
}

// TrustRecoveries makes the client refuse each node and each receipt that depends on another recovery than
// these, with [CodeRecovery]. Without arguments, it refuses all. A recovery has no signatures, so
// a single operator can make one, and otherwise the client only warns. Call it before the first request.
func (c *Client) TrustRecoveries(hashes ...chain.Hash) {
	c.trusted = new(slices.Clone(hashes))
}

// checkTrust returns an error if TrustRecoveries refuses one of a node's recoveries.
func (c *Client) checkTrust(recoveries []chain.Hash) error {
	for _, hash := range recoveries {
		if c.trusted != nil && !slices.Contains(*c.trusted, hash) {
			return lasting(CodeRecovery, "the node at %s has adopted %w, %s: use another node, or name this hash if the validators' operators have agreed on it",
				c.base, failover.ErrUntrusted, hash)
		}
	}
	return nil
}

// adoptedRecoveries returns the recoveries that the node in use has last shown.
func (c *Client) adoptedRecoveries() chainview.Recoveries {
	if known := c.inUse().adopted.Load(); known != nil {
		return *known
	}
	return ""
}

// noteProvedRecoveries takes the recoveries from a proof. An earlier release shows them nowhere else. A
// receipt has only those before its block, so a shorter list says nothing.
func (c *Client) noteProvedRecoveries(hashes []chain.Hash) error {
	if err := c.checkTrust(hashes); err != nil {
		return err
	}
	if proved := chainview.JoinRecoveries(hashes); len(proved) > len(c.adoptedRecoveries()) {
		c.adopted.Store(&proved)
	}
	return nil
}

// blockAt returns the hash of a block that one node has to have.
func (c *Client) blockAt(ctx context.Context, height uint64) (chain.Hash, error) {
	ctx, cancel := c.activity.WithTimeout(unconfirmed(ctx), probeTimeout)
	defer cancel()
	headers, err := c.Headers(ctx, height, 1)
	if err != nil {
		return chain.Hash{}, err
	}
	if len(headers) == 0 {
		return chain.Hash{}, passing(CodeBehind, "it has lost block %d", height)
	}
	return headers[0].Hash, nil
}

// ancestor returns the hash at a height below a block of one node. It checks that each header names the one before.
func (c *Client) ancestor(ctx context.Context, block chain.Cursor, height uint64) (chain.Hash, error) {
	for block.Height > height {
		count := min(block.Height-height, maxHeaders)
		headers, err := c.Headers(unconfirmed(ctx), block.Height-count+1, int(count))
		if err != nil {
			return chain.Hash{}, err
		}
		if len(headers) == 0 {
			return chain.Hash{}, passing(CodeBehind, "it has lost block %d", block.Height)
		}
		for _, h := range slices.Backward(headers) {
			if h.Cursor() != block {
				return chain.Hash{}, fmt.Errorf("its headers do not lead to block %s", EventID(block))
			}
			block = chain.Cursor{Height: h.Height - 1, Hash: h.PrevHash}
		}
	}
	return block.Hash, nil
}

// prover verifies the decisions of one node. It goes on where it was, because a node of an earlier release
// can only list all its certificates.
type prover struct {
	turn  chan struct{} // holds one for a whole proof, and guards the following
	rules *chain.Rules
	start chain.ProofStart // after the last handover
	next  uint64           // the first decision that was not read yet
	proof failover.Proof
}

// prove returns the last final block of a node, and the recoveries on which it depends.
func (p *prover) prove(ctx context.Context, node *Client) (failover.Proof, error) {
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
		return failover.Proof{}, ctx.Err()
	}
	if p.rules != nil {
		hash, err := node.blockAt(ctx, p.proof.Block.Height)
		if err != nil && CodeOf(err) != CodeBehind {
			return failover.Proof{}, err
		}
		if hash != p.proof.Block.Hash { // The node has changed to another history.
			p.rules = nil
		}
	}
	if p.rules == nil {
		if err := p.restart(ctx, node); err != nil {
			return failover.Proof{}, err
		}
	}
	for range maxProofPages {
		decisions, err := node.provingDecisions(ctx, p.next)
		if err != nil {
			return failover.Proof{}, err
		}
		if err := p.follow(decisions); err != nil {
			p.rules = nil
			return failover.Proof{}, &badProofError{"a decision", node.base, fmt.Errorf("%w: %w", failover.ErrBadProof, err)}
		}
		if len(decisions) < maxPage {
			return p.proof, node.noteProvedRecoveries(p.proof.Recoveries)
		}
	}
	return failover.Proof{}, errors.New("it has too many decisions for one comparison")
}

func (p *prover) restart(ctx context.Context, node *Client) error {
	params, err := node.Genesis(ctx)
	if err != nil {
		return err
	}
	rules, err := chain.NewRules(*params)
	if err != nil {
		return err
	}
	p.rules = rules
	p.start = chain.ProofStart{Validators: params.Validators}
	p.next = 0
	p.proof = failover.Proof{Genesis: rules.Genesis().Hash, Block: rules.Genesis().Cursor()}
	return nil
}

// follow verifies the handovers and recoveries of a page, and its last certificate.
func (p *prover) follow(decisions []chain.Handover) (err error) {
	genesis := p.proof.Genesis
	for i, d := range decisions {
		switch {
		case d.Recovery != nil:
			p.proof.Recoveries = append(slices.Clip(p.proof.Recoveries), d.Recovery.Hash())
			p.start, err = d.Verify(genesis, p.start, d.Recovery.Hash())
		case d.Validators != nil && d.Validators.Hash() != p.start.Validators.Hash():
			p.start, err = d.Verify(genesis, p.start)
		case i == len(decisions)-1:
			err = d.Certificate.Verify(genesis, p.start.Validators)
		}
		if err != nil {
			return err
		}
		p.proof.Block = d.Block()
		p.next = d.After().Seq + 1
	}
	return nil
}

// provingDecisions is Decisions without the certificates that only receipts need, if the node can leave those out.
func (c *Client) provingDecisions(ctx context.Context, from uint64) ([]chain.Handover, error) {
	decisions, err := c.decisions(unconfirmed(ctx), from, maxPage, "&handovers=true")
	if p, ok := errors.AsType[*Problem](err); ok && p.Status == http.StatusUnprocessableEntity {
		return c.Decisions(unconfirmed(ctx), from, maxPage)
	}
	return decisions, err
}
