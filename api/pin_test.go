package api

import (
	"net/http"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/chainview"
)

// withoutItsPin returns a node with some blocks of the wrong branch, and the pinned block, which follows the genesis.
func withoutItsPin(t *testing.T, blocks int) (*testNode, *chain.Block) {
	t.Helper()
	pinned := newNode(t).mine(t, testAddress)
	cfg := toyConfig()
	cfg.Trust = pinned.Hash
	n := openNode(t, cfg)
	n.grow(t, n.ledger.Tip(), "refused", blocks)
	return n, pinned
}

func TestNodeWithoutItsPinShowsBlocksButConfirmsNothing(t *testing.T) {
	n, pinned := withoutItsPin(t, 20)
	url, c := serve(t, n)
	id := chain.Hash{1}.String()
	for path, isAnswered := range map[string]bool{
		"/v1/status": true, "/v1/peers": true, "/v1/blocks": true, "/v1/blocks/3": true, "/v1/headers": true, "/v1/forks": true, "/v1/reorgs": true,
		"/v1/reverted": true, "/v1/accounts/" + string(testAddress) + "/pending": false,
		"/v1/accounts/" + string(testAddress): false, "/v1/accounts/" + string(testAddress) + "/history": false, "/v1/pool": false,
		"/v1/transactions/" + id: false, "/v1/transactions/" + id + "/receipt": false, "/v1/records": false,
	} {
		response, body := call(t, http.MethodGet, url+path)
		isRefused := response.StatusCode == http.StatusServiceUnavailable && strings.Contains(string(body), `"code":"pin_missing"`)
		if isRefused == isAnswered || isAnswered && response.StatusCode != http.StatusOK {
			t.Errorf("%s: got %s, %.200s", path, response.Status, body)
		}
		if view := chainview.Parse(response.Header); view.Settled.Height != 0 {
			t.Errorf("%s calls block %d settled", path, view.Settled.Height)
		}
	}
	status, err := c.Status(t.Context())
	if err != nil || status.Pin == nil || !status.Pin.Missing || status.Pin.Hash != pinned.Hash || status.SettledHeight() != 0 || status.Synced {
		t.Errorf("got the status %+v, %v", status, err)
	}
	if response, body := postJSON(t, url+"/v1/transactions", n.sign(1, chain.Transaction{}).Raw()); response.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("a transaction gets %s, %s", response.Status, body)
	}
}

func TestOnlyThePinnedBlockCanBeSubmittedWhileItIsMissing(t *testing.T) {
	n, pinned := withoutItsPin(t, 20)
	url, c := serve(t, n)
	auth := "Authorization: Bearer " + adminToken
	_, someKey := keyOf(1)
	if _, body := postJSON(t, url+blocksPath, newNode(t).mine(t, someKey).Raw(), auth); !strings.Contains(string(body), "lacks its pinned block") {
		t.Errorf("another block gets %s", body)
	}
	_, body := postJSON(t, url+blocksPath, pinned.Raw(), auth)
	status, err := c.Status(t.Context())
	if err != nil || status.Tip != pinned.Hash || status.Pin.Missing || status.Pin.Height != 1 {
		t.Errorf("the pinned block gets %s, and the status is %+v, %v", body, status, err)
	}
}

func TestStreamBeginsOnlyOnceThePinIsReached(t *testing.T) {
	n, pinned := withoutItsPin(t, 3)
	url, _ := serve(t, n)
	refused := n.ledger.Tip().Tip
	fromTip := readWebSocket(t, url+"/v1/events?kinds=block")
	fromGenesis := readWebSocket(t, url+"/v1/events?kinds=block&from=genesis")
	resumed := readWebSocket(t, url+"/v1/events?kinds=block&from="+client.EventID(refused.Cursor()))
	if response, _ := call(t, http.MethodHead, url+"/v1/events"); response.Header.Get(client.BehindCodeHeader) == "" {
		t.Errorf("the stream does not say that it waits: %v", response.Header)
	}
	if err := n.SubmitBlock(t.Context(), pinned); err != nil {
		t.Fatal(err)
	}
	if m := fromTip(); m.Event != client.EventStart || m.ID != client.EventID(pinned.Cursor()) {
		t.Errorf("want a start at the pinned block, got %+v", m)
	}
	fromGenesis()
	if m := fromGenesis(); m.Event != client.EventBlock || m.ID != client.EventID(pinned.Cursor()) {
		t.Errorf("want the pinned block first, got %+v", m)
	}
	resumed()
	if m := resumed(); m.Event != client.EventRevert {
		t.Errorf("want the refused branch reverted, got %+v", m)
	}
}

func TestForksEndAThousandHeightsAboveTheTip(t *testing.T) {
	n, pinned := withoutItsPin(t, client.MaxForksAboveTip+5)
	if err := n.SubmitBlock(t.Context(), pinned); err != nil {
		t.Fatal(err)
	}
	_, c := serve(t, n)
	blocks, err := c.Forks(t.Context(), 1)
	if err != nil || blocks[len(blocks)-1].Height != 1+client.MaxForksAboveTip {
		t.Errorf("got %d blocks, %v", len(blocks), err)
	}
}
