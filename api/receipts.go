package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

const receiptDescription = `On a chain with validators, the genesis file proves a receipt that has the field finality.
That certificate comes with the block after the record's, so the node holds the request for a final record up to 5 s.
If the record is not final, or finality stalls, the receipt may lack it. With final=true it never does: the node
waits up to 5 s, also for a pending transaction, and then answers with status 409 and the code not_final. Ask again then.
With expect=true as well, it also waits for a transaction that it does not have yet, so you can send both requests at once.
Status 422 with the code receipt_too_large means that the validators have changed too often for one receipt. Use at then.`

// certificateWait is how long a request waits for a block, and then for its certificate.
const certificateWait = 5 * time.Second

type receiptInput struct {
	ID          chain.Hash `path:"id" doc:"SHA-256 of the transaction's canonical bytes"`
	At          string     `query:"at" doc:"the block to which the receipt leads: a height or hash on the best chain, or latest. It must come after the block of the transaction."`
	Final       bool       `query:"final" doc:"require the certificate with which the genesis file proves the receipt; only on a chain with validators, and not with at"`
	Expect      bool       `query:"expect" doc:"with final: the transaction is being submitted, so wait for it instead of answering with status 404"`
	IfNoneMatch string     `header:"If-None-Match" doc:"the ETag of a receipt that the client has"`
}

// receipt returns the receipt against a chosen block, a final one or a recent one (protocol §9,
// §12.8). Until its tip is final, the next request may get another one.
func (h *handlers) receipt(ctx context.Context, in *receiptInput) (*cacheable[chain.Receipt], error) {
	r, err := h.chooseReceipt(ctx, in)
	switch {
	case errors.Is(err, ledger.ErrNotIncluded):
		return nil, h.noReceipt(in.ID)
	case errors.Is(err, ledger.ErrReceiptTooLarge):
		return nil, newProblem(http.StatusUnprocessableEntity, "%v", err).withCode("receipt_too_large")
	case err != nil:
		return nil, err
	}
	etag := fmt.Sprintf(`"%s-%s"`, in.ID, r.Tip.Hash)
	if r.Finality != nil {
		etag = fmt.Sprintf(`"%s-%s-final"`, in.ID, r.Tip.Hash)
	}
	out := &cacheable[chain.Receipt]{Status: http.StatusOK, ETag: etag, CacheControl: "no-cache", Body: r.Canonical()}
	return out.unlessMatches(in.IfNoneMatch), nil
}

func (h *handlers) chooseReceipt(ctx context.Context, in *receiptInput) (*chain.Receipt, error) {
	params := h.node.Rules().Params
	switch {
	case in.Final && in.At != "":
		return nil, newProblem(http.StatusUnprocessableEntity, "query: want at or final, not both; most blocks have no certificate of their own")
	case in.Final && params.Validators == nil:
		return nil, newProblem(http.StatusUnprocessableEntity, "query.final: chain %s has no validators, so none of its blocks is final; "+
			"leave it out, and wait for %d confirmations", params.ChainID, client.SettledConfirmations).withCode("no_validators")
	case in.Expect && !in.Final:
		return nil, newProblem(http.StatusUnprocessableEntity, "query.expect: want final=true with it")
	case in.Final:
		return h.certifiedReceipt(ctx, in.ID, in.Expect)
	case in.At != "":
		return h.receiptAt(ctx, in.ID, in.At)
	}
	if at, err := h.node.Store().Transaction(in.ID); err == nil && h.isFinal(at.Height) && !h.finalityStalls() {
		if err := h.awaitCertificate(ctx, at.Height); err != nil {
			return nil, err
		}
	}
	return h.makeReceipt(ctx, in.ID)
}

// makeReceipt returns the receipt of a transaction once there is memory for it.
func (h *handlers) makeReceipt(ctx context.Context, id chain.Hash) (*chain.Receipt, error) {
	if err := reserveForLookup(ctx, h.receiptCost()); err != nil {
		return nil, err
	}
	return h.node.Ledger().Receipt(id)
}

// awaitCertificate waits briefly until the block after a height is final. If that block is not made
// in time, the receipt is an error. If it is, its certificate gets the whole time again, so that
// only a stall leads to a receipt without one.
func (h *handlers) awaitCertificate(ctx context.Context, height uint64) error {
	l := h.node.Ledger()
	if h.await(ctx, func() bool { return l.Tip().Tip.Height > height }) {
		h.await(ctx, func() bool { return l.Final().Height > height })
		return ctx.Err()
	}
	return cmp.Or(ctx.Err(), fmt.Errorf("the transaction is %w", ledger.ErrNoHistory))
}

// finalityStalls reports whether a block has waited for its certificate for longer than a request would.
func (h *handlers) finalityStalls() bool {
	hash, err := h.node.Store().HashAt(h.node.Ledger().Final().Height + 1)
	if err != nil {
		return false
	}
	info, err := h.node.Store().BlockInfo(hash)
	return err == nil && min(time.Since(info.Seen), time.Since(h.node.Started())) > certificateWait
}

// certifiedReceipt waits briefly for a receipt with a certificate. With expect, it also waits for a
// transaction that the node does not know yet.
func (h *handlers) certifiedReceipt(ctx context.Context, id chain.Hash, expect bool) (r *chain.Receipt, err error) {
	l := h.node.Ledger()
	done := h.await(ctx, func() bool {
		if _, pending := l.Pool().Get(id); pending {
			return false
		}
		if at, err := l.Store().Transaction(id); err == nil && l.Final().Height <= at.Height {
			return false // without reading the block
		}
		r, err = h.makeReceipt(ctx, id)
		if errors.Is(err, ledger.ErrNotIncluded) {
			s, statusErr := l.Transactions().Status(id) // it may be on its way from the pool into a block
			coming := s.State == ledger.TxPending || s.State == ledger.TxIncluded || expect && s.State == ledger.TxUnknown
			return statusErr != nil || !coming
		}
		return err == nil && r.Finality != nil || err != nil && !errors.Is(err, ledger.ErrNoHistory)
	})
	if done {
		return r, err
	}
	if ctx.Err() != nil && !expect { // a client withdraws such a request if its submission is refused, which is no failure of the node
		return nil, ctx.Err()
	}
	return nil, newProblem(http.StatusConflict, "transaction %s has no certificate yet: a block after its own has to become final, "+
		"and the last final block is %d; ask again", id, l.Final().Height).withCode("not_final")
}

// await checks a condition after each change of the ledger, for certificateWait at most. It reports
// whether the condition holds.
func (h *handlers) await(ctx context.Context, holds func() bool) bool {
	for timeout := time.After(certificateWait); ; {
		changed := h.node.Ledger().Changed()
		if holds() {
			return true
		}
		memoryOf(ctx).work.shrink(0)
		select {
		case <-changed:
		case <-timeout:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// receiptAt returns the receipt that leads to the block that ref means.
func (h *handlers) receiptAt(ctx context.Context, id chain.Hash, ref string) (*chain.Receipt, error) {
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
	if err := reserve(ctx, h.receiptCost()); err != nil {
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
