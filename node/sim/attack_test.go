package sim

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/p2p"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// attackConfig returns a network of nodes that all mine, and these bad peers.
func attackConfig(nodes int, bad ...Behaviour) Config {
	params := ToyChain(30)
	params.Allocations[fullAccount()] = fullBalance
	params.Timestamp -= uint64(30 * 24 * time.Hour / time.Millisecond) // headers of low work need old timestamps
	return Config{Nodes: nodes, Seed: 21, Chain: params, HashPower: EqualPower(30 / float64(nodes)), Bad: bad}
}

// TestInvalidChainsHarmNobody runs the behaviours that attack gossip and sync without a flood.
func TestInvalidChainsHarmNobody(t *testing.T) {
	tier.Need(t, tier.Slow)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, attackConfig(3, BadBlocks(2), Incomplete(), BadHeaders(), BadBodies(), Withheld(), FalseWork(), Stalls(), Equivocators(.05)))
		s.requireHarmless(s.Attack(2, time.Minute, 2*interval), 1./3, 32)
	})
}

// TestOneBadPeerOfEachKindHarmsNobody runs all behaviours at once in a small network.
func TestOneBadPeerOfEachKindHarmsNobody(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := attackConfig(3,
			BadBlocks(2), Incomplete(), IdleTxStreams(), EndlessOffers(), BadHeaders(), BadBodies(), Withheld(), FalseWork(), EndlessHeaders(), Malformed(), Stalls(),
			Orphans(2), Futures(2), Transactions(20, 500), Censors(20, 200), Equivocators(.05), Selfish(.05),
			SilentStreams(), SlowReaders(16_000), WrongTime(time.Hour), Eclipse(),
		)
		cfg.BadApart = true
		s := New(t, cfg)
		s.requireHarmless(s.Attack(2, time.Minute, 2*interval), 1./3, 16)
	})
}

// requireHarmless checks that an attack had little effect. The chain gained at least a share
// of the expected blocks, a node needs at most this many megabytes more, and no node recorded
// a failure of another node or lost it.
func (s *Sim) requireHarmless(a Attack, share float64, megabytes int64) {
	s.t.Helper()
	s.t.Log("\n" + AttackTable(a))
	if expected := float64(a.Duration / interval); float64(a.Blocks) < expected*share {
		s.t.Errorf("want about %.0f blocks, got %d", expected, a.Blocks)
	}
	if a.Refused == 0 && a.Found == 0 && a.Forked == 0 {
		s.t.Error("want signs of the attack, got none")
	}
	if a.Memory > megabytes<<20 {
		s.t.Errorf("want at most %d MB more per node, got %.1f", megabytes, float64(a.Memory)/1e6)
	}
	for _, text := range a.Blamed {
		s.t.Errorf("want no recorded failure of a node, got %s", text)
	}
	for _, text := range a.Lost {
		s.t.Errorf("want all nodes connected, got %s disconnected", text)
	}
	s.CheckAll()
}

// attackRow is an attack by peers with one behaviour.
type attackRow struct {
	behaviour Behaviour
	bad       int   // number of bad peers
	megabytes int64 // limit of a node's extra memory
	flood     bool  // exceeds the rate limit of a peer
}

// TestBadPeersHarmNobody prints a table of the attacks on five nodes.
func TestBadPeersHarmNobody(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Simulation)
	runAttacks(t, 5, 4, 30*time.Second, 1./6, []attackRow{
		{BadBlocks(10), 3, 4, false},
		{Incomplete(), 4, 4, false},
		{EndlessOffers(), 3, 4, false},
		{BadHeaders(), 3, 4, false},
		{BadBodies(), 5, 4, false},
		{FalseWork(), 3, 4, false},
		{Malformed(), 3, 8, false},
		{Equivocators(.3), 3, 4, false},
		{Withheld(), 3, 4, false},
		{EndlessHeaders(), 3, 4, false},
		{Stalls(), len(stages()), 8, false},
		{Orphans(20), 3, 8, true},
		{Futures(20), 3, 8, true},
		{Transactions(2000, 7500), 3, 56, true}, // half of it for the simulated disks
	})
}

