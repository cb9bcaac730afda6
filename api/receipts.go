package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	people "github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

type receiptInput struct {
	ID          chain.Hash `path:"id" doc:"SHA-256 of the transaction's canonical bytes"`
	At          string     `query:"at" doc:"the block to which the receipt leads: a height or hash on the best chain, or latest. It must come after the block of the transaction."`
	IfNoneMatch string     `header:"If-None-Match" doc:"the ETag of a receipt that the client has"`
}

// receipt returns the receipt against a chosen block, a final one or a recent one (protocol §9,
// §12.8). Until its tip is final, the next request may get another one.
func (h *handlers) receipt(_ context.Context, in *receiptInput) (*cacheable[chain.Receipt], error) {
	r, err := h.receiptAt(in.ID, in.At)
	if errors.Is(err, ledger.ErrNotIncluded) {
		return nil, h.noReceipt(in.ID)
	}
	if err != nil {
		return nil, err
	}
	etag := fmt.Sprintf(`"%s-%s"`, in.ID, r.Tip.Hash)
	if r.Finality != nil {
		etag = fmt.Sprintf(`"%s-%s-final"`, in.ID, r.Tip.Hash)
	}
	out := &cacheable[chain.Receipt]{Status: http.StatusOK, ETag: etag, CacheControl: "no-cache", Body: r.Canonical()}
	return out.unlessMatches(in.IfNoneMatch), nil
}

// receiptAt returns the receipt that leads to the block that ref means. Without one, the ledger chooses.
func (h *handlers) receiptAt(id chain.Hash, ref string) (*chain.Receipt, error) {
	if ref == "" {
		return h.node.Ledger().Receipt(id)
	}
	hash, err := h.blockHash(ref)
	if err != nil {
		return nil, err
	}
	info, err := h.node.Ledger().Store().BlockInfo(hash)
	if errors.Is(err, store.ErrNotFound) {
		return nil, newProblem(http.StatusNotFound, "this node does not have block %s; check the hash, and that the node is synced", hash)
	}
	if err != nil {
		return nil, err
	}
	r, err := h.node.Ledger().ReceiptAt(id, info.Header.Height)
	switch {
	case errors.Is(err, ledger.ErrReceiptHeight):
		return nil, newProblem(http.StatusUnprocessableEntity, "%v", err)
	case err == nil && r.Tip.Hash != hash:
		return nil, newProblem(http.StatusNotFound, "block %s is not on this node's best chain; choose another one", hash)
	}
	return r, err
}

// noReceipt returns why a transaction has no receipt.
func (h *handlers) noReceipt(id chain.Hash) error {
	s, err := h.node.Ledger().Transactions().Status(id)
	switch {
	case err != nil:
		return err
	case s.State == ledger.TxPending:
		return newProblem(http.StatusConflict, "transaction %s is pending; it has a receipt one block after the block that includes it", id)
	case s.Detail != "":
		return newProblem(http.StatusNotFound, "transaction %s is %s: %s", id, s.State, s.Detail)
	}
	return newProblem(http.StatusNotFound, "transaction %s is not on the best chain", id)
}

type verifyInput struct {
	From     string   `query:"from" doc:"address that must have signed the record, or organisation that must have written it"`
	Trust    string   `query:"trust" doc:"hash of a block to which the receipt must lead; it replaces this node's chain"`
	Recovery []string `query:"recovery" doc:"hashes of the recoveries of validators that you trust, with commas between them"`
	Body     canonicalJSON[chain.Receipt]
}

func (in *verifyInput) options() (o record.Options, err error) {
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
func (h *handlers) verifyReceipt(_ context.Context, in *verifyInput) (*output[client.ReceiptCheck], error) {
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
	o.Node = &record.Node{Name: "this node", Genesis: h.node.Rules(), Final: h.isFinal(r.Tip.Height)}
	if o.Node.Block, err = h.node.Ledger().Store().HashAt(r.Tip.Height); err != nil && !errors.Is(err, store.ErrNotFound) {
		return nil, err
	}
	if o.Standing, err = h.standingOf(chain.NewTransaction(r.Transaction).ID()); err != nil {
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
	check.Status, check.Notice, check.Organisation = v.Status, v.Notice, v.Organisation
	return ok(check), nil
}
