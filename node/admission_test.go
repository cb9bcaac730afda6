package node_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestUnreachableNodeDoesNotInvite(t *testing.T) {
	n := nodetest.Start(t, nodetest.Config())
	if token, _, _, err := n.Admission().Invite(time.Hour, 1); !errors.Is(err, node.ErrUnreachable) || !strings.Contains(err.Error(), "start it without --listen") {
		t.Errorf("want an error that says what to do, got %q, %v", token, err)
	}
}

// TestOnlyMembersConnect removes one of three members. The others disconnect it.
func TestOnlyMembersConnect(t *testing.T) {
	cfg := nodetest.Config()
	cfg.MembersOnly = true
	owner := nodetest.Start(t, cfg)
	member := func() (*nodetest.Node, chain.Address) {
		cfg := nodetest.Config()
		cfg.Params, cfg.DataDir, cfg.Bootstrap = owner.Rules().Params, t.TempDir(), owner.Addrs()[:1]
		id, err := node.Address(cfg)
		if err == nil {
			err = owner.Admission().Members().Add(id)
		}
		if err == nil {
			err = node.Join(vfs.Default, cfg.DataDir, cfg.Params, owner.Admission().Members().Document())
		}
		if err != nil {
			t.Fatal(err)
		}
		return nodetest.Start(t, cfg), id
	}
	stays, _ := member()
	leaves, id := member()
	nodetest.AwaitPeers(t, 2, owner, stays, leaves)

	stranger, err := libp2p.New(libp2p.DisableMetrics(), libp2p.NoListenAddrs)
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()
	for _, n := range []*nodetest.Node{owner, stays} {
		info, err := peer.AddrInfoFromString(n.Addrs()[0])
		if err != nil {
			t.Fatal(err)
		}
		_ = stranger.Connect(t.Context(), *info) // it may end before the refusal arrives
		if st, err := stranger.NewStream(t.Context(), info.ID, "/lp2p/status/1"); err == nil {
			t.Errorf("a stranger opened %s", st.Protocol())
		}
	}

	if removed, err := owner.Admission().Members().Remove("12D3KooW"); removed || err != nil {
		t.Errorf("removed nobody: got %t, %v", removed, err)
	}
	if removed, err := owner.Admission().Members().Remove(id); !removed || err != nil {
		t.Fatalf("got %t, %v", removed, err)
	}
	nodetest.Await(t, "the end of the connections of the removed member", func() bool {
		return owner.State().Peers == 1 && stays.State().Peers == 1 && leaves.State().Peers == 0
	})
}
