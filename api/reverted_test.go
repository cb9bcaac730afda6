package api

import (
	"net/http"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestRevertedAndPendingTransactionsAreFoundByTheirAccounts(t *testing.T) {
	n := newNode(t)
	_, alice := keyOf(1)
	_, bob := keyOf(2)
	_, shop := keyOf(3)
	n.mine(t, alice)
	fork := n.ledger.Tip()
	n.mine(t, bob)
	returned := n.add(t, n.sign(1, chain.Transaction{Data: "a record", Fee: 6}))
	lost := n.add(t, n.sign(2, chain.Transaction{To: shop, Amount: 7}))
	left := n.mine(t, alice)
	n.grow(t, fork, "heavier", 3)
	url, c := serve(t, n)

	for query, want := range map[client.RevertedQuery]*chain.Transaction{
		{Account: alice}: returned, {Account: bob}: lost, {ID: lost.ID().Short()}: lost, {Account: shop, Limit: 1, Above: 2}: lost,
	} {
		got, err := c.Reverted(t.Context(), query)
		if err != nil || len(got.Transactions) != 1 {
			t.Fatalf("%+v: got %+v, %v", query, got, err)
		}
		e := got.Transactions[0]
		if e.ID != want.ID() || e.Was.Block != left.Hash || e.Timestamp != left.Timestamp || (e.State == client.StatePending) != (want == returned) {
			t.Errorf("%+v: got %+v", query, e)
		}
	}
	pending, err := c.AccountPending(t.Context(), alice, 5)
	if err != nil || pending.Count != 1 || pending.Transactions[0].ID != returned.ID() {
		t.Errorf("want the record that has returned to the mempool, got %+v, %v", pending, err)
	}
	if account, err := c.Account(t.Context(), alice); err != nil || account.PendingDebit != 6 {
		t.Errorf("want 6 pending coins, got %+v, %v", account, err)
	}
	for query, words := range map[string]string{"id=xyz": "query.id", "account=alice": "query.account"} {
		resp, body := call(t, "GET", url+"/v1/reverted?"+query)
		wantProblem(t, resp, body, http.StatusUnprocessableEntity, words)
	}
}
