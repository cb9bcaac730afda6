package api

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestBlocksOnDemandNameTheirParentSoThatARepetitionAddsNothing(t *testing.T) {
	n := newNode(t)
	_, c := serve(t, n)
	mine := func(r client.MineRequest, want int, height uint64) []*chain.Block {
		t.Helper()
		blocks, err := c.MineBlocks(t.Context(), r)
		p, isProblem := errors.AsType[*client.Problem](err)
		isStale := isProblem && p.Status == http.StatusConflict && p.Code == client.ProblemNotTip
		if len(blocks) != want || isStale != (want == 0) || n.ledger.Tip().Tip.Height != height {
			t.Fatalf("want %d blocks and height %d, got %d, %d and %v", want, height, len(blocks), n.ledger.Tip().Tip.Height, err)
		}
		return blocks
	}
	n.add(t, n.sign(writerKey, chain.Transaction{Data: "a record"}))
	first := client.MineRequest{Parent: n.ledger.Tip().Tip.Hash, Count: 3, Miner: testAddress, Data: awkwardNote}
	b := mine(first, 1, 1)[0]
	if b.TxCount != 1 || b.Miner != testAddress || b.Data != awkwardNote {
		t.Errorf("want the record, the address and the note, got %s", b.Raw())
	}
	second := client.MineRequest{Parent: b.Hash, Count: 3}
	for range 2 {
		if last := mine(second, 3, 4)[2]; last.Hash != n.ledger.Tip().Tip.Hash || last.Miner != n.MinerAddress() {
			t.Errorf("want the tip, which pays the node, got %s", last.Raw())
		}
	}
	mine(first, 0, 4)
	second.Key = "another program"
	mine(second, 0, 4)
}

func TestBlocksOnDemandNeedTheTokenAndValidParameters(t *testing.T) {
	n := newNode(t)
	url, _ := serve(t, n)
	url += adminPath + "blocks"
	onTip := `{"parent":"` + n.ledger.Tip().Tip.Hash.String() + `",`
	valid := []byte(onTip + `"count":1}`)
	resp, body := postJSON(t, url, valid)
	wantProblem(t, resp, body, http.StatusUnauthorized, "api.token")
	for request, want := range map[string]string{
		`{"count":1}`:                     "parent",
		`{"count":1,"parent":"tip"}`:      "want 64 hex digits",
		onTip + `"count":0}`:              "count",
		onTip + `"count":1001}`:           "count",
		onTip + `"count":1,"miner":"me"}`: "want an address",
		onTip + `"count":1,"data":"` + strings.Repeat("x", 257) + `"}`: "body.data",
	} {
		resp, body := postJSON(t, url, []byte(request), operatorHeader)
		wantProblem(t, resp, body, http.StatusUnprocessableEntity, want)
	}
	n.ledger.PauseWrites("the disk is full")
	resp, body = postJSON(t, url, valid, operatorHeader)
	wantProblem(t, resp, body, http.StatusServiceUnavailable, "the disk is full")
}
