package api

import (
	"net/http"
	"strings"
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

func TestVerifyRouteDropsNoDemand(t *testing.T) {
	n := newNode(t)
	tx := n.add(t, n.sign(1, chain.Transaction{Data: "a record"}))
	n.mine(t, testAddress)
	n.mine(t, testAddress)
	url, _ := serve(t, n)
	_, receipt := call(t, "GET", url+"/v1/transactions/"+tx.ID().String()+"/receipt?at=2")
	for query, words := range map[string]string{
		"from=": "is empty", "trust=": "is empty", "name=": "is empty", "subject=": "is empty", "text=": "is empty", "current=": "is empty",
		"from=%20": "query.from", "trust=%20": "query.trust", "subject=%20": "query.subject",
		"text=100%": "write % as %25", "text=a&text=b": "want one value", "current=true&current=false": "want one value", "complete=true": "complete",
	} {
		t.Run(query, func(t *testing.T) {
			resp, body := postJSON(t, url+"/v1/receipts/verify?"+query, receipt)
			wantProblem(t, resp, body, http.StatusUnprocessableEntity, words)
		})
	}
	for _, query := range []string{"text=a+record", "current=false", "current", "recovery="} {
		if resp, body := postJSON(t, url+"/v1/receipts/verify?"+query, receipt); resp.StatusCode != http.StatusOK || strings.Contains(string(body), "differs") {
			t.Errorf("%s: got %s", query, body)
		}
	}
}

func TestVerifyRoutePointsToTheCommandForOtherReceipts(t *testing.T) {
	url, _ := serve(t, newNode(t))
	for kind, text := range map[string]string{
		"one item":     `{"format":"lp2p-item/1","index":0}`,
		"an archive":   `{"format":"lp2p-archive/1"}` + "\n{}\n",
		"a log":        `{"format":"lp2p-log/1"}` + "\n{}\n",
		"a time-stamp": "\x30\x82\x01\x00\x30\x03\x02\x01\x00",
	} {
		t.Run(kind, func(t *testing.T) {
			resp, body := postJSON(t, url+"/v1/receipts/verify", []byte(text))
			wantProblem(t, resp, body, http.StatusUnprocessableEntity, kind+", use lp2pnode verify")
		})
	}
}