// TestManyBadPeersHarmNobody prints a table of the attacks on 21 nodes. A third of
// the peers are bad, for a quarter of an hour.
func TestManyBadPeersHarmNobody(t *testing.T) {
	tier.Need(t, tier.Release)
	runAttacks(t, 21, 15, time.Minute, .5, []attackRow{
		{BadBlocks(10), 9, 4, false},
		{Incomplete(), 9, 4, false},
		{BadHeaders(), 9, 4, false},
		{BadBodies(), 9, 4, false},
		{Withheld(), 9, 4, false},
		{FalseWork(), 9, 4, false},
		{EndlessHeaders(), 9, 4, false},
		{Stalls(), len(stages()), 8, false},
		{Orphans(5), 9, 16, true},
		{Futures(5), 9, 8, true},
		{Transactions(1000, 9000), 9, 96, true},
		{Malformed(), 9, 8, false},
		{Equivocators(.1), 9, 8, false},
	})
}

func runAttacks(t *testing.T, nodes, pauses int, pause time.Duration, share float64, rows []attackRow) {
	var done []Attack
	for _, row := range rows {
		t.Run(row.behaviour.Name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := New(t, attackConfig(nodes, slices.Repeat([]Behaviour{row.behaviour}, row.bad)...))
				time.Sleep(20 * time.Second)
				a := s.Attack(pauses, pause, 2*interval)
				done = append(done, a)
				s.requireHarmless(a, share, row.megabytes)
				if row.flood && a.OverRate == 0 {
					t.Error("want messages beyond the rate of a peer, got none")
				}
			})
		})
	}
	t.Log("\n" + AttackTable(done...))
}

// TestEachViolationBreaksItsRule checks that each violation breaks its rule and no other one.
func TestEachViolationBreaksItsRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(t, attackConfig(1, Behaviour{}))
		s.AwaitHeight(2, 5*time.Minute)
		time.Sleep(time.Second)
		b := s.Bad[0]
		for _, br := range violations() {
			block, err := s.rules.DecodeBlock(br.make(b, string(br.rule)).Raw())
			if err == nil {
				_, err = b.ledger.AddBlocks(chain.Source{Origin: chain.FromGossip}, block)
			}
			var broken *chain.RuleError
			if !errors.As(err, &broken) || broken.Rule != br.rule {
				t.Errorf("want rule %s broken, got %v", br.rule, err)
			}
		}
	})
}

// TestEveryRuleHasAViolation excludes some rules. Gossip carries no message above the maximum
// size (see Malformed), a block with an unknown parent is an orphan (see Orphans), and only
// receipts have the proof of RuleProof. The other three hold on chains with validators, which
// the tests of chain/ledger have.
func TestEveryRuleHasAViolation(t *testing.T) {
	want := slices.DeleteFunc(constants(t, "../../chain/explain.go", "Rule"), func(rule string) bool {
		return slices.Contains([]chain.Rule{
			chain.RuleSize, chain.RulePrevHash, chain.RuleProof, chain.RuleProducer, chain.RuleSystemAccount, chain.RuleWriter, chain.RuleSeal,
		}, chain.Rule(rule))
	})
	var got []string
	for _, br := range violations() {
		got = append(got, string(br.rule))
	}
	slices.Sort(want)
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("want violations of %q, got %q", want, got)
	}
}

// constants returns the values of a file's constants of this type.
func constants(t *testing.T, file, kind string) []string {
	t.Helper()
	f, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	var values []string
	ast.Inspect(f, func(n ast.Node) bool {
		if spec, is := n.(*ast.ValueSpec); is {
			if name, is := spec.Type.(*ast.Ident); is && name.Name == kind {
				value, err := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
				if err != nil {
					t.Fatal(err)
				}
				values = append(values, value)
			}
		}
		return true
	})
	return values
}

