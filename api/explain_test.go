package api

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestExplainRecognisesABlockInAnyLayout(t *testing.T) {
	n := newNode(t)
	_, c := serve(t, n)
	b := sealed(child(n.ledger.Tip(), "Hello"), n.sign(1, chain.Transaction{Data: "a record"}))
	want, err := c.Explain(t.Context(), b.Raw())
	if err != nil {
		t.Fatal(err)
	}
	saved := asSaved(t, b.Raw())
	got, err := c.Explain(t.Context(), saved)
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("want %v, got %v, %v", want, got, err)
	}
	got, err = c.Explain(t.Context(), bytes.Replace(saved, []byte(`"height": 1,`), []byte(`"height": 1`), 1))
	if err != nil || len(got) != 1 || got[0].OK || !strings.Contains(got[0].Want, "a block") {
		t.Errorf("want the missing comma to be the fault of a block, got %v, %v", got, err)
	}
}
