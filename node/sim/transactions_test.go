package sim

import (
	"crypto/ed25519"
	"encoding/binary"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// recordsInALine returns a network of three nodes in a line. Only the last one mines.
func recordsInALine() Config {
	return Config{Nodes: 3, Seed: 31, Knows: InLine, HashPower: powers(0, 0, 30)}
}

// awaitEmptyPool waits until the pool of a node is empty.
func (s *Sim) awaitEmptyPool(n *Node, within time.Duration) {
	s.t.Helper()
	for began := time.Now(); n.Ledger().Pool().Len() > 0; time.Sleep(time.Second) {
		if time.Since(began) > within {
			s.t.Errorf("after %v: want an empty pool, got %d transactions at %s", within, n.Ledger().Pool().Len(), n)
			return
		}
	}
}

// TestEveryRecordOfBurstIsMined submits the records two hops away from the only miner.
func TestEveryRecordOfBurstIsMined(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		s := New(t, recordsInALine())
		time.Sleep(10 * time.Second)
		var ids []chain.Hash
		for range 3000 {
			ids = append(ids, s.Record(0))
			time.Sleep(2 * time.Millisecond)
		}
		s.awaitEmptyPool(s.Nodes[0], 10*time.Minute)
		s.RequireOnce(ids)
		s.CheckAll()
	})
}

// TestRecordsWithNonceGapsDoNotBlockOthers gives a node more records from one peer than it
// accepts. Each follows a gap in its sender's nonces, so the node does not forward it. The
// node's own records still reach its peers. When a gap closes, the record after it reaches all
// nodes.
func TestRecordsWithNonceGapsDoNotBlockOthers(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := recordsInALine()
		cfg.HashPower = EqualPower(0)
		s := New(t, cfg)
		time.Sleep(10 * time.Second)
		signed := func(sender, nonce int) *chain.Transaction {
			return s.rules.Sign(chain.Transaction{Nonce: uint64(nonce)}, binary.BigEndian.AppendUint64(make([]byte, ed25519.SeedSize-8), uint64(sender)))
		}
		unknown := chain.Source{Origin: chain.FromGossip, Peer: "unknown"}
		for i := range 1100 {
			ready, err := s.Nodes[1].Ledger().Transactions().AddTransaction(unknown, signed(i, 1))
			if ready || err != nil && !errors.Is(err, chain.ErrPolicy) {
				t.Fatal(ready, err)
			}
		}
		time.Sleep(2 * time.Minute)
		if err := s.Nodes[0].Node.SubmitTransaction(t.Context(), signed(0, 0)); err != nil {
			t.Fatal(err)
		}
		want := []chain.Hash{s.Record(1), signed(0, 0).ID(), signed(0, 1).ID()}
		time.Sleep(10 * time.Second)
		for _, n := range s.Nodes {
			for i, id := range want {
				if got, err := n.Ledger().Transactions().Status(id); err != nil || got.State != ledger.TxPending {
					t.Errorf("%s: want record %d in the pool, got %q, %v", n, i, got.State, err)
				}
			}
			if got := n.Ledger().Pool().Len(); got != len(want) && n.Index != 1 {
				t.Errorf("%s: want %d records in the pool, got %d", n, len(want), got)
			}
		}
	})
}

// TestPeerCannotCensorRecords runs a bad peer with faster links to all nodes. It forwards each
// record before the other nodes do, and the nodes refuse it from this peer.
func TestPeerCannotCensorRecords(t *testing.T) {
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		cfg := recordsInALine()
		cfg.Latencies = simnet.Latencies{{20 * time.Millisecond}}
		cfg.Bandwidth = func(i int) simnet.Bandwidth {
			if i == 1 { // the node between the sender and the miner
				return simnet.Bandwidth{Up: 1e6, Down: 1e6}
			}
			return DSL50(i)
		}
		cfg.Bad = []Behaviour{Censors(300, 3000)}
		s := New(t, cfg)
		time.Sleep(6 * time.Second)
		var ids []chain.Hash
		for i := range 10 {
			// If one record of a sender is lost, the later ones stay in the pool.
			next := s.rules.Sign(chain.Transaction{Nonce: uint64(i)}, make([]byte, ed25519.SeedSize))
			if err := s.Nodes[0].Node.SubmitTransaction(t.Context(), next); err != nil {
				t.Fatal(err)
			}
			ids = append(ids, next.ID(), s.Record(0))
			time.Sleep(300 * time.Millisecond)
		}
		s.awaitEmptyPool(s.Nodes[0], 10*time.Minute)
		s.RequireOnce(ids)
		s.requireNoFailures(string(reputation.ReasonStalled)) // sync may avoid the slow link
		s.CheckAll()
	})
}

// TestTransactionsSpreadQuickly submits records at random nodes of a network of 50 in five regions.
func TestTransactionsSpreadQuickly(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Simulation)
	synctest.Test(t, func(t *testing.T) {
		const count, pause = 300, 10 * time.Millisecond
		s := New(t, Config{Nodes: 50, Seed: 3, HashPower: EqualPower(0), Lean: true})
		time.Sleep(10 * time.Second)
		sent := sentBytes(s.Nodes)
		time.Sleep(count * pause)
		idle := sentBytes(s.Nodes) - sent
		var delays []time.Duration
		for range 20 {
			id, began := s.Record(s.rng.IntN(len(s.Nodes))), time.Now()
			for slices.ContainsFunc(s.Nodes, func(n *Node) bool { return !n.Ledger().Pool().Has(id) }) {
				time.Sleep(5 * time.Millisecond)
			}
			delays = append(delays, time.Since(began))
		}
		slices.Sort(delays)
		sent = sentBytes(s.Nodes)
		for range count {
			s.Record(s.rng.IntN(len(s.Nodes)))
			time.Sleep(pause)
		}
		each := float64(sentBytes(s.Nodes)-sent-idle) / count / float64(len(s.Nodes))
		t.Logf("the last node has a record after %v (median) and %v (slowest); each node sends %.0f bytes for a record", delays[len(delays)/2], delays[len(delays)-1], each)
		if delays[len(delays)/2] > 300*time.Millisecond || delays[len(delays)-1] > 2*time.Second || each > 1500 {
			t.Error("want a median of at most 300 ms, none above 2 s, and at most 1,500 bytes")
		}
	})
}
