package singleblock

import (
	"context"
	"encoding/json/jsontext"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/miner"
)

func TestDemandGoesOnOnlyWhileItKnowsWhatTheNodeHasAdded(t *testing.T) {
	_, root := chain.TxSummary(nil)
	template := chain.NewBlock(chain.Header{Height: 1, Difficulty: 1, TxRoot: root}, nil)
	sealed, err := miner.NewCPU(1, 0).Seal(t.Context(), template.Header)
	if err != nil {
		t.Fatal(err)
	}
	one := []jsontext.Value{chain.NewBlock(sealed, nil).Raw()}
	none := []jsontext.Value{}
	notTip := &client.Problem{Status: http.StatusConflict, Code: client.ProblemNotTip}
	unclear := &client.Problem{Status: http.StatusInternalServerError}
	for name, c := range map[string]struct {
		answers []any
		missing uint64
		failure string
	}{
		"the node declines the rest":      {answers: []any{one, none}, missing: 1},
		"the node lacks the route":        {answers: []any{&client.Problem{Status: http.StatusNotFound}}, missing: 2},
		"another miner was faster":        {answers: []any{notTip, one, none}, missing: 1},
		"a repetition returns the blocks": {answers: []any{unclear, one, none}, missing: 1},
		"a repetition is refused":         {answers: []any{unclear, notTip, notTip}, missing: 2, failure: "may have added blocks"},
		"a block has another parent":      {answers: []any{one, one, one, one}, missing: 1, failure: "want the parent"},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &script{c.answers}
			next := func(context.Context) (*chain.Block, error) { return template, nil }
			missing, err := Demand(t.Context(), node.client(), next, 2, func(...*chain.Block) error { return nil })
			isAsExpected := err == nil && c.failure == "" || err != nil && c.failure != "" && strings.Contains(err.Error(), c.failure)
			if missing != c.missing || !isAsExpected || len(node.answers) > 0 {
				t.Errorf("%s: got %d missing blocks, %d unused answers and %v", name, missing, len(node.answers), err)
			}
		})
	}
}
