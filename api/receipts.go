package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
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
