package client

import (
	"encoding/json"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

func TestDiagnoseDecidesByFacts(t *testing.T) {
	halfAnHourAgo := uint64(time.Now().Add(-30 * time.Minute).UnixMilli())
	for name, row := range map[string]struct {
		status   Status
		interval time.Duration
		waited   time.Duration // by the first transaction of the pool
		behind   string
		want     []Code
	}{
		"mining":                   {status: Status{Synced: true, Mining: true}},
		"alone, without mining":    {status: Status{Synced: true}, want: []Code{CodeNoBlocks}},
		"just started, or resting": {status: Status{Synced: true, MiningPaused: "any words", Pool: 1}},
		"paused for long":          {status: Status{Synced: true, MiningPaused: "any words", Pool: 1}, waited: time.Hour, want: []Code{CodeNoBlocks}},
		"a slow chain":             {status: Status{Synced: true, Peers: 1, TipTimestamp: halfAnHourAgo}, interval: time.Hour},
		"a stalled chain":          {status: Status{Synced: true, Peers: 1, TipTimestamp: halfAnHourAgo}, interval: time.Second, want: []Code{CodeNoBlocks}},
		"catching up":              {status: Status{Mining: true, SyncTarget: 9}, want: []Code{CodeBehind}},
		"cut off":                  {status: Status{Synced: true, Mining: true, Final: &chain.Cursor{}}, behind: "any words", want: []Code{CodeBehind}},
		"fetching certificates": {status: Status{
			Mining: true, SyncWaiting: "any words", FetchingCertificates: true, Problems: []Check{{Name: "sync", Code: "fetching_certificates"}},
		}},
		"failing checks": {
			status: Status{Synced: true, Mining: true, Problems: []Check{{Name: "finality"}, {Name: "disk"}}},
			want:   []Code{CodeNoFinality, CodeCheckFailed},
		},
	} {
		c := clientOf(func(r *http.Request) (*http.Response, error) {
			tx := chain.NewTransaction(chain.Transaction{From: testAddress})
			raw, err := json.Marshal(map[string]any{
				"/v1/status":  row.status,
				"/v1/genesis": map[string]any{"block_interval_ms": row.interval.Milliseconds(), "retarget_window": 20},
				"/v1/records": RecordPage{Behind: row.behind},
				"/v1/pool":    map[string]any{"transactions": []any{map[string]any{"id": tx.ID(), "transaction": json.RawMessage(tx.Raw()), "seen": time.Now().Add(-row.waited)}}},
			}[r.URL.Path])
			if err != nil {
				t.Fatal(err)
			}
			return answer(200, jsonType, string(raw))
		})
		var got []Code
		_, found := c.Diagnose(t.Context(), chain.Hash{}, 0)
		for _, d := range found {
			got = append(got, d.Code)
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: want %v, got %v", name, row.want, found)
		}
	}
	if s, found := clientOf(connectionFails).Diagnose(t.Context(), chain.Hash{}, 0); s != nil || len(found) != 1 || found[0].Code != CodeUnreachable {
		t.Errorf("without a node: got %v, %v", s, found)
	}
}
