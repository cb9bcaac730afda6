package node_test

import (
	"crypto/ed25519"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/members"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p"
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

// TestFirstMemberListNeedsMembersOnly lets a bootstrap peer send its list to a new node.
func TestFirstMemberListNeedsMembersOnly(t *testing.T) {
	seed := make([]byte, ed25519.SeedSize)
	key, err := crypto.UnmarshalEd25519PrivateKey(ed25519.NewKeyFromSeed(seed))
	if err != nil {
		t.Fatal(err)
	}
	owner, err := libp2p.New(libp2p.Identity(key), libp2p.DisableMetrics(), libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"))
	if err != nil {
		t.Fatal(err)
	}
	defer owner.Close()
	for _, membersOnly := range []bool{false, true} {
		cfg := nodetest.Config()
		cfg.MembersOnly, cfg.Bootstrap = membersOnly, []string{owner.Addrs()[0].String() + "/p2p/" + owner.ID().String()}
		n := nodetest.Start(t, cfg)
		if n.Admission().Members().Document() != nil {
			t.Fatal("a node with a bootstrap peer has made a group of its own")
		}
		genesis := n.Rules().Genesis().Hash
		p2p.AnswerStatus(owner, genesis, "test")
		list := members.New(members.Config{Genesis: genesis, Self: chain.Address(owner.ID().String()), Seed: seed, Save: func([]byte) error { return nil }})
		id, err := peer.Decode(n.ID())
		if err := errors.Join(err, list.Create(), list.Add(chain.Address(n.ID()))); err != nil {
			t.Fatal(err)
		}
		nodetest.Await(t, "an answer to the list", func() bool {
			st, err := owner.NewStream(t.Context(), id, members.Protocol)
			if err != nil {
				return false
			}
			defer st.Close()
			_, _ = st.Write(list.Document().Line())
			answer, _ := io.ReadAll(st)
			return len(answer) > 0
		})
		if adopted := n.Admission().Members().Document() != nil; adopted != membersOnly {
			t.Errorf("MembersOnly is %t, and the node adopted the list: %t", membersOnly, adopted)
		}
	}
}

func TestNodeWithBlocksAndBootstrapPeersMakesNoGroup(t *testing.T) {
	cfg := nodetest.Config()
	cfg.DataDir, cfg.Mine, cfg.MineAlone = t.TempDir(), true, true
	n := nodetest.Start(t, cfg)
	nodetest.AwaitHeight(t, 1, n)
	n.Stop()
	cfg.MembersOnly, cfg.Bootstrap = true, []string{"/ip4/127.0.0.1/tcp/1"}
	if list := nodetest.Open(t, cfg).Admission().Members(); !list.Waiting() || list.Admits("a stranger") {
		t.Errorf("want a node that waits and admits no stranger, got %+v", list.Document())
	}
}
