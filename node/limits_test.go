package node_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func requireLimitNear(t *testing.T, n *node.Node, limit, detail string, ratio float64) {
	t.Helper()
	if !slices.ContainsFunc(n.Warnings(), func(c node.Check) bool { return c.Code == "limit_near" && strings.Contains(c.Detail, detail) }) {
		t.Errorf("want a warning with %q, got %+v", detail, n.Warnings())
	}
	if got := value(t, n, "lp2pnode_limit_used_ratio", "limit="+limit); math.Abs(got-ratio) > 0.001 {
		t.Errorf("%s: want the ratio %g, got %g", limit, ratio, got)
	}
}

func TestNodeWarnsBeforeTheNamesOfOrganisationsRunOut(t *testing.T) {
	cfg := nodetest.Config()
	cfg.MembersOnly = true
	p := &cfg.Params
	p.Consensus = "authority"
	p.InitialDifficulty = 1
	p.RetargetWindow = 0
	p.Reward = 0
	p.HalvingInterval = 0
	p.Validators = chain.Validators{keys.Generate().Address(): 1}
	p.Organisations = map[string]chain.Address{}
	for i := range 850 {
		p.Organisations[fmt.Sprint("school-", i)] = keys.Generate().Address()
	}
	n := nodetest.Start(t, cfg)
	requireLimitNear(t, n.Node, "organisations", "850 of its 1000 names", 0.85)
	if got := value(t, n.Node, "lp2pnode_limit_used_ratio", "limit=members"); got != 1.0/4096 {
		t.Errorf("the owner is the only member, but the ratio is %g", got)
	}
}

func TestMinerWarnsBeforeItsAccountIsFull(t *testing.T) {
	cfg := nodetest.Config()
	cfg.Mine = true
	cfg.MinerAddress = keys.Generate().Address()
	cfg.Params.Allocations = map[chain.Address]uint64{cfg.MinerAddress: canonical.MaxInteger / 10 * 9}
	requireLimitNear(t, nodetest.Start(t, cfg).Node, "miner_balance", "produces no blocks", 0.9)
}
