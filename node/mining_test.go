package node_test

import (
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// simulated is a running node on a simulated LAN, for tests in virtual time.
type simulated struct {
	*nodetest.Node
	lan *simnet.Network
}

func addMachine(t *testing.T, lan *simnet.Network) *simnet.Machine {
	t.Helper()
	m, err := lan.AddMachine(0, simnet.Bandwidth{Up: 1e8, Down: 1e8})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// simulate starts a node in a synctest bubble. If it mines, it finds ten blocks a second.
func simulate(t *testing.T, cfg node.Config) simulated {
	t.Helper()
	lan := simnet.NewNetwork(simnet.OneLAN(), 1)
	m := addMachine(t, lan)
	cfg.Listen, cfg.Libp2p = []string{fmt.Sprintf("/ip4/%s/tcp/1", m.Addr())}, m.HostOptions()
	cfg.Sealer = simnet.NewPower(10*float64(cfg.Params.InitialDifficulty), 1)
	n := nodetest.Open(t, cfg)
	synctest.Wait() // libp2p subscribes to events in goroutines
	return simulated{nodetest.Run(t, n), lan}
}

// requireMining checks that the chain grows by five blocks in three seconds.
func (n simulated) requireMining(t *testing.T) {
	t.Helper()
	before := n.State().Height
	time.Sleep(3 * time.Second)
	if got := n.State().Height - before; got < 5 {
		t.Errorf("want at least 5 new blocks, got %d and the miner's state %+v", got, n.Miner().State())
	}
}

// connectClaimant connects a host to n that claims this work in its status and answers nothing
// else.
func connectClaimant(t *testing.T, n simulated, work string) {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	h, err := p2p.NewHost(p2p.HostConfig{Key: key, Agent: "claimant", Options: addMachine(t, n.lan).HostOptions()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	synctest.Wait()
	genesis := n.Rules().Genesis().Hash
	h.SetStreamHandler("/lp2p/sync/1", func(network.Stream) {})
	h.SetStreamHandler("/lp2p/status/1", func(s network.Stream) {
		_, _ = fmt.Fprintf(s, `{"agent":"claimant","genesis":"%s","height":9,"time":%d,"tip":"%s","work":"%s"}`+"\n",
			genesis, time.Now().UnixMilli(), genesis, work)
		_ = s.Close()
	})
	addr, err := multiaddr.NewMultiaddr(n.Addrs()[0])
	if err != nil {
		t.Fatal(err)
	}
	info, err := peer.AddrInfoFromP2pAddr(addr)
	if err != nil {
		t.Fatal(err)
	}
	if err := h.Connect(t.Context(), *info); err != nil {
		t.Fatal(err)
	}
	time.Sleep(100 * time.Millisecond) // for the exchange of statuses
}

// minerConfig returns the configuration of a node that mines a block every 20 ms.
func minerConfig() node.Config {
	cfg := nodetest.Config()
	cfg.Mine, cfg.MaxHashrate = true, 50_000
	return cfg
}

// TestUnprovenClaimDoesNotStopMining connects a peer that claims more work and sends no
// headers.
func TestUnprovenClaimDoesNotStopMining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := simulate(t, minerConfig())
		connectClaimant(t, n, "0")
		time.Sleep(40 * time.Second) // the node waits for proof in the first 30 s only
		connectClaimant(t, n, "99999999999999999999")
		n.requireMining(t)
		if !n.Network().Sync().Behind {
			t.Error("want a claim that lasts until the end of the test")
		}
	})
}

// TestNodeWaitsForConfiguredPeer checks that a node does not mine before a configured peer has
// connected, unless MineAlone is set. The clock of a single peer does not stop it.
func TestNodeWaitsForConfiguredPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := func(change func(*node.Config)) simulated {
			cfg := minerConfig()
			cfg.Bootstrap = []string{"/ip4/127.0.0.1/tcp/1"}
			change(&cfg)
			return simulate(t, cfg)
		}
		requireWaiting := func(n simulated) {
			t.Helper()
			time.Sleep(5 * time.Second)
			if state := n.Miner().State(); !strings.Contains(state.Reason, "waiting for a known peer") || n.State().Height != 0 {
				t.Errorf("want a miner that waits at height 0, got %+v at %d", state, n.State().Height)
			}
		}
		waiting := start(func(*node.Config) {})
		requireWaiting(waiting)
		connectClaimant(t, waiting, "0")
		alone := start(func(cfg *node.Config) { cfg.MineAlone = true })
		wrongClock := start(func(cfg *node.Config) {
			ahead := time.Duration(cfg.Params.MaxAheadMS()+5000) * time.Millisecond
			cfg.Now = func() time.Time { return time.Now().Add(ahead) }
		})
		requireWaiting(wrongClock)
		connectClaimant(t, wrongClock, "0")
		for _, n := range []simulated{waiting, alone, wrongClock} {
			n.requireMining(t)
		}
	})
}
