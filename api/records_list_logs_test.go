package api

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestListLeavesOutLogBatchesAlsoWithAnEarlierRelease(t *testing.T) {
	cfg := toyConfig()
	cfg.Params.MaxDataBytes = 2048
	n := openNode(t, cfg)
	base, _ := serve(t, n)
	batch := record.Batch{Lines: 1, Root: chain.Hash{1}}.String()
	for nonce, data := range []string{batch, "a", batch, batch, "b", batch} {
		n.add(t, n.sign(strangerKey, chain.Transaction{Nonce: uint64(nonce), Data: data}))
	}
	n.mine(t, testAddress)
	target, _ := url.Parse(base)
	earlier := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("no_log_batches") {
			r.URL.RawQuery = "unknown=true"
		}
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
	}))
	defer earlier.Close()
	for address, wantPages := range map[string]int{base: 3, earlier.URL: 6} {
		got, pages := "", 0
		for page, err := range client.New(address).RecordPages(t.Context(), client.RecordQuery{NoLogBatches: true, Limit: 1}) {
			if err != nil {
				t.Fatal(err)
			}
			pages++
			for _, r := range page.Records {
				got += r.Text
			}
		}
		if got != "ab" || pages != wantPages {
			t.Errorf("want ab in %d pages, got %q in %d", wantPages, got, pages)
		}
	}
	resp, body := call(t, http.MethodGet, base+"/v1/records?subject=a&no_log_batches=true")
	wantProblem(t, resp, body, http.StatusUnprocessableEntity, "leave out")
}
