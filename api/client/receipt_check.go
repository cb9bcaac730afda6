package client

import (
	"context"
	"errors"
	"fmt"
	"net/url"

	"github.com/lp2pnode/lp2pnode/api/client/internal/receiptcheck"
	"github.com/lp2pnode/lp2pnode/chain"
)

// badProofError means that a node has sent a receipt or a transaction that does not verify. What it was
// about may be true nevertheless, so it matches ErrUndecided.
type badProofError struct {
	what string
	url  string
	why  error
}

func (e *badProofError) Error() string {
	return fmt.Sprintf("%s from the node at %s is not valid: %v", e.what, e.url, e.why)
}

func (e *badProofError) Unwrap() []error { return []error{ErrUndecided, e.why} }
func (e *badProofError) errorCode() Code { return CodeBadProof }

var errNoCertificate = errors.New("it lacks the certificate that was asked for")

// receipt returns a verified receipt. If the query asks for a final one, it has a certificate.
func (c *Client) receipt(ctx context.Context, id chain.Hash, query url.Values) (r *chain.Receipt, err error) {
	err = c.read(ctx, func(ctx context.Context, node *Client) (settled chain.Cursor, err error) {
		r, err = c.receiptFrom(ctx, node, id, query)
		if err == nil && r.Finality != nil {
			settled = r.Tip.Cursor()
			node.highWater.raise(&r.Tip)
		}
		return settled, err
	})
	if err != nil {
		return nil, err
	}
	c.warnOfRecoveries(r.Finality.Recoveries())
	return r, nil
}

func (c *Client) receiptFrom(ctx context.Context, node *Client, id chain.Hash, query url.Values) (*chain.Receipt, error) {
	raw, err := node.Raw(ctx, "/v1/transactions/"+id.String()+"/receipt", query)
	if err != nil {
		return nil, err
	}
	bad := func(why error) error { return &badProofError{"the receipt of " + id.String(), node.base, why} }
	r, err := chain.DecodeReceipt(raw)
	if broken, ok := errors.AsType[*chain.RuleError](err); ok && broken.Rule == chain.RuleVersion { // No other node would help.
		return nil, fmt.Errorf("receipt of %s from %s: %w", id, node.base, err)
	} else if err != nil {
		return nil, bad(err)
	}
	if got := chain.NewTransaction(r.Transaction).ID(); got != id {
		return nil, bad(fmt.Errorf("got the receipt of %s", got))
	}
	if r.Finality == nil && query.Has("final") {
		return nil, bad(errNoCertificate)
	}
	if r.Finality == nil && r.Writer == nil && !c.knowsOrganisations() {
		return r, nil
	}
	invalid, err := c.verify(ctx, node, r)
	if invalid != nil {
		return nil, bad(invalid)
	}
	if err != nil {
		return nil, err
	}
	if err := node.noteProvedRecoveries(r.Finality.Recoveries()); err != nil {
		return nil, err
	}
	return r, nil
}

// knowsOrganisations reports whether the client knows its chain to have organisations, as that of a Sender does.
func (c *Client) knowsOrganisations() bool {
	known := c.verifier.Load()
	return known != nil && known.Rules().Params.Organisations != nil
}

// verify returns why the signatures of a receipt are invalid, or else why the node has not given its
// genesis. It asks for that again if the receipt is for another chain, because a client may outlive one.
func (c *Client) verify(ctx context.Context, node *Client, r *chain.Receipt) (invalid, err error) {
	if known := c.verifier.Load(); known != nil {
		invalid = known.Verify(r)
		if !errors.Is(invalid, receiptcheck.ErrOtherChain) {
			return invalid, nil
		}
	}
	params, err := node.Genesis(ctx)
	if err != nil {
		return nil, err
	}
	rules, invalid := chain.NewRules(*params)
	if invalid != nil {
		return invalid, nil
	}
	return c.useRules(rules).Verify(r), nil
}

// useRules returns the verifier of a chain, and keeps it for the next receipt.
func (c *Client) useRules(rules *chain.Rules) *receiptcheck.Verifier {
	v := c.verifier.Load()
	if v == nil || v.Rules().Genesis().Hash != rules.Genesis().Hash {
		v = receiptcheck.New(rules)
		c.verifier.Store(v)
	}
	return v
}

// warnOfRecoveries reports each recovery once. It has no signatures, so a node could invent one.
func (c *Client) warnOfRecoveries(hashes []chain.Hash) {
	if c.trusted != nil { // The user has named each of them.
		return
	}
	for _, hash := range hashes {
		if _, warned := c.recoveries.LoadOrStore(hash, struct{}{}); !warned {
			c.warn(Diagnosis{Code: CodeRecovery, Detail: fmt.Sprintf(
				"the chain and its receipts depend on the recovery %s, which has no signatures: compare this hash with the one that the validators' operators have agreed on", hash)})
		}
	}
}

// certifiedReceipt returns the receipt of a final transaction with its certificate. It returns nil and
// no error while the node says that it has none yet.
func (c *Client) certifiedReceipt(ctx context.Context, id chain.Hash) (*chain.Receipt, error) {
	r, err := c.Receipt(ctx, id)
	if err != nil || r.Finality != nil {
		return r, err
	}
	r, err = c.receipt(ctx, id, url.Values{"final": {"true"}})
	if refusal(err) != nil { // Finality stalls.
		return nil, nil
	}
	return r, err
}

// needsCertificate reports whether a receipt is for a chain that the client knows to have validators,
// whatever the status of a node says.
func (c *Client) needsCertificate(r *chain.Receipt) bool {
	v := c.verifier.Load()
	return v != nil && hasValidators(v.Rules()) && v.Verify(r) == nil
}
