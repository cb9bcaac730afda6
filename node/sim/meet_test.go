package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p/core/peer"
	madns "github.com/multiformats/go-multiaddr-dns"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// testZone answers all lookups of DNS in this package's tests.
var testZone = func() *zone {
	z := &zone{}
	madns.DefaultResolver = must(madns.NewResolver(madns.WithDefaultResolver(z)))
	return z
}()

type zone struct{ names sync.Map }

func (z *zone) LookupTXT(context.Context, string) ([]string, error) { return nil, nil }

func (z *zone) LookupIPAddr(_ context.Context, name string) ([]net.IPAddr, error) {
	if found, ok := z.names.Load(name); ok {
		return found.([]net.IPAddr), nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
}

// meeting is four nodes at addresses that libp2p takes for public.
type meeting struct {
	*Sim
	way   string
	name  string // of all nodes in DNS
	moves byte
}

var waysToMeet = []string{"pinned", "address", "name", "remembered", "validators"}

func newMeeting(t *testing.T, way string, seed uint64) *meeting {
	cfg := Config{Seed: seed, Chain: ToyChain(1)}
	if way == "validators" {
		cfg.Validators = 3 // They know only the fourth node.
	}
	m := &meeting{Sim: New(t, cfg), way: way, name: fmt.Sprintf("n%d.test", rand.Uint64())}
	for range 4 {
		m.move(m.addNode())
	}
	for _, n := range m.Nodes {
		n.waits = true
		n.configure = func(c *node.Config) { c.Mine = true } // It has no hash power, so it finds no block.
		switch way {
		case "name":
			n.entries = []string{m.name}
		case "address":
			n.entries = []string{m.Nodes[3].Machine.Addr().String()}
		default:
			n.entries = []string{m.Nodes[3].Addr()}
		}
	}
	return m
}

// move gives a node a new address, which DNS knows at once.
func (m *meeting) move(n *Node) {
	m.moves++
	n.Machine.SetAddr(netip.AddrFrom4([4]byte{44, m.moves, 0, 1}))
	var all []net.IPAddr
	for _, n := range m.Nodes {
		all = append(all, net.IPAddr{IP: n.Machine.Addr().AsSlice()})
	}
	testZone.names.Store(m.name, all)
}

// wants reports whether a has to be connected to b.
func (m *meeting) wants(a, b *Node) bool {
	return a != b && (b.Index == 3 || m.way != "pinned" && m.way != "address")
}

// requireMet waits for all wanted connections, and then requires that gossip of the fourth node and of
// another one reaches everybody.
func (m *meeting) requireMet(after string, other *Node) {
	m.t.Helper()
	for began := time.Now(); ; {
		time.Sleep(time.Second)
		lacking := slices.IndexFunc(m.Nodes, func(a *Node) bool {
			return slices.ContainsFunc(m.Nodes, func(b *Node) bool {
				return (m.wants(a, b) || m.wants(b, a)) && !slices.Contains(a.Network().NodesAndReaders(), b.id)
			})
		})
		if lacking < 0 {
			break
		}
		if time.Since(began) >= 30*time.Second {
			m.t.Fatalf("30 s after %s, node %d misses %+v", after, lacking, m.Nodes[lacking].Node.MissingPeers())
		}
	}
	time.Sleep(4 * time.Second)
	for _, author := range []*Node{m.Nodes[3], other} {
		block := m.Mine(author, 0)
		time.Sleep(500 * time.Millisecond)
		for _, n := range m.Nodes {
			if info, err := n.Node.Store().BlockInfo(block.Hash); n != author && (err != nil || info.Source.Origin != chain.FromGossip) {
				m.t.Fatalf("5 s after meeting after %s, %s gets no gossip of %s: %v, %+v", after, n, author, err, info.Source)
			}
		}
	}
	for _, n := range m.Nodes {
		if code, why := n.Node.CutOff(); code != "" {
			m.t.Errorf("after %s, %s is cut off: %s", after, n, why)
		}
	}
	time.Sleep(35 * time.Second)
}

// requireCutOff checks what a node without peers says.
func (m *meeting) requireCutOff(n *Node) {
	m.t.Helper()
	want := "no_peers"
	if m.way == "remembered" {
		want = "remembered_unreachable"
	}
	m.requireBehind("during an outage", want, n)
	missing := n.Node.MissingPeers()
	for _, other := range m.Nodes {
		listed := slices.ContainsFunc(missing, func(p bootstrap.MissingPeer) bool {
			return p.ID == other.id && p.Addr != nil && p.Error != "" && time.Until(p.Next).Abs() <= 15*time.Second
		})
		if m.wants(n, other) && !listed {
			m.t.Errorf("%s does not say why it misses %s: %+v", n, other, missing)
		}
	}
}

// TestNodesThatCanReachEachOtherMeet crosses the ways to find a peer with faults in a random order.
func TestNodesThatCanReachEachOtherMeet(t *testing.T) {
	tier.Need(t, tier.Simulation)
	for _, way := range waysToMeet {
		for seed := range tier.Size[uint64](1, 5, 20) {
			t.Run(fmt.Sprintf("%s/%d", way, seed), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) { newMeeting(t, way, seed).sweep() })
			})
		}
	}
}

