package api

import (
	"net/http"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestReceiptLeadsToTheChosenBlock(t *testing.T) {
	n := newNode(t)
	tx := n.add(t, n.sign(1, chain.Transaction{Data: "a record"}))
	n.mine(t, testAddress)
	parent := n.ledger.Tip()
	n.mine(t, testAddress)
	third, latest := n.mine(t, testAddress).Hash, n.mine(t, testAddress).Hash
	side := n.grow(t, parent, "a side branch", 1)
	url, _ := serve(t, n)
	path := url + "/v1/transactions/" + tx.ID().String() + "/receipt?at="
	for at, tip := range map[string]chain.Hash{"3": third, third.String(): third, "latest": latest} {
		if _, raw := call(t, "GET", path+at); record.Verify(raw, record.Options{Trust: &tip}).Result != record.Valid {
			t.Errorf("at %s: got %s", at, raw)
		}
	}
	for _, row := range []struct {
		at, words string
		status    int
	}{
		{"1", "choose a later one", http.StatusUnprocessableEntity},
		{"monday", "want a height", http.StatusUnprocessableEntity},
		{"5", "the tip is at 4", http.StatusNotFound},
		{chain.Hash{1}.String(), "does not have block", http.StatusNotFound},
		{side[len(side)-1].Tip.Hash.String(), "not on this node's best chain", http.StatusNotFound},
	} {
		resp, body := call(t, "GET", path+row.at)
		wantProblem(t, resp, body, row.status, row.words)
	}
}

func TestVerifyNamesAWrongParameter(t *testing.T) {
	url, _ := serve(t, newNode(t))
	for _, name := range []string{"from", "trust", "recovery"} {
		resp, body := postJSON(t, url+"/v1/receipts/verify?"+name+"=me", []byte("{}"))
		wantProblem(t, resp, body, http.StatusUnprocessableEntity, "query."+name)
	}
}
