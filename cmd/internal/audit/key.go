package audit

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	history "github.com/lp2pnode/lp2pnode/cmd/internal/export"
)

// keyState is a node's word on a key.
type keyState struct {
	sent    uint64 // transactions
	revoked bool   // by a final block or by the end of the ledger, so that the key can record nothing more
}

// askAboutKey fails if the node may lack the key's latest transactions. end is from the start of the audit, because a
// ledger that has ended since may have records that the audit has not seen.
func askAboutKey(ctx context.Context, node *client.Client, key chain.Address, end ledgerEnd) (none keyState, _ error) {
	page, err := node.FindRecords(ctx, client.RecordQuery{Limit: 1})
	if err != nil {
		return none, err
	}
	if page.Behind != "" {
		return none, fmt.Errorf("it may lack the latest records, because %s", page.Behind)
	}
	status, err := node.Status(ctx)
	if err != nil {
		return none, err
	}
	account, err := node.Account(ctx, key)
	if err != nil {
		return none, err
	}
	state := keyState{sent: account.Nonce}
	if end.isKnown() {
		state.revoked = true
		return state, nil
	}
	if account.Organisation == "" || status.Final == nil {
		return state, nil
	}
	if at := account.Writer.Revoked; at > 0 {
		state.revoked = at <= status.Final.Height
		return state, nil
	}
	all, err := node.Organisations(ctx)
	if err != nil {
		return none, err
	}
	state.revoked = slices.Contains(all.Organisations, client.Organisation{Name: account.Organisation}) // it was removed
	return state, nil
}

// sentAfter passes on what a key has sent after a position, the latest first.
func sentAfter(ctx context.Context, node *client.Client, key chain.Address, after position, visit func(*chain.Transaction, time.Time)) error {
	for e, err := range history.SentBefore(ctx, node, key, "") {
		if err != nil || !after.before(position{height: e.Height, index: uint64(e.Index)}) {
			return err
		}
		visit(e.Transaction.Transaction, time.UnixMilli(int64(e.Timestamp)))
	}
	return nil
}
