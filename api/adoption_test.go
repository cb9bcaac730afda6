package api

import (
	"errors"
	"net/http"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestSoleValidatorAdopts(t *testing.T) {
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir, cfg.Mine, cfg.MineAlone, cfg.MinFree = vfs.NewMem(), "/data", true, true, 0
	self, err := node.Address(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p := &cfg.Params
	p.Consensus, p.InitialDifficulty, p.Reward, p.BlockIntervalMS, p.Validators = "authority", 1, 0, 100, chain.Validators{self: 1}
	n := nodetest.Start(t, cfg)
	url, c := serve(t, &testNode{Node: n.Node})
	want := client.AdoptionNode{ID: self, Power: 1, State: "able"}
	if a, err := c.Adoption(t.Context(), 2); err != nil || a.Rules != 1 || a.Signed || len(a.Nodes) != 1 || a.Nodes[0] != want {
		t.Fatalf("got %+v, %v", a, err)
	}
	resp, body := call(t, "GET", url+"/v1/admin/adoption?version=3", "Authorization: Bearer "+adminToken)
	wantProblem(t, resp, body, http.StatusUnprocessableEntity, "not rules 3")
	if _, err := c.Adopt(t.Context(), client.AdoptionRequest{Version: 2}); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "rules 2 in the status", func() bool {
		s, err := c.Status(t.Context())
		return err == nil && s.Rules == 2
	})
	_, err = c.WithdrawAdoption(t.Context(), 2)
	if problem, ok := errors.AsType[*client.Problem](err); !ok || problem.Status != http.StatusConflict {
		t.Errorf("a late withdrawal: got %v", err)
	}
}
