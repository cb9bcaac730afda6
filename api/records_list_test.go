package api

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

func TestListIsFilteredBySenderTimeAndPrefix(t *testing.T) {
	const southKey = strangerKey
	cfg := toyConfig()
	_, north := keyOf(northKey)
	_, south := keyOf(southKey)
	cfg.Params.Validators, cfg.Params.MaxDataBytes = chain.Validators{testAddress: 1}, 2048
	cfg.Params.Organisations = map[string]chain.Address{"north": north, "south": south}
	n := openNode(t, cfg)
	_, c := serve(t, n)
	n.add(t, n.sign(northKey, chain.Transaction{To: chain.SystemAddress, Data: chain.AddWriterOrder(n.request("north", writerKey))}))
	n.mine(t, testAddress)
	nonces, times := map[byte]uint64{northKey: 1}, []time.Time{}
	for i, seed := range []byte{northKey, southKey, writerKey, southKey} {
		data, err := record.Record{Subject: []string{"Plan", "report"}[i/2], Text: "abcd"[i : i+1]}.Encode()
		if err != nil {
			t.Fatal(err)
		}
		n.add(t, n.sign(seed, chain.Transaction{Nonce: nonces[seed], Data: data}))
		nonces[seed]++
		n.mine(t, testAddress)
		times = append(times, time.UnixMilli(int64(n.ledger.Tip().Tip.Timestamp)))
	}
	for want, q := range map[string]client.RecordQuery{
		"abcd": {All: true},
		"ca":   {All: true, Organisation: "north", NewestFirst: true},
		"a":    {All: true, From: north},
		"ab":   {Prefix: "pl"},
		"bc":   {Since: times[1], Until: times[2]},
		"d":    {Prefix: "REP", Organisation: "south", Since: times[0]},
		"":     {}, // the records of the hash 0
	} {
		var got strings.Builder
		q.Limit = 1
		for page, err := range c.RecordPages(t.Context(), q) {
			if err != nil {
				t.Fatal(err)
			}
			for _, r := range page.Records {
				got.WriteString(r.Text)
			}
		}
		if got.String() != want {
			t.Errorf("%+v: want %q, got %q", q, want, &got)
		}
	}
	if err := n.ledger.Store().Verify(t.Context(), nil); err != nil {
		t.Error(err)
	}
}

func TestMistakenLookupDoesNotBecomeTheList(t *testing.T) {
	base, _ := serve(t, newNode(t))
	for query, words := range map[string]string{
		"sha256=": "exactly one", "subject=&from=": "exactly one", "sha=abc": "unknown query parameter", "subject=a&since=2026": "leave out",
		"since=yesterday": "query.since: want a date", "until=2026-02-30": "query.until: the calendar", "since=2026-04&until=2026-03": "is before since",
		"prefix=%ff": "UTF-8",
	} {
		resp, body := call(t, http.MethodGet, base+"/v1/records?"+query)
		wantProblem(t, resp, body, http.StatusUnprocessableEntity, words)
	}
}
