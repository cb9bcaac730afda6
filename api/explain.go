package api

import (
	"bytes"
	"context"
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// explain checks every rule on a transaction or block that this node need not have.
func (h *handlers) explain(ctx context.Context, in *input[anyJSON]) (*output[[]chain.RuleResult], error) {
	raw, err := h.canonicalBody(ctx, in.Body, canonicalObject)
	if broken, is := errors.AsType[*chain.RuleError](err); is {
		return ok([]chain.RuleResult{{Rule: broken.Rule, Want: broken.Want, Got: broken.Got}}), nil
	}
	if err != nil {
		return nil, err
	}
	results, err := h.node.Ledger().Explain(raw)
	return ok(results), err
}

// canonicalObject returns the canonical bytes of a transaction or block in any JSON layout. It leaves
// anything else to the ledger, which explains why that is no transaction. Its errors are those of canonicalBlock.
func canonicalObject(body []byte) ([]byte, error) {
	if raw, err := canonical.FromJSON(body, &chain.Transaction{}); err == nil {
		return raw, nil
	}
	if bytes.Contains(body, []byte(`"prev_hash"`)) || bytes.Contains(body, []byte(`"transactions"`)) {
		return canonicalBlock(body)
	}
	return bytes.TrimSpace(body), nil
}
