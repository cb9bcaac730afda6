package node_test

import (
	"crypto/rand"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	rcmgr "github.com/libp2p/go-libp2p/p2p/host/resource-manager"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// dialAsGuest connects a program that subscribes to the blocks with the defaults of GossipSub.
func dialAsGuest(t *testing.T, n simulated) (blocks *pubsub.Subscription) {
	t.Helper()
	key, _, _ := crypto.GenerateEd25519Key(rand.Reader) // never fails
	h, err := p2p.NewHost(p2p.HostConfig{Key: key, Options: addMachine(t, n.lan).HostOptions()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	gossip, err := pubsub.NewGossipSub(t.Context(), h)
	if err != nil {
		t.Fatal(err)
	}
	topic, err := gossip.Join("blocks")
	if err == nil {
		blocks, err = topic.Subscribe()
	}
	info, badAddress := peer.AddrInfoFromString(n.Addrs()[0])
	if err != nil || badAddress != nil {
		t.Fatal(err, badAddress)
	}
	_ = h.Connect(t.Context(), *info) // A permissioned network refuses the connection.
	time.Sleep(5 * time.Second)
	return blocks
}

func TestNodeAdmitsGuestsOnlyIfEverybodyMayRead(t *testing.T) {
	addRule := func(c *node.Config) { c.CheckHeader = func(chain.Header) error { return nil } }
	for name, row := range map[string]struct {
		change    func(*node.Config)
		withholds bool
		guests    float64
	}{
		"the defaults":          {func(*node.Config) {}, false, 2},
		"one place":             {func(c *node.Config) { c.MaxGuests = 1 }, false, 1},
		"no place":              {func(c *node.Config) { c.MaxGuests = 0 }, false, 0},
		"no sharing":            {func(c *node.Config) { c.ShareGenesis = false }, false, 0},
		"members":               {func(c *node.Config) { c.MembersOnly = true }, false, 0},
		"own rules":             {addRule, false, 2},
		"own rules and a token": {addRule, true, 0},
		"own rules, no sharing": {func(c *node.Config) { addRule(c); decline(c) }, false, 0},
		"a token for reading":   {func(*node.Config) {}, true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Hour) }) // until the last timeouts of libp2p have ended
				cfg := minerConfig()
				cfg.Mine = false
				row.change(&cfg)
				n := simulate(t, cfg)
				if row.withholds {
					n.Admission().WithholdGenesis()
				}
				dialAsGuest(t, n)
				dialAsGuest(t, n)
				if got := value(t, n.Node.Node, "lp2pnode_guests"); got != row.guests || n.State().Peers != 0 {
					t.Errorf("want %g guests and no peer, got %g and %d", row.guests, got, n.State().Peers)
				}
			})
		})
	}
}

func TestGuestsOfANodeWithOwnRulesTakeNoConnectionsFromNodes(t *testing.T) {
	connections := func(change func(*node.Config)) (limit int) {
		cfg := withOwnRules(nodetest.Config())
		change(&cfg)
		succeed(t, nodetest.Open(t, cfg).Host().Network().ResourceManager().ViewSystem(func(scope network.ResourceScope) error {
			limit = scope.(rcmgr.ResourceScopeLimiter).Limit().GetConnLimit(network.DirInbound)
			return nil
		}))
		return limit
	}
	if without, with := connections(decline), connections(unchanged); with != without+node.DefaultConfig().MaxGuests {
		t.Errorf("the node accepts %d connections without guests, and %d with them", without, with)
	}
}

func TestGuestIsNoSignOfTheNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Hour) })
		cfg := minerConfig()
		cfg.Bootstrap = []string{"/ip4/127.0.0.1/tcp/1"}
		n := simulate(t, cfg)
		dialAsGuest(t, n)
		code, _ := n.CutOff()
		if value(t, n.Node.Node, "lp2pnode_guests") != 1 || code != "no_peers" || node.Healthy(n.Checks()) || n.State().Height != 0 {
			t.Errorf("want a node with a guest that is cut off, not ready and not mining, got %q, %+v and %+v", code, n.Checks(), n.State())
		}
	})
}

func TestNegativeNumberOfGuestsIsRefused(t *testing.T) {
	cfg := minerConfig()
	cfg.MaxGuests = -1
	if n, err := node.Open(cfg); err == nil {
		t.Error("the node opens", n.Close())
	}
}

func TestRefusedGuestIsBlamedOnTheTokenAndNotOnTheSettingThatFollowsFromIt(t *testing.T) {
	for want, needsToken := range map[string]bool{"a token for reading": true, "--share-genesis is false": false} {
		synctest.Test(t, func(t *testing.T) {
			t.Cleanup(func() { time.Sleep(time.Hour) })
			cfg := minerConfig()
			cfg.Mine = false
			cfg.ShareGenesis = false
			n := simulate(t, cfg)
			if needsToken {
				n.Admission().WithholdGenesis()
			}
			dialAsGuest(t, n)
			if peers := n.Network().Peers(); len(peers) != 1 || !strings.Contains(peers[0].Detail, want) {
				t.Errorf("want a refusal with %q, got %+v", want, peers)
			}
		})
	}
}
