package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client/internal/outbox"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestResumeLooksForAPendingTransactionThatItWouldDisplace(t *testing.T) {
	const shop = chain.Address("shop")
	for name, row := range map[string]struct {
		resumed, rival   chain.Transaction
		state            TxState // of the rival
		isReplacement    bool
		isRefused, warns bool
	}{
		"a payment":           {resumed: chain.Transaction{To: shop, Amount: 3, Fee: 2}, state: StatePending, isRefused: true},
		"a record":            {resumed: chain.Transaction{Data: "a", Fee: 2}, state: StatePending, warns: true},
		"a replaced record":   {resumed: chain.Transaction{Data: "a", Fee: 2}, isReplacement: true, state: StatePending, isRefused: true},
		"a dropped rival":     {resumed: chain.Transaction{To: shop, Amount: 3, Fee: 2}, state: StateExpired},
		"a rival that stays":  {resumed: chain.Transaction{To: shop, Amount: 3}, state: StatePending},
		"the original itself": {resumed: chain.Transaction{To: shop, Fee: 2}, rival: chain.Transaction{To: shop}, isReplacement: true, state: StatePending},
	} {
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"id":%q,"state":%q}`, path.Base(r.URL.Path), row.state)
		}))
		s, warned := &Sender{client: New(node.URL)}, false
		s.client.OnWarning(func(Diagnosis) { warned = true })
		stored := storedTxs{originals: []outbox.Entry{{Transaction: &row.rival}, {Transaction: &row.resumed}}}
		if row.isReplacement {
			stored = storedTxs{originals: stored.originals[:1], replacements: stored.originals[1:]}
		}
		err := s.checkDisplacement(t.Context(), stored, []*chain.Transaction{&row.resumed})
		if node.Close(); (err != nil) != row.isRefused || warned != row.warns {
			t.Errorf("%s: got the error %v, and a warning: %v", name, err, warned)
		}
	}
}

func TestEachForwardedPaymentGetsOneWarning(t *testing.T) {
	var txs []*chain.Transaction
	for nonce, tx := range []chain.Transaction{{To: "shop", Amount: 3}, {Data: "a record"}, {To: chain.SystemAddress}, {To: "shop", Amount: 4}} {
		tx.Nonce = uint64(nonce)
		txs = append(txs, chain.NewTransaction(tx))
	}
	asked := &item{State: SendUnknown, Transaction: txs[3]}
	d, warnings := &driver{Sender: &Sender{client: New("http://127.0.0.1:1")}, items: []*item{asked}}, 0
	d.client.OnWarning(func(Diagnosis) { warnings++ })
	d.warnOfForwardedPayments(t.Context(), txs)
	d.warnOfForwardedPayments(t.Context(), txs)
	if warnings != 1 {
		t.Errorf("got %d warnings", warnings)
	}
}

func TestOnlyATransactionToTheSystemAccountKeepsItsFee(t *testing.T) {
	d := &driver{account: &Account{}, status: &Status{}}
	for to, want := range map[chain.Address]bool{"": true, "shop": true, chain.SystemAddress: false} {
		tx := chain.Transaction{To: to}
		it := &item{State: SendUnknown, Transaction: &tx, want: tx, resumed: true}
		if got := d.mayRaiseFee(it); got != want {
			t.Errorf("to %q: got %v", to, got)
		}
	}
}
