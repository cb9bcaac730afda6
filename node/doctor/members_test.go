package doctor

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/departure"
)

func TestMemberWithoutPeersNeitherVouchesForItselfNorBlamesTheNetwork(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var answer any = map[string]any{"records": []any{}, "behind": "it is cut off", "behind_code": "no_quorum"}
		if r.URL.Path == "/v1/discovery" {
			answer = client.Discovery{Missing: []client.MissingPeer{{Error: "it closes each connection"}}}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(answer)
	}))
	defer api.Close()
	group := &departure.Group{
		Organisations: &client.Organisations{Organisations: []client.Organisation{{Name: "north", Administrator: "key"}}},
		Validators:    &client.Validators{Validators: []client.Validator{{Address: "owner", Power: 1}}},
		Members:       &client.Members{Owner: "owner", Members: []chain.Address{"owner", "self"}, Nodes: []client.MemberNode{{ID: "owner"}, {ID: "self"}}},
	}
	for _, row := range []struct {
		peers, readers int
		isConnected    bool
	}{{0, 0, false}, {1, 0, true}, {1, 1, false}, {2, 1, true}} {
		peers, isConnected := row.peers, row.isConnected
		status := &client.Status{PeerID: "self", Peers: peers, Readers: row.readers}
		c := &checker{rules: &chain.Rules{}, api: client.New(api.URL), group: group, status: status}
		if got := c.checkRemnants(t.Context()); (len(got) == 1) != isConnected {
			t.Errorf("with %d peers, the check of the members gives %+v", peers, got)
		}
		got := c.checkQuorum(t.Context(), 4)
		if len(got) != 1 || strings.Contains(got[0].Fix, "check this node's network") != isConnected {
			t.Errorf("with %d peers, the check of the quorum gives %+v", peers, got)
		}
	}
}
