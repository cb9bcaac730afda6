package api

import (
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

// TestLineSeparatorsStayCanonical has the characters that encoding/json escapes, but canonical JSON does not.
func TestLineSeparatorsStayCanonical(t *testing.T) {
	const text = "one\u2028two\u2029<three>\ufffd"
	n := newNode(t)
	url, c := serve(t, n)
	tx := n.add(t, n.sign(1, chain.Transaction{Data: text}))
	want := func(part string, paths ...string) {
		t.Helper()
		for _, path := range paths {
			_, body := call(t, "GET", url+path)
			wantParts(t, body, part)
		}
	}
	path := "/v1/transactions/" + tx.ID().String()
	want(string(tx.Raw()), "/v1/pool", path)
	n.mine(t, testAddress)
	n.mine(t, testAddress)
	want(string(tx.Raw()), path, path+"/receipt", "/v1/blocks/1", "/v1/blocks?from=1", "/v1/accounts/"+string(tx.From)+"/history")
	want(text, "/v1/records?id="+tx.ID().String())
	if _, err := c.Transaction(t.Context(), tx.ID()); err != nil {
		t.Error(err)
	}
}

func wantParts(t *testing.T, body []byte, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(string(body), part) {
			t.Errorf("want %s in %.2000s", part, body)
		}
	}
}
