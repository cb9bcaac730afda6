package api

import (
	"iter"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/group/invite"
	"github.com/lp2pnode/lp2pnode/internal/group/openchain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

func TestJoiningNodeIsOnePeerThatHasDialled(t *testing.T) {
	ctx, cfg := t.Context(), toyConfig()
	n := nodetest.Start(t, cfg)
	_, c := serve(t, &testNode{n.Node, n.Ledger()})
	next, stop := iter.Pull2(c.Events(ctx, n.Rules().Genesis().Cursor()))
	defer stop()
	(&testNode{n.Node, n.Ledger()}).grow(t, n.Ledger().Tip(), "", 1)
	if _, err, _ := next(); err != nil { // The stream has begun.
		t.Fatal(err)
	}

	entries, err := bootstrap.ParseEntries(n.Addrs()[:1])
	if err != nil {
		t.Fatal(err)
	}
	found, err := openchain.Fetch(ctx, entries, "test/1", 10*time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	token, _, err := n.Admission().Invitations().Add(time.Hour, 1)
	if err != nil {
		t.Fatal(err)
	}
	token.Genesis, token.Inviter, token.Addrs = n.Rules().Genesis().Hash, found.Peer.ID, found.Peer.Addrs
	if _, _, err := invite.Join(ctx, token, testAddress, "test/1"); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the temporary keys to vanish", func() bool { return len(n.Network().Peers()) == 0 })

	cfg.Bootstrap = n.Addrs()[:1]
	other := nodetest.Start(t, cfg)
	e, err, _ := next()
	if err != nil || e.Kind != client.EventPeer || e.Peer.ID != other.ID() || e.Peer.FoundBy != "inbound" {
		t.Fatalf("want the first event to be about the real peer, got %+v, %v", e.Peer, err)
	}
	_, ofOther := serve(t, &testNode{other.Node, other.Ledger()})
	nodetest.AwaitPeers(t, 1, other)
	if peers, err := ofOther.Peers(ctx); err != nil || len(peers) != 1 || peers[0].FoundBy != "bootstrap" {
		t.Errorf("want one peer from --bootstrap, got %+v, %v", peers, err)
	}
}

func TestStatusNamesTheLastRejectedBlock(t *testing.T) {
	ctx, cfg := t.Context(), toyConfig()
	n := nodetest.Start(t, cfg)
	_, c := serve(t, &testNode{n.Node, n.Ledger()})
	if s, err := c.Status(ctx); err != nil || s.BlocksTopic == nil || *s.BlocksTopic != (client.TopicCounts{}) {
		t.Fatalf("want no outcomes at the start, got %+v, %v", s, err)
	}
	cfg.Bootstrap, cfg.Agent = n.Addrs()[:1], "test/1 mallory"
	forger := nodetest.Start(t, cfg)
	nodetest.AwaitPeers(t, 1, n, forger)
	nodetest.Await(t, "the mesh", func() bool { return len(forger.Network().Mesh()) == 1 })
	tip := forger.Ledger().Tip()
	header := tip.NextHeader(testAddress, "", uint64(time.Now().UnixMilli()))
	header.TxCount, header.TxRoot = chain.TxSummary(nil)
	if err := forger.Network().PublishBlock(ctx, chain.NewBlock(header, nil)); err != nil {
		t.Fatal(err)
	}
	var topic *client.TopicCounts
	nodetest.Await(t, "the rejection", func() bool {
		s, err := c.Status(ctx)
		if err != nil {
			t.Fatal(err)
		}
		topic = s.BlocksTopic
		return topic.Reject > 0
	})
	if last := topic.LastRejection; topic.Accept != 0 || last.Rule != string(chain.RuleHash) || last.Peer != forger.ID() || last.Agent != cfg.Agent {
		t.Errorf("got %+v and %+v", topic, last)
	}
}

func TestAnnouncedPeerIsListedAsDisconnectedOnlyIfTheNodeMissesIt(t *testing.T) {
	cfg := toyConfig()
	hub := nodetest.Start(t, cfg)
	cfg.Bootstrap = hub.Addrs()[:1]
	n := nodetest.Start(t, cfg)
	nodetest.AwaitPeers(t, 1, hub, n)
	_, c := serve(t, &testNode{n.Node, n.Ledger()})
	stranger := nodetest.Start(t, cfg)
	nodetest.AwaitPeers(t, 2, n)
	strangerID, hubID := stranger.ID(), hub.ID()
	stranger.Stop()
	hub.Stop()
	nodetest.Await(t, "the node to miss only its bootstrap peer", func() bool {
		if _, err := n.ForgetPeers(t.Context(), ""); err != nil {
			t.Fatal(err)
		}
		missing := n.MissingPeers()
		return len(missing) == 1 && missing[0].ID.String() == hubID && len(n.Network().NodesAndReaders()) == 0
	})
	if peers, err := c.Peers(t.Context()); err != nil || len(peers) != 2 {
		t.Fatalf("want both peers, got %+v, %v", peers, err)
	}
	n.Network().SetDiscovery(announcedLater{})
	if peers, err := c.Peers(t.Context()); err != nil || len(peers) != 1 || peers[0].ID != hubID {
		t.Errorf("want %s left out, got %+v, %v", strangerID, peers, err)
	}
}

// announcedLater is a p2p.Discovery for which mDNS announces every peer after it has disconnected.
type announcedLater struct{}

func (announcedLater) IsOnlyAnnounced(peer.ID) bool    { return false }
func (announcedLater) DialSource(peer.ID) string       { return "" }
func (announcedLater) WasAnnounced(peer.ID) bool       { return false }
func (announcedLater) LastAnnounced(peer.ID) time.Time { return time.Now().Add(time.Hour) }
