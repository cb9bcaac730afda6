package singleblock

import (
	"context"
	"encoding/json/jsontext"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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
		"another miner is always faster":  {answers: []any{notTip, one, notTip, notTip, notTip}, missing: 1},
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

func TestInterruptedDemandReportsTheBlocksOfItsLastRequest(t *testing.T) {
	_, root := chain.TxSummary(nil)
	template := chain.NewBlock(chain.Header{Height: 1, Difficulty: 1, TxRoot: root}, nil)
	sealed, err := miner.NewCPU(1, 0).Seal(t.Context(), template.Header)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		node := (&script{[]any{[]jsontext.Value{chain.NewBlock(sealed, nil).Raw()}}}).client()
		node.HTTP.Transport = interrupting{node.HTTP.Transport, interrupt}
		reported := 0
		missing, err := Demand(ctx, node, func(context.Context) (*chain.Block, error) { return template, nil }, 2, func(blocks ...*chain.Block) error {
			reported += len(blocks)
			return nil
		})
		if reported != 1 || missing != 1 || !errors.Is(err, context.Canceled) {
			t.Errorf("got %d reported and %d missing blocks, and %v", reported, missing, err)
		}
		time.Sleep(answerGrace)
	})
}

// interrupting interrupts the command while the node works on a request.
type interrupting struct {
	next      http.RoundTripper
	interrupt func()
}

func (i interrupting) RoundTrip(r *http.Request) (*http.Response, error) {
	i.interrupt()
	synctest.Wait()
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return i.next.RoundTrip(r)
}