// TestSelfishMinerGainsLittle runs a miner that has a quarter of the hash power and withholds
// its blocks. In the model of Eyal and Sirer it mines 20 to 31 per cent of the best chain.
func TestSelfishMinerGainsLittle(t *testing.T) {
	tier.Need(t, tier.Simulation)
	nodes, duration := 4, time.Hour
	if tier.Asked(tier.Release) {
		nodes, duration = 12, 8*time.Hour
	}
	synctest.Test(t, func(t *testing.T) {
		const share = .25
		cfg := attackConfig(nodes, Selfish(share/(1-share)))
		cfg.Chain.InitialDifficulty = uint64(float64(cfg.Chain.InitialDifficulty) / (1 - share))
		s := New(t, cfg)
		time.Sleep(duration)
		s.RequireOneTip(2 * interval)
		total := float64(s.Height())
		got := float64(s.Nodes[0].miners()[s.Bad[0].address]) / total
		s.logf("%.1f %% of %.0f blocks with %.0f %% of the hash power; %d forked", 100*got, total, 100*share, s.forked(1))
		if deviation := .43 / math.Sqrt(total); got > .31+3*deviation || got < .05 {
			t.Errorf("want a share of 5 to 31 %%, got %.1f %%", 100*got)
		}
		s.CheckAll()
	})
}

// miners counts the blocks of the best chain by miner.
func (n *Node) miners() map[chain.Address]int {
	blocks := map[chain.Address]int{}
	for _, h := range n.headers() {
		blocks[h.Miner]++
	}
	return blocks
}

// TestFiftyPeersCannotEclipseNode surrounds one node with bad peers. The node restarts without
// a bootstrap list while all other nodes are off, and these do not dial it afterwards. It
// finds them again through the anchors of its peer book.
func TestFiftyPeersCannotEclipseNode(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Simulation)
	const restarts = 5
	synctest.Test(t, func(t *testing.T) {
		s := New(t, attackConfig(5, slices.Repeat([]Behaviour{Eclipse()}, 50)...))
		victim := s.Nodes[0]
		a := s.Attack(1, 2*time.Minute, 2*interval)
		if peers := len(victim.Network().NodesAndReaders()); peers < 40 {
			t.Errorf("want about 50 bad peers at the node, got %d peers", peers)
		}
		s.Leave(victim)
		victim.entries = nil
		others := s.Nodes[1:]
		for _, n := range others {
			n.entries = slices.DeleteFunc(n.entries, func(addr string) bool { return addr == victim.Addr() })
			n.configure = neverDials(victim)
		}
		for range restarts {
			for _, n := range others {
				s.Leave(n)
			}
			s.Restart(victim)
			time.Sleep(30 * time.Second)
			s.Restart(others...)
			time.Sleep(time.Minute)
			s.RequireOneTip(2 * interval)
			connected := victim.Network().NodesAndReaders()
			honest := slices.DeleteFunc(slices.Clone(others), func(n *Node) bool { return !slices.Contains(connected, n.id) })
			if len(honest) < 2 {
				t.Errorf("want the node connected to the others, got %d of %d", len(honest), len(others))
			}
			for _, n := range honest {
				isInbound := func(p p2p.Peer) bool { return p.ID == n.id && p.Direction == "inbound" }
				if slices.ContainsFunc(victim.Network().Peers(), isInbound) {
					t.Errorf("%s has dialled the node", n)
				}
			}
			s.requireNoFailures()
			s.Leave(victim)
		}
		s.Restart(victim)
		time.Sleep(30 * time.Second)
		s.RequireOneTip(2 * interval)
		s.logf("\n%s", AttackTable(a))
		s.CheckAll()
	})
}

// neverDials returns a setting with which a node cannot dial another one, although its peer book and its peers know the address.
func neverDials(other *Node) func(*node.Config) {
	return func(cfg *node.Config) { cfg.Libp2p = append(cfg.Libp2p, neverDialling(other.Machine)) }
}

