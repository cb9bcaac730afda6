package api

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p"
)

func TestConnectReturnsThePeerAfterItsHandshake(t *testing.T) {
	cfg := toyConfig()
	n, c := startServed(t, cfg)
	other := nodetest.Start(t, cfg)
	for range 2 {
		peers, err := c.ConnectPeer(t.Context(), other.Addrs()[0])
		if err != nil || len(peers) != 1 {
			t.Fatalf("want one peer, got %+v, %v", peers, err)
		}
		if p := peers[0]; p.ID != other.ID() || p.State != client.PeerConnected || p.FoundBy != "connect" {
			t.Errorf("want the connected peer, got %+v", p)
		}
	}
	other.Stop()
	nodetest.Await(t, "the node to miss a remembered peer", func() bool {
		missing := n.MissingPeers()
		return len(missing) == 1 && missing[0].Source == "remembered"
	})
}

func TestConnectSaysWhyThereIsNoPeer(t *testing.T) {
	ctx, cfg := t.Context(), toyConfig()
	n, c := startServed(t, cfg)
	banned := nodetest.Start(t, cfg)
	if _, err := c.Ban(ctx, banned.ID(), time.Hour, ""); err != nil {
		t.Fatal(err)
	}
	cfg.Params.ChainID = "other"
	foreign := nodetest.Start(t, cfg)
	for _, row := range []struct {
		address string
		status  int
		detail  string
	}{
		{n.Addrs()[0], http.StatusConflict, "this node itself"},
		{banned.Addrs()[0], http.StatusConflict, "it is banned"},
		{foreign.Addrs()[0], http.StatusConflict, foreign.Rules().Genesis().Hash.String()[:6]},
		{"/ip4/127.0.0.1/tcp/1/p2p/" + foreign.ID(), http.StatusConflict, "refused"},
		{"127.0.0.1:1", http.StatusConflict, "refused"},
		{"127.0.0.1:1,127.0.0.1:2", http.StatusUnprocessableEntity, "want one address, got 2"},
		{"", http.StatusUnprocessableEntity, "want one address, got 0"},
		{banned.ID(), http.StatusUnprocessableEntity, "a peer id without an address"},
	} {
		_, err := c.ConnectPeer(ctx, row.address)
		requireProblem(t, err, row.status, row.detail)
	}
	if missing, peers := n.MissingPeers(), n.Network().NodesAndReaders(); len(missing)+len(peers) > 0 {
		t.Errorf("want no peer, and none to try again, got %v and %+v", peers, missing)
	}
}

func TestPeerThatHasLeftAnotherChainIsWelcome(t *testing.T) {
	for _, dialsFirst := range []string{"the node", "the peer"} {
		t.Run(dialsFirst, func(t *testing.T) {
			n, c := startServed(t, toyConfig())
			cfg := toyConfig()
			cfg.DataDir = t.TempDir()
			cfg.FS = vfs.Default
			cfg.Params.ChainID = "other"
			foreign := nodetest.Start(t, cfg)
			_, err := c.ConnectPeer(t.Context(), foreign.Addrs()[0])
			requireProblem(t, err, http.StatusConflict, "another chain")
			foreign.Stop()
			id, err := peer.Decode(foreign.ID())
			if err != nil {
				t.Fatal(err)
			}
			nodetest.Await(t, "the end of the connection", func() bool {
				return !slices.ContainsFunc(n.Network().Peers(), func(p p2p.Peer) bool { return p.DisconnectedAt.IsZero() })
			})

			key := filepath.Join(cfg.DataDir, "node.key")
			cfg.DataDir = t.TempDir()
			cfg.Params = n.Rules().Params
			if err := os.Rename(key, filepath.Join(cfg.DataDir, "node.key")); err != nil {
				t.Fatal(err)
			}
			if dialsFirst == "the peer" {
				cfg.Bootstrap = n.Addrs()
			}
			corrected := nodetest.Start(t, cfg)
			if dialsFirst == "the peer" {
				nodetest.Await(t, "the node to forget the other chain", func() bool { return !n.Network().Banned(id) })
			}
			if peers, err := c.ConnectPeer(t.Context(), corrected.Addrs()[0]); err != nil || peers[0].ID != id.String() {
				t.Errorf("want the same peer, got %+v, %v", peers, err)
			}
		})
	}
}

func TestConnectKeepsToTheMemberList(t *testing.T) {
	ctx, cfg := t.Context(), toyConfig()
	stranger, ofStranger := startServed(t, cfg)
	cfg.MembersOnly = true
	owner, ofOwner := startServed(t, cfg)
	_, err := ofOwner.ConnectPeer(ctx, stranger.Addrs()[0])
	requireProblem(t, err, http.StatusConflict, "not on this node's member list")
	_, err = ofStranger.ConnectPeer(ctx, owner.Addrs()[0])
	requireProblem(t, err, http.StatusConflict, "before the handshake")
	if _, err := ofOwner.AddMember(ctx, stranger.ID()); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "a connection to the new member", func() bool { // The end of a refused connection may overlap the first try.
		_, err := ofOwner.ConnectPeer(ctx, stranger.Addrs()[0])
		return err == nil
	})
}

func TestConnectTakesTheNewerListOfAMemberThatThisNodeDoesNotKnow(t *testing.T) {
	ctx, cfg := t.Context(), toyConfig()
	cfg.MembersOnly = true
	owner := nodetest.Start(t, cfg)
	join := func(dir string) *nodetest.Node {
		cfg.Bootstrap, cfg.DataDir, cfg.FS = owner.Addrs()[:1], dir, nil
		n := nodetest.Open(t, cfg)
		if err := owner.Admission().Members().Add(chain.Address(n.ID())); err != nil {
			t.Fatal(err)
		}
		member := nodetest.Run(t, n)
		nodetest.Await(t, "the member list", func() bool { return !member.Admission().Members().Waiting() })
		return member
	}
	dir := t.TempDir()
	join(dir).Stop()
	newcomer := join(t.TempDir())
	owner.Stop()
	cfg.Bootstrap, cfg.DataDir = nil, dir
	_, c := startServed(t, cfg)
	if peers, err := c.ConnectPeer(ctx, newcomer.Addrs()[0]); err != nil || peers[0].ID != newcomer.ID() {
		t.Errorf("want the new member, got %+v, %v", peers, err)
	}
}

func TestConnectTellsProgramsWithoutAChainFromNodes(t *testing.T) {
	ctx := t.Context()
	n, c := startServed(t, toyConfig())
	connect := func(prepare func(host.Host)) ([]client.Peer, error) {
		h, err := libp2p.New(libp2p.ListenAddrStrings("/ip4/127.0.0.1/tcp/0"), libp2p.DisableMetrics())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = h.Close() })
		prepare(h)
		return c.ConnectPeer(ctx, h.Addrs()[0].String())
	}
	peers, err := connect(func(h host.Host) { p2p.AnswerStatus(h, n.Rules().Genesis().Hash, "reader") })
	if err != nil || !peers[0].Reader {
		t.Errorf("want a reader, got %+v, %v", peers, err)
	}
	if s, err := c.Status(ctx); err != nil || s.Peers != 1 || s.Readers != 1 {
		t.Errorf("want the reader counted among the peers, got %+v, %v", s, err)
	}
	_, err = connect(func(h host.Host) {
		if _, err := pubsub.NewGossipSub(ctx, h); err != nil {
			t.Fatal(err)
		}
	})
	requireProblem(t, err, http.StatusConflict, "a libp2p program without /lp2p/status/1")
}
