package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	people "github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

type verifyInput struct {
	From     string   `query:"from" doc:"address that must have signed the record, or organisation that must have written it"`
	Trust    string   `query:"trust" doc:"hash of a block to which the receipt must lead; only another final block of this node overrules it"`
	Name     string   `query:"name" doc:"name that the file must have on record"`
	Subject  string   `query:"subject" doc:"subject that the record must be about"`
	Recovery []string `query:"recovery" doc:"hashes of the recoveries of validators that you trust, with commas between them"`
	Body     canonicalJSON[chain.Receipt]
}

func (in *verifyInput) options() (o record.Options, err error) {
	if o.FileName = in.Name; in.Subject != "" {
		if o.Subject, err = record.CleanSubject(in.Subject); err != nil {
			return o, fmt.Errorf("query.subject: %w", err)
		}
	}
	if in.Trust != "" {
		hash, err := people.Hash(in.Trust)
		if err != nil {
			return o, fmt.Errorf("query.trust: %w", err)
		}
		o.Trust = &hash
	}
	for _, text := range in.Recovery {
		hash, err := people.Hash(text)
		if err != nil {
			return o, fmt.Errorf("query.recovery: %w", err)
		}
		o.Recoveries = append(o.Recoveries, hash)
	}
	return o, nil
}

// verifyReceipt returns the verdict for somebody who trusts this node. A receipt whose parts do
// not fit together is an error.
func (h *handlers) verifyReceipt(ctx context.Context, in *verifyInput) (*output[client.ReceiptCheck], error) {
	o, err := in.options()
	if err != nil {
		return nil, newProblem(http.StatusUnprocessableEntity, "%v", err)
	}
	if o.From, o.Organisation, err = h.issuer(in.From); err != nil {
		return nil, err
	}
	r, err := record.ParseReceipt(in.Body)
	if err != nil {
		return nil, err
	}
	if err := h.addFacts(ctx, r, &o); err != nil {
		return nil, err
	}
	v := record.Verify(in.Body, o)
	check := withDeprecatedCheck(client.ReceiptCheck{
		Transaction: v.Receipt.Transaction.ID(),
		Location:    client.Location{Height: r.Header.Height, Index: r.TxIndex, Block: r.Header.Hash},
		Tip:         r.Tip.Cursor(),
		Proved:      v.Result == record.Valid,
		Detail:      v.String(),
	}, o.Node.Block == r.Tip.Hash)
	check.Result, check.Basis, check.Final, check.Date = string(v.Result), v.Basis, v.Final, v.Date
	check.Code, check.Status, check.Notice, check.Organisation = v.Code, v.Status, v.Notice, v.Organisation
	return ok(check), nil
}

// addFacts adds what this node knows about a receipt.
func (h *handlers) addFacts(ctx context.Context, r *chain.Receipt, o *record.Options) error {
	page, err := h.recordPage(ctx, store.RecordQuery{ID: new(chain.NewTransaction(r.Transaction).ID()), Limit: 1})
	if err != nil {
		return err
	}
	final := h.node.Ledger().Final().Height // before the blocks, which cannot change once they are final
	if h.node.Rules().Params.Validators == nil {
		final = page.Height - min(page.Height, client.SettledConfirmations-1)
	}
	o.Standing = page.Standing()
	o.Node = &record.Node{Name: "this node", Genesis: h.node.Rules(), Final: r.Tip.Height <= final, RecordFinal: r.Header.Height <= final, Behind: page.Behind != ""}
	if o.Node.Block, err = h.node.Ledger().Store().HashAt(r.Tip.Height); err != nil && !errors.Is(err, store.ErrNotFound) {
		return err
	}
	if o.Node.RecordBlock, err = h.node.Ledger().Store().HashAt(r.Header.Height); errors.Is(err, store.ErrNotFound) {
		return nil
	}
	return err
}