// requireNoFailures checks that no node has recorded a failure of another node, except for
// these reasons.
func (s *Sim) requireNoFailures(except ...string) {
	s.t.Helper()
	failures := map[string]bool{}
	collectFailures(s.Running(), failures)
	for text := range failures {
		if !slices.ContainsFunc(except, func(reason string) bool { return strings.HasSuffix(text, reason) }) {
			s.t.Errorf("want no recorded failure of a node, got %s", text)
		}
	}
}

// TestNewNodeSyncsWhileBadPeersHoldStreams lets a new node sync from a node at which many bad
// peers hold sync streams. This takes at most three times as long as without them. Until the
// new node has synced, it reports that and does not mine.
func TestNewNodeSyncsWhileBadPeersHoldStreams(t *testing.T) {
	tier.Need(t, tier.Simulation)
	tier.Need(t, tier.Long)
	quiet := timeToSync(t, 0, Behaviour{})
	for _, row := range []struct {
		behaviour Behaviour
		bad       int
	}{
		{SilentStreams(), 40},
		{SlowReaders(16_000), 20},
	} {
		t.Run(row.behaviour.Name, func(t *testing.T) {
			took := timeToSync(t, row.bad, row.behaviour)
			t.Logf("%d bad peers: synced in %s, without them in %s", row.bad, took, quiet)
			if took > 3*quiet {
				t.Errorf("want at most three times %s, got %s", quiet, took)
			}
		})
	}
}

// timeToSync returns how long a new node takes to sync 12 MB of blocks.
func timeToSync(t *testing.T, bad int, behaviour Behaviour) (took time.Duration) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		params := ToyChain(1)
		params.RetargetWindow = 0
		s := New(t, Config{
			Nodes: 1, Seed: 7, Chain: params, Latencies: simnet.OneLAN(), HashPower: powers(0, 1),
			Bad: slices.Repeat([]Behaviour{behaviour}, bad),
		})
		for range 120 {
			s.Mine(s.Nodes[0], 100_000) // before the first connection, so that no node gets the block by gossip
		}
		time.Sleep(20 * time.Second) // by then the node has measured which peers read slowly
		want := s.Nodes[0].Ledger().Tip().Tip
		began := time.Now()
		n := s.Join()
		for n.Ledger().Tip().Tip.Hash != want.Hash {
			time.Sleep(10 * time.Millisecond)
			state := n.Network().Sync()
			if len(n.Network().NodesAndReaders()) > 0 && n.Ledger().Tip().Tip.Height < want.Height && !state.MustCatchUp() {
				t.Fatalf("after %s, at height %d of %d, it reports that it is synced: %+v",
					time.Since(began), n.Ledger().Tip().Tip.Height, want.Height, state)
			}
			if time.Since(began) > 10*time.Minute {
				t.Fatalf("not synced in ten minutes: %+v", state)
			}
		}
		took = time.Since(began)
		if blocks, err := n.Ledger().Store().At(1); err != nil || len(blocks) != 1 {
			t.Errorf("want only the synced block at height 1, got %d blocks, %v", len(blocks), err)
		}
	})
	return took
}

// TestSlowLinkGetsLargeBlocks checks that a block that takes 18 s does not count as a stalled
// download.
func TestSlowLinkGetsLargeBlocks(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		params := ToyChain(1)
		params.RetargetWindow, params.MaxBlockBytes = 0, 1_000_000
		bandwidth := func(i int) simnet.Bandwidth { return []simnet.Bandwidth{DSL50(0), {Up: 400e3, Down: 400e3}}[i] }
		s := New(t, Config{Nodes: 1, Seed: 7, Chain: params, Latencies: simnet.OneLAN(), Bandwidth: bandwidth})
		for range 3 {
			s.Mine(s.Nodes[0], 900_000)
		}
		s.Join()
		s.RequireOneTip(2 * time.Minute)
	})
}
