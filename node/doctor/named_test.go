package doctor

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestNamedNodeIsExaminedWhateverItsChain(t *testing.T) {
	params := nodetest.Config().Params
	params.ChainID = "other"
	rules, err := chain.NewRules(params)
	if err != nil {
		t.Fatal(err)
	}
	status := client.Status{Genesis: rules.Genesis().Hash, Synced: true, Problems: []client.Check{{Name: "sync", Detail: "at height 7 of 9", Fix: "wait"}}}
	for _, row := range []struct {
		failsAt    string // the beginning of a path
		problem    client.Problem
		found, fix string
	}{
		{"/nothing", client.Problem{}, "sync: at height 7 of 9", "wait"},
		{"/", client.Problem{Status: http.StatusUnauthorized, Code: string(client.CodeTokenNeeded)}, "", "LP2P_TOKEN"},
		{"/", client.Problem{Status: http.StatusNotFound}, "cannot examine the node at", "check the address"},
		{"/v1/status", client.Problem{Status: http.StatusNotFound}, "cannot examine the node at", "check the address"},
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			switch {
			case strings.HasPrefix(r.URL.Path, row.failsAt):
				w.Header().Set("Content-Type", "application/problem+json")
				w.WriteHeader(row.problem.Status)
				_ = json.NewEncoder(w).Encode(row.problem)
			case r.URL.Path == "/v1/genesis":
				_ = json.NewEncoder(w).Encode(params)
			default:
				_ = json.NewEncoder(w).Encode(status)
			}
		}))
		defer server.Close()
		results := examine(t, diskWith{vfs.NewMem(), 0}, func(c *Config) { // A full disk is no problem of the named node.
			c.Named = client.New(server.URL)
			c.NeedsOwnNode = true
		})
		requireOnly(t, results, "node", row.found, row.fix)
	}
}