func (m *meeting) sweep() {
	m.Partition([]int{0, 1}[:2-m.cfg.Seed%2])
	m.start(m.Nodes...)
	time.Sleep(time.Minute + time.Duration(m.rng.IntN(120))*time.Second)
	m.Heal()
	m.requireMet("a partition at the first start", m.Nodes[0])
	if m.way == "remembered" {
		for _, n := range m.Nodes {
			m.Leave(n)
			n.entries = nil
		}
		m.Restart(m.Nodes...)
		m.requireMet("a restart without entries", m.Nodes[0])
	}
	faults := []struct {
		name  string
		cause func(n *Node)
	}{
		{"a long outage", func(n *Node) {
			m.Partition([]int{n.Index})
			time.Sleep(12*time.Minute + time.Duration(m.rng.IntN(300))*time.Second)
			m.requireCutOff(n)
			m.Heal()
		}},
		{"a split", func(n *Node) {
			m.Partition([]int{n.Index, 3})
			time.Sleep(3*time.Minute + time.Duration(m.rng.IntN(60))*time.Second)
			m.Heal()
		}},
		{"a power cut", func(n *Node) {
			m.Crash(n)
			time.Sleep(time.Duration(m.rng.IntN(40)) * time.Second)
			m.Restart(n)
		}},
		{"a power cut of the node that all know", func(*Node) {
			m.Crash(m.Nodes[3])
			time.Sleep(time.Duration(m.rng.IntN(180)) * time.Second)
			m.Restart(m.Nodes[3])
		}},
		{"a new address", m.move},
		{"a restart at a new address", func(n *Node) {
			m.Crash(n)
			m.move(n)
			m.Restart(n)
		}},
	}
	for _, i := range m.rng.Perm(len(faults)) {
		n := m.Nodes[m.rng.IntN(3)]
		faults[i].cause(n)
		m.requireMet(faults[i].name, n)
		if faults[i].name == "a new address" { // A simulated host advertises it only after a restart.
			m.Leave(n)
			m.Restart(n)
			m.requireMet("a restart", n)
		}
	}
}

// TestValidatorsFindEachOtherAmongManyPeers gives each validator enough other peers to be content.
func TestValidatorsFindEachOtherAmongManyPeers(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		const validators = 7
		s := New(t, Config{Nodes: validators + 9, Validators: validators, Seed: 1, Lean: true, Knows: func(i int) (known []int) {
			for follower := validators; follower < validators+9 && follower != i; follower++ {
				known = append(known, follower)
			}
			return known
		}})
		time.Sleep(15 * time.Second)
		for _, a := range s.Nodes[:validators] {
			for _, b := range s.Nodes[:a.Index] {
				if !slices.Contains(a.Network().NodesAndReaders(), b.id) {
					t.Errorf("%s is not connected to %s", a, b)
				}
			}
		}
	})
}

func TestCopiesThatShareOnlyAPeerAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMeeting(t, "pinned", 1)
		original, copied, common := m.Nodes[0], m.Nodes[1], m.Nodes[3]
		copied.disk, copied.id = original.disk.CrashClone(vfs.CrashCloneCfg{}), original.id
		m.start(original, common)
		time.Sleep(10 * time.Second)
		m.start(copied)
		time.Sleep(10 * time.Second)
		yields := func(n *Node) bool {
			return slices.ContainsFunc(n.Node.Checks(), func(c node.Check) bool { return c.Code == "duplicate_key" })
		}
		if !yields(copied) || yields(original) || original.Node.DuplicateWarning() == "" {
			t.Errorf("the copy says %q, and the original %q", copied.Node.DuplicateWarning(), original.Node.DuplicateWarning())
		}
	})
}

func TestMinerIsCutOffUnlessItIsAloneOnPurpose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMeeting(t, "pinned", 1)
		miner, partner, visitor := m.Nodes[3], m.Nodes[0], m.Nodes[1]
		visitor.configure = func(c *node.Config) { c.Agent = "lp2pnode-ephemeral/1" }
		visit := func(n *Node) {
			m.start(n)
			time.Sleep(5 * time.Second)
			m.Leave(n)
		}
		want := func(when, code string) {
			t.Helper()
			time.Sleep(25 * time.Second)
			m.requireBehind(when, code, miner)
			if warnings := miner.Node.Warnings(); (len(warnings) > 0) != (code != "") || !miner.Node.Checks()[0].OK {
				t.Errorf("%s: got the warnings %v and %v", when, warnings, miner.Node.Checks()[0])
			}
		}
		restart := func(alone bool) {
			m.Leave(miner)
			miner.waits = !alone
			m.Restart(miner)
		}
		m.start(miner)
		want("at first", "")
		visit(visitor)
		want("after an ephemeral peer", "")
		visit(partner)
		want("after a lasting peer", "remembered_unreachable")
		if !miner.Node.Miner().State().Mining {
			t.Error("the node has stopped mining")
		}
		restart(true)
		want("with MineAlone", "")
		restart(false)
		want("after a restart", "remembered_unreachable")
		if got := must(miner.Node.ForgetPeers(t.Context(), partner.id)); !slices.Equal(got, []peer.ID{partner.id}) {
			t.Errorf("the node has forgotten %v", got)
		}
		m.requireBehind("after forgetting", "", miner)
		m.Crash(miner)
		m.Restart(miner)
		want("after a power cut", "")
	})
}

func TestValidatorsWithoutAQuorumAreCutOffTogether(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, scheduleConfig(time.Second))
		want := func(code string) {
			t.Helper()
			time.Sleep(30 * time.Second)
			if got, why := s.Nodes[0].Node.CutOff(); got != code {
				t.Errorf("want the code %q, got %q: %s", code, got, why)
			}
		}
		want("")
		s.Partition([]int{0, 1})
		want("no_quorum")
		s.Heal()
		want("")
	})
}

func TestSoleValidatorIsNotCutOffWithoutItsFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := quickConfig(1)
		cfg.Nodes = 0
		s := New(t, cfg)
		validator, follower := s.addNode(), s.addNode()
		validator.waits, follower.entries = true, []string{validator.Addr()}
		s.start(validator, follower)
		time.Sleep(2 * time.Second)
		if len(validator.Network().NodesAndReaders()) != 1 {
			t.Fatal("want the follower connected")
		}
		s.Leave(follower)
		time.Sleep(2 * time.Second)
		s.requireBehind("after its follower has left", "", validator)
	})
}
