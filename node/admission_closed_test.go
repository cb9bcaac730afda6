package node_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// newMember returns the settings of a node that the owner has added, and that has only its key.
func newMember(t *testing.T, owner *nodetest.Node) node.Config {
	t.Helper()
	cfg := nodetest.Config()
	cfg.FS, cfg.DataDir, cfg.Params, cfg.Bootstrap = vfs.NewMem(), "/data", owner.Rules().Params, owner.Addrs()[:1]
	id, err := node.Address(cfg)
	if err == nil {
		err = owner.Admission().Members().Add(id)
	}
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestClosedChainAdmitsNoStrangerAfterALostDisk(t *testing.T) {
	cfg := nodetest.Config()
	cfg.Params.Allocations[defaults.ClosedMark] = 0
	if _, err := node.Open(cfg); err == nil || !strings.Contains(err.Error(), "this node has no member list") {
		t.Fatalf("want no second group, got %v", err)
	}
	cfg.MembersOnly = true
	opened := nodetest.Open(t, newMember(t, nodetest.Start(t, cfg)))
	list := opened.Admission().Members()
	if list.Admits("a stranger") {
		t.Error("a node without its list admits a stranger")
	}
	nodetest.Run(t, opened)
	nodetest.Await(t, "the list", func() bool { return list.Document() != nil })
}

func TestOwnerNamesMembersThatAreOpen(t *testing.T) {
	cfg := nodetest.Config()
	cfg.MembersOnly = true
	owner := nodetest.Start(t, cfg)
	warning := func() string {
		all := owner.Warnings()
		if i := slices.IndexFunc(all, func(c node.Check) bool { return c.Code == "member_open" }); i >= 0 {
			return all[i].Detail
		}
		return ""
	}
	careful, careless := newMember(t, owner), newMember(t, owner)
	careful.MembersOnly = true
	closed := nodetest.Start(t, careful)
	nodetest.Await(t, "the list", func() bool { return !closed.Admission().Members().Waiting() })
	open := nodetest.Start(t, careless)
	nodetest.Await(t, "the warning", func() bool { return strings.HasSuffix(warning(), ": "+open.ID()) })
	open.Stop()
	careless.MembersOnly = true
	nodetest.Start(t, careless)
	nodetest.Await(t, "the end of the warning", func() bool { return warning() == "" })
}

func TestRebuiltMemberGetsTheChainOnlyWithTheList(t *testing.T) {
	cfg := nodetest.Config()
	cfg.MembersOnly, cfg.Mine, cfg.MineAlone = true, true, true
	owner := nodetest.Start(t, cfg)
	nodetest.AwaitHeight(t, 1, owner)
	member := newMember(t, owner)
	rebuilt := nodetest.Start(t, member)
	nodetest.Await(t, "a refused request, and the advice", func() bool {
		peers := rebuilt.Network().Peers()
		wasRefused := len(peers) > 0 && slices.ContainsFunc(peers[0].Events, func(e reputation.PeerEvent) bool { return e.Reason == reputation.ReasonRefused })
		return wasRefused && slices.ContainsFunc(rebuilt.Checks(), func(c node.Check) bool { return c.Code == "group_open" })
	})
	if height := rebuilt.Ledger().Tip().Tip.Height; height != 0 {
		t.Errorf("a member without the list has got %d blocks", height)
	}
	rebuilt.Stop()
	member.MembersOnly = true
	nodetest.AwaitHeight(t, 1, nodetest.Start(t, member))
}
