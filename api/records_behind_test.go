package api

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestPeerThatIsNoQuorumLeavesANodeBehind(t *testing.T) {
	cfg := toyConfig()
	cfg.Params.Validators, cfg.Params.MaxDataBytes = chain.Validators{testAddress: 1}, 2048
	first := nodetest.Start(t, cfg)
	n := &testNode{first.Node, first.Ledger()}
	_, c := serve(t, n)
	want := func(code string) {
		t.Helper()
		page, err := c.FindRecords(t.Context(), client.RecordQuery{Subject: "policy"})
		if err != nil || page.BehindCode != code || page.Behind == "" {
			t.Errorf("want behind with the code %s, got %+v, %v", code, page, err)
		}
	}
	want("no_peers")
	cfg.Bootstrap = first.Addrs()
	nodetest.AwaitPeers(t, 1, first, nodetest.Start(t, cfg))
	want("no_quorum")
	if _, err := c.Submit(t.Context(), n.sign(1, chain.Transaction{Data: "still accepted"})); err != nil {
		t.Error(err)
	}
}

func TestListsOfKeysSayThatTheNodeIsBehind(t *testing.T) {
	url, _ := serve(t, newConsortium(t))
	for _, path := range []string{"/v1/organisations", "/v1/organisations/north/writers"} {
		_, body := call(t, "GET", url+path)
		wantParts(t, body, `"behind_code":"no_peers"`)
	}
}
