package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/internal/reverted"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	people "github.com/lp2pnode/lp2pnode/internal/input"
)

const revertedDescription = "The search covers the last ten reorgs, and of each the first 1000 transactions of its last 200 reverted blocks."

type revertedInput struct {
	ID      string `query:"id" doc:"only the transactions with this id, which may be abbreviated"`
	Account string `query:"account" doc:"only the transactions from or to this address"`
	Above   uint64 `query:"above" maximum:"9007199254740991" doc:"only the transactions of blocks above this height"`
	Limit   int    `query:"limit" minimum:"1" maximum:"10000" default:"20" doc:"number of transactions; the list also ends after 4 MiB"`
}

func (in *revertedInput) query() (q reverted.Query, err error) {
	q = reverted.Query{Above: in.Above, Limit: in.Limit}
	if in.ID != "" {
		pattern, isID := abbrev.Parse(abbrev.Transaction, people.Token(in.ID))
		if !isID {
			return q, newProblem(http.StatusUnprocessableEntity, "query.id: want %d to 64 hex digits of a transaction's id, got %.80q", abbrev.MinLength, in.ID)
		}
		q.ID = pattern
	}
	if in.Account != "" {
		if q.Account, err = people.Address(in.Account); err != nil {
			return q, newProblem(http.StatusUnprocessableEntity, "query.account: %v", err)
		}
	}
	return q, nil
}

// reverted returns transactions that reorgs have taken off the best chain, and that have not returned to it.
func (h *handlers) reverted(ctx context.Context, in *revertedInput) (*output[client.Reverted], error) {
	q, err := in.query()
	if err != nil {
		return nil, err
	}
	found, err := h.revertedIndex.Search(ctx, h.node.Ledger().Store(), q, maxPageBytes)
	if err != nil {
		return nil, err
	}
	out := client.Reverted{Transactions: []client.RevertedEntry{}, Complete: found.IsComplete}
	for _, t := range found.Transactions {
		tx, err := h.node.Rules().DecodeUnverified(t.Signed)
		if err != nil {
			return nil, fmt.Errorf("%w: transaction %d of block %s: %s", store.ErrWrongRow, t.Index, t.Block.Hash, err.Error())
		}
		state, err := h.revertedState(tx)
		if err != nil {
			return nil, err
		}
		if state == ledger.TxIncluded { // A block has brought it back since the search.
			continue
		}
		out.Transactions = append(out.Transactions, client.RevertedEntry{
			ID: t.ID, State: client.TxState(state), Transaction: client.Transaction{Transaction: tx},
			Was: client.Location{Height: t.Block.Height, Index: t.Index, Block: t.Block.Hash}, Timestamp: t.Block.Timestamp,
			RevertedAt: t.Reorg.At,
		})
	}
	return ok(out), nil
}

// revertedState is the state of revertedStatus. It does not search the mempool for the position of a pending transaction.
func (h *handlers) revertedState(tx *chain.Transaction) (ledger.TxState, error) {
	if h.node.Ledger().Pool().Has(tx.ID()) {
		return ledger.TxPending, nil
	}
	status, err := h.revertedStatus(tx)
	return status.State, err
}
