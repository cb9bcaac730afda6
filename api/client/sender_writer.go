package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// ErrRevoked means that a Sender's key once wrote for an organisation, and never will again: the key
// is revoked, or the organisation is removed.
var ErrRevoked = errors.New("the key may no longer write")

// RevokedError is ErrRevoked with its reason.
type RevokedError struct{ Why error }

func (e *RevokedError) Error() string { return fmt.Sprintf("%v: %v", ErrRevoked, e.Why) }

// Unwrap returns ErrRevoked and the reason.
func (e *RevokedError) Unwrap() []error { return []error{ErrRevoked, e.Why} }

// CheckWriter returns nil if a key may write at the node's tip, as every key may on a chain without
// organisations. If it may not, the error has a *chain.RuleError, and says how to get admitted. If the
// ledger has ended, that error has [CodeLedgerEnded].
func (c *Client) CheckWriter(ctx context.Context, key chain.Address) error {
	return together(ctx, c.checkNotEnded, func(ctx context.Context) error { return c.checkAdmitted(ctx, key) })
}

func (c *Client) checkAdmitted(ctx context.Context, key chain.Address) error {
	// This answer says whether the node is behind, which holds only for what is read after it.
	all, err := c.Organisations(ctx)
	p, refused := errors.AsType[*Problem](err)
	open := refused && p.Status == http.StatusNotFound
	if err != nil && !open {
		return err
	}
	account, err := c.Account(ctx, key)
	if err != nil || open {
		return err
	}
	why := account.Writer.Check(key, slices.Contains(all.Organisations, Organisation{Name: account.Organisation}))
	if why != nil && account.Organisation == "" && all.Behind != "" {
		return fmt.Errorf("%w (but the node may lack the key's admission, because %s: if you have one, wait or use another node)", why, all.Behind)
	}
	return why
}

// settleRevoked refuses the transactions in flight of a key that a settled block has revoked. Their
// nonces stay unused, so settle would never decide them. A validator may send orders with any key.
func (d *driver) settleRevoked(ctx context.Context) error {
	dropped := d.filter(func(it *item) bool {
		return it.inFlight() && it.Transaction.Nonce >= d.account.NextNonce && it.want.To != chain.SystemAddress
	})
	if d.account.Organisation == "" || len(dropped) == 0 || d.status.Ended != nil {
		d.revokedBy = 0
		return nil
	}
	why := d.client.checkAdmitted(ctx, d.from)
	if _, revoked := errors.AsType[*chain.RuleError](why); !revoked {
		d.revokedBy = 0
		return why
	}
	if d.revokedBy == 0 { // the removal of an organisation has no height
		now, err := d.client.Status(ctx)
		if err != nil {
			return err
		}
		d.revokedBy = now.Height
	}
	if height := d.account.Writer.Revoked; height > 0 {
		d.revokedBy = height
	}
	if d.revokedBy <= min(d.settledHeight(), d.accountSettled) {
		for _, it := range dropped {
			d.refuse(it, fmt.Errorf("transaction %s is not recorded, because %w", it.Transaction.ID().Short(), &RevokedError{why}))
		}
	}
	return nil
}

// refuseUnsigned refuses the items that wait for a nonce, after the node has refused one of a revoked
// key. It leaves orders, and the items that SendOptions.Once may still find in the chain.
func (d *driver) refuseUnsigned(why error) {
	for _, it := range d.filter((*item).unsigned) {
		if it.want.To != chain.SystemAddress && (!it.once || it.subject == "" || it.compared) {
			d.refuse(it, why)
		}
	}
}

// markRevoked adds ErrRevoked to the refusal of a key that once wrote.
func (d *driver) markRevoked(p *Problem) error {
	if p.Rule == string(chain.RuleWriter) && CodeOf(p) != CodeLedgerEnded && d.account.Organisation != "" {
		return &RevokedError{p}
	}
	return p
}
