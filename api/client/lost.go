package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/chain"
)

// IsLost reports whether it is safe to sign the content of a transaction again, because neither the chain nor
// the mempool has it. If that is not certain, the error has [CodeBehind] or [CodeDisagreement].
//
// The node has to say in the same answer that it is up to date. Without validators, either side of a split
// may win, so a client of several nodes also needs such an answer from each of the others.
func (c *Client) IsLost(ctx context.Context, id chain.Hash) (bool, error) {
	return c.isAbsent(ctx, "transaction "+id.String(), func(ctx context.Context, node *Client) (has bool, lag string, _ error) {
		s, err := node.Transaction(ctx, id)
		if err != nil {
			return false, "", err
		}
		return s.Included != nil || s.Pending != nil, s.Lag(), nil
	})
}

// IsGivenUp is like IsLost for a block that was in the best chain, such as the one to which a receipt leads.
func (c *Client) IsGivenUp(ctx context.Context, block chain.Cursor) (bool, error) {
	return c.isAbsent(ctx, fmt.Sprintf("block %d", block.Height), func(ctx context.Context, node *Client) (has bool, lag string, _ error) {
		r, err := node.fetchReply(ctx, http.MethodGet, fmt.Sprintf("/v1/headers?from=%d&limit=1", block.Height), nil)
		if err != nil {
			return false, "", err
		}
		var raws []json.RawMessage
		if err := json.Unmarshal(r.raw, &raws); err != nil {
			return false, "", fmt.Errorf("%s/v1/headers: unexpected response: %w", node.Redacted(), err)
		}
		if len(raws) == 0 {
			return false, cmp.Or(r.lag, r.stale), nil
		}
		h, err := parseHeader(raws[0])
		if err != nil {
			return false, "", fmt.Errorf("height %d from %s: %w", block.Height, node.Redacted(), err)
		}
		isUnsettled := r.view.Known && r.view.Settled.Height < block.Height
		if h.Cursor() != block && isUnsettled { // The node may be on a short branch, which it is about to leave.
			return false, "its own block at that height is not settled yet", nil
		}
		return h.Cursor() == block, "", nil
	})
}

// presence asks a node whether it has something. If not, lag is why that answer is not certain, or "".
type presence func(ctx context.Context, node *Client) (has bool, lag string, _ error)

func (c *Client) isAbsent(ctx context.Context, what string, ask presence) (bool, error) {
	answers := &coverage{}
	has, lag, err := ask(answers.context(ctx), c)
	if err != nil || has {
		return false, err
	}
	if lag == "" && !answers.view().Known { // A proxy may have dropped the headers, but a list of records says it in its body.
		if lag, err = c.behind(ctx); err != nil {
			return false, err
		}
	}
	if lag != "" {
		return false, passing(CodeBehind, "the node at %s may not have %s yet, because %s: wait, or use another node", c.Redacted(), what, lag)
	}
	if !c.maySplit() {
		return true, nil
	}
	var others []step
	for _, node := range c.list.clients {
		others = append(others, func(ctx context.Context) error { return confirmAbsence(ctx, node, what, ask) })
	}
	err = together(ctx, others...)
	return err == nil, err
}

// maySplit reports whether the client has several nodes of a chain without validators.
func (c *Client) maySplit() bool { return c.list != nil && !c.list.selector.HasValidators() }

// confirmAbsence returns nil if one node of a list is certain to lack something.
func confirmAbsence(ctx context.Context, node *Client, what string, ask presence) error {
	ctx, cancel := node.activity.WithTimeout(WaitWhileBehind(KeepTrying(ctx, 0, nil), 0), probeTimeout)
	defer cancel()
	has, lag, err := ask(ctx, node)
	if lag != "" && !has {
		err = errors.New(lag)
	}
	switch {
	case err != nil: // It is not wrapped, because it says nothing about the node in use.
		return passing(CodeDisagreement, "%s may be in the chain of the node at %s, which gives no certain answer (%v): wait for that node, or remove it from the list",
			what, node.base, err)
	case has:
		return passing(CodeDisagreement, "%s is at the node at %s, but not at the one in use: wait until the nodes agree", what, node.base)
	}
	return nil
}
