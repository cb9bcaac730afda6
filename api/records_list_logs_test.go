package api

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestListLeavesOutLogBatches(t *testing.T) {
	cfg := toyConfig()
	cfg.Params.MaxDataBytes = 2048
	n := openNode(t, cfg)
	base, _ := serve(t, n)
	batch := record.Batch{Lines: 1, Root: chain.Hash{1}}.String()
	for nonce, data := range []string{batch, "a", batch, batch, "b", batch} {
		n.add(t, n.sign(strangerKey, chain.Transaction{Nonce: uint64(nonce), Data: data}))
	}
	n.mine(t, testAddress)
	got, pages := "", 0
	for page, err := range client.New(base).RecordPages(t.Context(), client.RecordQuery{NoLogBatches: true, Limit: 1}) {
		if err != nil {
			t.Fatal(err)
		}
		pages++
		for _, r := range page.Records {
			got += r.Text
		}
	}
	if got != "ab" || pages != 3 {
		t.Errorf("want ab in 3 pages, got %q in %d", got, pages)
	}
	resp, body := call(t, http.MethodGet, base+"/v1/records?subject=a&no_log_batches=true")
	wantProblem(t, resp, body, http.StatusUnprocessableEntity, "leave out")
}

func TestListSelectsTheRecordsOfLogs(t *testing.T) {
	batch := record.Batch{Lines: 1, Root: chain.Hash{1}}.String()
	name, _ := record.Record{Subject: "app-log", Text: batch}.Encode()
	end := `{"last":"` + chain.Hash{1}.String() + `","type":"lp2p.log-end"}`
	base, _ := serve(t, nodeWithData(t, "a", batch, name, record.Batch{Files: 1, Root: chain.Hash{1}}.String(), end))
	for logs, want := range map[string][]uint64{"batches": {1}, "links": {2, 4}, "lines": nil} {
		page, err := client.New(base).FindRecords(t.Context(), client.RecordQuery{Logs: logs})
		if (err != nil) != (want == nil) || err == nil && !slices.Equal(convert(page.Records, func(r client.RecordEntry) uint64 { return r.Index }), want) {
			t.Errorf("%s: want the records %v, got %+v, %v", logs, want, page, err)
		}
	}
	resp, body := call(t, http.MethodGet, base+"/v1/records?subject=a&logs=links")
	wantProblem(t, resp, body, http.StatusUnprocessableEntity, "leave out")
}

func TestMentionsAreFilteredBySender(t *testing.T) {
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
	var got []chain.Hash
	for m, err := range client.New(base).MentionsFrom(t.Context(), hash, own.From) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, m.ID)
	}
	if !slices.Equal(got, []chain.Hash{own.ID()}) {
		t.Errorf("got %v", got)
	}
	resp, body := call(t, http.MethodGet, path+"?from=north")
	wantProblem(t, resp, body, http.StatusUnprocessableEntity, "query.from")
}
