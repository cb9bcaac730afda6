package api

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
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

// withoutFilters returns the address of a proxy that refuses the filters for logs and senders, as earlier releases do.
func withoutFilters(t *testing.T, base string) string {
	target, _ := url.Parse(base)
	earlier := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if query := r.URL.Query(); query.Has("logs") || query.Has("from") && r.URL.Path != "/v1/records" {
			r.URL.RawQuery = "unknown=true"
		}
		httputil.NewSingleHostReverseProxy(target).ServeHTTP(w, r)
	}))
	t.Cleanup(earlier.Close)
	return earlier.URL
}

func TestListSelectsTheRecordsOfLogsAlsoWithAnEarlierRelease(t *testing.T) {
	batch := record.Batch{Lines: 1, Root: chain.Hash{1}}.String()
	name, _ := record.Record{Subject: "app-log", Text: batch}.Encode()
	end := `{"last":"` + chain.Hash{1}.String() + `","type":"lp2p.log-end"}`
	base, _ := serve(t, nodeWithData(t, "a", batch, name, record.Batch{Files: 1, Root: chain.Hash{1}}.String(), end))
	for _, address := range []string{base, withoutFilters(t, base)} {
		for logs, want := range map[string][]uint64{"batches": {1}, "links": {2, 4}, "lines": nil} {
			page, err := client.New(address).FindRecords(t.Context(), client.RecordQuery{Logs: logs})
			if (err != nil) != (want == nil) || err == nil && !slices.Equal(convert(page.Records, func(r client.RecordEntry) uint64 { return r.Index }), want) {
				t.Errorf("%s: want the records %v, got %+v, %v", logs, want, page, err)
			}
		}
	}
	resp, body := call(t, http.MethodGet, base+"/v1/records?subject=a&logs=links")
	wantProblem(t, resp, body, http.StatusUnprocessableEntity, "leave out")
}

func TestMentionsAreFilteredBySenderAlsoWithAnEarlierRelease(t *testing.T) {
	cfg := toyConfig()
	cfg.Params.MaxDataBytes = 2048
	n := openNode(t, cfg)
	hash := chain.Hash{1}
	own := n.sign(1, chain.Transaction{Data: "own " + hash.String()})
	for nonce := range uint64(3) { // these name the key too
		n.add(t, n.sign(strangerKey, chain.Transaction{Nonce: nonce, To: own.From, Data: `"from":"` + string(own.From) + `" ` + hash.String()}))
	}
	n.add(t, own)
	n.mine(t, testAddress)
	base, _ := serve(t, n)
	path := base + "/v1/records/" + hash.String()
	if _, body := call(t, http.MethodGet, path+"?limit=1&from="+string(own.From)); !strings.Contains(string(body), own.ID().String()) {
		t.Errorf("want the key's own mention, got %s", body)
	}
	for _, address := range []string{base, withoutFilters(t, base)} {
		var got []chain.Hash
		for m, err := range client.New(address).MentionsFrom(t.Context(), hash, own.From) {
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, m.ID)
		}
		if !slices.Equal(got, []chain.Hash{own.ID()}) {
			t.Errorf("got %v", got)
		}
	}
	resp, body := call(t, http.MethodGet, path+"?from=north")
	wantProblem(t, resp, body, http.StatusUnprocessableEntity, "query.from")
}
