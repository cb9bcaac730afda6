package api

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestRecordsBeyondTheFirstHundredCanBeReached(t *testing.T) {
	n := newNode(t)
	_, c := serve(t, n)
	var want []chain.Hash
	for nonce := range uint64(105) {
		want = append(want, n.add(t, n.sign(1, chain.Transaction{Nonce: nonce, Data: "tea"})).ID())
	}
	n.mine(t, testAddress)
	hash := chain.Hash(sha256.Sum256([]byte("tea")))
	raw, err := c.Raw(t.Context(), "/v1/records/"+hash.String(), url.Values{"after": {"1:99"}})
	var rest []client.Record
	if err = errors.Join(err, json.Unmarshal(raw, &rest)); err != nil || len(rest) != 5 || rest[0].ID != want[100] {
		t.Errorf("want the last five, got %s, %v", raw, err)
	}
	for _, newest := range []bool{false, true} {
		var got []chain.Hash
		for page, err := range c.RecordPages(t.Context(), client.RecordQuery{SHA256: hash, NewestFirst: newest, Limit: 100}) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, convert(page.Records, func(r client.RecordEntry) chain.Hash { return r.ID })...)
		}
		if !slices.Equal(got, want) {
			t.Errorf("newest first %v: got %d records, or another order", newest, len(got))
		}
		slices.Reverse(want)
	}
}

func TestVerdictOfTheAPISaysThatARecordIsWithdrawn(t *testing.T) {
	n := newMiner(t)
	_, c := serve(t, n)
	id := n.add(t, n.sign(1, chain.Transaction{Data: "tea"})).ID()
	n.grow(t, n.ledger.Tip(), "", 1)
	n.mine(t, testAddress)
	data, err := record.Record{Subject: id.String(), Withdrawn: true}.Encode()
	n.add(t, n.sign(1, chain.Transaction{Nonce: 1, Data: data}))
	n.mine(t, testAddress)
	n.grow(t, n.ledger.Tip(), "", client.SettledConfirmations)
	receipt, errReceipt := c.Receipt(t.Context(), id)
	if err := errors.Join(err, errReceipt); err != nil {
		t.Fatal(err)
	}
	if check, err := c.VerifyReceipt(t.Context(), receipt.Canonical()); err != nil || !check.Proved || check.Status != record.Withdrawn {
		t.Errorf("got %+v, %v", check, err)
	}
}

func TestLookupNamesWhatIsWrong(t *testing.T) {
	base, _ := serve(t, newNode(t))
	for query, words := range map[string]string{
		"subject=a&sha256=b": "exactly one", "sha256=b": "query.sha256", "id=b": "query.id", "subject=%20": "query.subject",
		"subject=a&from=b": "query.from", "subject=a&after=1": "query.after", "subject=a&order=up": "order",
	} {
		resp, body := call(t, http.MethodGet, base+"/v1/records?"+query)
		wantProblem(t, resp, body, http.StatusUnprocessableEntity, words)
	}
}
