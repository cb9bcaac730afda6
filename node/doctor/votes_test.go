package doctor

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
)

func TestOwnVoteIsNamedAfterAWeek(t *testing.T) {
	self, b := chain.AddressOf(make([]byte, 32)), chain.Ballot{Validator: chain.SystemAddress}
	order := chain.NewTransaction(chain.Transaction{From: self, To: chain.SystemAddress, Data: chain.ProposeOrder(b.Validator, b.Power)})
	for days, want := range map[time.Duration]int{6: 0, 8: 1} {
		cast := client.HistoryEntry{Timestamp: uint64(time.Now().Add(-days * 24 * time.Hour).UnixMilli()), Transaction: client.Transaction{Transaction: order}}
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var answer any = client.History{Entries: []client.HistoryEntry{cast}}
			if r.URL.Path == "/v1/validators" {
				answer = client.Validators{Proposals: []client.Proposal{{Voter: self, Ballot: b}}}
			}
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(answer)
		}))
		defer api.Close()
		c := &checker{rules: &chain.Rules{}, api: client.New(api.URL), status: &client.Status{PeerID: string(self), Final: &chain.Cursor{}}}
		got := c.checkOldVotes(t.Context())
		if len(got) != want || want > 0 && !strings.Contains(got[0].Found, "to remove "+string(b.Validator)+" has been open for more than a week") {
			t.Errorf("after %d days: got %+v", days, got)
		}
	}
}
