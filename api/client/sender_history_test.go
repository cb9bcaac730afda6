package client_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// A node may fail to give a block, for example after a reorg. The pages of the history then decide.
func TestCrowdedBlocksAreReadInPlaceOfPages(t *testing.T) {
	tier.Need(t, tier.Slow)
	t.Parallel()
	const count = 700
	for _, givesBlocks := range []bool{true, false} {
		cfg := nodetest.Config()
		cfg.Mine = true // so it needs no peers; it does not run
		p := &cfg.Params
		p.Timestamp, p.InitialDifficulty, p.MaxBlockBytes, p.MaxDataBytes = 1_700_000_000_000, 2, 100_000, 2000
		p.Allocations = map[chain.Address]uint64{owner: count}
		n := &testNode{Node: nodetest.Open(t, cfg), t: t}
		var blocks atomic.Int32
		handler := api.New(n.Node, api.Config{})
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/v1/blocks/") && !givesBlocks {
				http.NotFound(w, r)
				return
			} else if strings.HasPrefix(r.URL.Path, "/v1/blocks/") {
				blocks.Add(1)
			}
			handler.ServeHTTP(w, r)
		}))
		t.Cleanup(server.Close)
		n.api = client.New(server.URL)
		var texts []string
		for i := range count {
			texts = append(texts, fmt.Sprint(i))
		}
		sent := send(t, n.sender(client.SenderConfig{Fee: new(uint64(1))}), n.mining(func(chain.Hash) {}), texts...)
		for i, s := range sent {
			at, err := n.Ledger().Store().Transaction(s.Transaction.ID())
			if err != nil || s.State != client.SendRecorded || s.Transaction.Data != texts[i] || s.Location != client.Location(at) {
				t.Fatalf("record %d is at %+v, %v, but the Sender says %+v", i, at, err, s)
			}
		}
		if givesBlocks && blocks.Load() == 0 {
			t.Error("the Sender has read no block")
		}
	}
}
