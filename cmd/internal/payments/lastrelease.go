package payments

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

// A node of the last release can search neither its mempool nor its reorgs. The functions in this file fetch both whole
// from such a node, and search them here.

// lacksRoute reports whether a node does not know a route that never answers with status 404 itself.
func lacksRoute(err error) bool {
	problem, isProblem := errors.AsType[*client.Problem](err)
	return isProblem && problem.Status == http.StatusNotFound
}

// pendingOf is Client.AccountPending for any node.
func pendingOf(ctx context.Context, node Node, account chain.Address, limit int) (*client.AccountPending, error) {
	pending, err := node.AccountPending(ctx, account, limit)
	if !lacksRoute(err) {
		return pending, err
	}
	pool, err := node.Pool(ctx, poolPage, 0)
	if err != nil {
		return nil, err
	}
	pending = &client.AccountPending{Unsearched: max(0, pool.Count-len(pool.Transactions))}
	for _, e := range slices.Backward(pool.Transactions) { // Those of one millisecond then descend by nonce.
		if isOf(e.Transaction.Transaction, account) {
			pending.Transactions = append(pending.Transactions, e)
		}
	}
	pending.Count = len(pending.Transactions)
	slices.SortStableFunc(pending.Transactions, func(a, b client.PoolEntry) int { return cmp.Compare(b.Seen.UnixMilli(), a.Seen.UnixMilli()) })
	return pending, nil
}

func isOf(tx *chain.Transaction, account chain.Address) bool {
	return tx.From == account || tx.To == account
}

// searchReverted is Client.Reverted for any node.
func searchReverted(ctx context.Context, node ReorgNode, q client.RevertedQuery) (*client.Reverted, error) {
	found, err := node.Reverted(ctx, q)
	if !lacksRoute(err) {
		return found, err
	}
	listed, err := node.Reorgs(ctx, latestReorgs+1)
	if err != nil {
		return nil, err
	}
	found = &client.Reverted{Complete: len(listed) <= latestReorgs}
	pattern, _ := abbrev.Parse(abbrev.Transaction, q.ID) // Without an ID, the zero pattern matches everything.
	seen := map[chain.Hash]bool{}
	blocks := blockReader{node: node}
	for _, summary := range listed[:min(len(listed), latestReorgs)] {
		if summary.Old.Tip.Height <= q.Above {
			continue
		}
		reorg, err := node.Reorg(ctx, summary.Number)
		if err != nil {
			return nil, err
		}
		found.Complete = found.Complete && listsAllTransactions(reorg)
		for _, r := range slices.Backward(reorg.Transactions) {
			isCandidate := r.State != client.StateIncluded && r.Was.Height > q.Above && pattern.MatchesHash(r.ID)
			if !isCandidate || seen[r.ID] {
				continue
			}
			seen[r.ID] = true
			tx, err := blocks.transaction(ctx, r)
			if err != nil {
				return nil, err
			}
			if q.Account != "" && !isOf(tx, q.Account) {
				continue
			}
			found.Transactions = append(found.Transactions, client.RevertedEntry{
				ID: r.ID, State: r.State, Was: r.Was, Timestamp: blocks.last.Timestamp, RevertedAt: reorg.At, Transaction: client.Transaction{Transaction: tx},
			})
			if len(found.Transactions) == q.Limit {
				found.Complete = false
				return found, nil
			}
		}
	}
	return found, nil
}

func listsAllTransactions(r *client.Reorg) bool {
	var total uint64
	for _, b := range r.Old.Blocks {
		total += b.TxCount
	}
	return uint64(len(r.Old.Blocks)) == r.Old.Length && uint64(len(r.Transactions)) >= total
}
