package sim

import (
	"crypto/ed25519"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
)

// Partition separates groups of nodes, given by their numbers. Nodes in no group form
// another one.
func (s *Sim) Partition(groups ...[]int) {
	machines := make([][]*simnet.Machine, len(groups))
	for i, group := range groups {
		for _, j := range group {
			machines[i] = append(machines[i], s.Nodes[j].Machine)
		}
	}
	s.Net.Partition(machines...)
}

// Heal ends a partition.
func (s *Sim) Heal() { s.Net.Partition() }

// Join adds a node with an empty disk and starts it.
func (s *Sim) Join() *Node {
	s.t.Helper()
	running := s.Running()
	n := s.addNode()
	n.entries = s.randomEntries(n, running)
	s.start(n)
	return n
}

// Leave stops a node gracefully.
func (s *Sim) Leave(n *Node) {
	s.t.Helper()
	if err := n.stop(); err != nil {
		s.t.Errorf("%s: %v", n, err)
	}
}

// Crash cuts the power of a node. Its peers are not notified. Its disk keeps all synced data
// and some of the rest.
func (s *Sim) Crash(n *Node) {
	s.t.Helper()
	synctest.Wait()
	n.Machine.PowerOff()
	disk := n.disk.CrashClone(vfs.CrashCloneCfg{})
	if err := n.stop(); err != nil { // writes to the old disk
		s.t.Logf("%s, without power: %v", n, err)
	}
	n.disk = disk
}

// Restart starts nodes again from their disks after Leave or Crash.
func (s *Sim) Restart(nodes ...*Node) {
	s.t.Helper()
	for _, n := range nodes {
		n.Machine.PowerOn()
	}
	s.start(nodes...)
}

// Running returns the running nodes.
func (s *Sim) Running() []*Node {
	var list []*Node
	for _, n := range s.Nodes {
		if n.Node != nil {
			list = append(list, n)
		}
	}
	return list
}

// Tips groups the running nodes by their tip.
func (s *Sim) Tips() map[chain.Hash][]*Node {
	tips := map[chain.Hash][]*Node{}
	for _, n := range s.Running() {
		hash := n.Ledger().Tip().Tip.Hash
		tips[hash] = append(tips[hash], n)
	}
	return tips
}

// Height returns the greatest height of a running node.
func (s *Sim) Height() uint64 {
	var height uint64
	for _, n := range s.Running() {
		height = max(height, n.Ledger().Tip().Tip.Height)
	}
	return height
}

// AwaitHeight waits until a node has a block of this height.
func (s *Sim) AwaitHeight(height uint64, within time.Duration) {
	s.t.Helper()
	for began := time.Now(); s.Height() < height; time.Sleep(time.Second) {
		if time.Since(began) > within {
			s.t.Fatalf("want height %d within %v, got %d", height, within, s.Height())
		}
	}
}

// maxTied is how many block intervals a tie may last.
const maxTied = 20

// RequireOneTip waits until all running nodes have the same tip, and returns how long
// that took. It fails if it takes longer than within. The time in which all tips have
// the same work does not count: in such a tie, each node keeps the tip that it saw first
// until the next block (protocol §7). A tie of more than maxTied intervals fails too.
func (s *Sim) RequireOneTip(within time.Duration) (took, tied time.Duration) {
	s.t.Helper()
	took, tied, one := s.awaitOneTip(within)
	if !one {
		for hash, nodes := range s.Tips() {
			tip := nodes[0].Ledger().Tip()
			s.logf("%d nodes on %s, height %d, work %s: %v", len(nodes), hash.Short(), tip.Tip.Height, tip.Work, nodes)
		}
		s.t.Fatalf("want one tip within %v, got %d after %v and a tie of %v", within, len(s.Tips()), took, tied)
	}
	return took, tied
}

func (s *Sim) awaitOneTip(within time.Duration) (took, tied time.Duration, one bool) {
	const step = 50 * time.Millisecond
	for len(s.Tips()) > 1 {
		if took >= within || tied >= maxTied*s.interval() {
			return took, tied, false
		}
		if haveSameWork(s.Running()) {
			tied += step
		} else {
			took += step
		}
		time.Sleep(step)
	}
	return took, tied, true
}

// haveSameWork reports whether the tips of nodes have the same work.
func haveSameWork(nodes []*Node) bool {
	for _, n := range nodes {
		if n.Ledger().Tip().Work != nodes[0].Ledger().Tip().Work {
			return false
		}
	}
	return true
}

// Mine lets a node mine and publish a block of about this size at once. Nobody else has its
// records. The chain must have a fixed difficulty.
func (s *Sim) Mine(n *Node, bytes int) *chain.Block {
	s.t.Helper()
	return s.mineWith(n, s.records(bytes, 4096))
}

func (s *Sim) mineWith(n *Node, txs []*chain.Transaction) *chain.Block {
	s.t.Helper()
	template, _, err := n.Ledger().Template(txs[0].From, "")
	if err != nil {
		s.t.Fatalf("%s: make a template: %v", n, err)
	}
	b := seal(template.Header, txs...)
	if err := n.Node.SubmitBlock(s.t.Context(), b); err != nil {
		s.t.Fatalf("%s: submit a block: %v", n, err)
	}
	return b
}

// MineRandomly lets random nodes mine blocks of one size at random times, as with proof of
// work. Each node has a record of a block in its pool, except for this share of them.
func (s *Sim) MineRandomly(count, bytes int, interval time.Duration, unknown float64) []*chain.Block {
	s.t.Helper()
	var blocks []*chain.Block
	for range count {
		time.Sleep(time.Duration(s.rng.ExpFloat64() * float64(interval)))
		nodes, txs := s.Running(), s.records(bytes, 64)
		if err := s.rules.VerifyTransactions(txs); err != nil { // the nodes share them
			s.t.Fatal(err)
		}
		for _, n := range nodes {
			for _, tx := range txs {
				if s.rng.Float64() < unknown {
					continue
				}
				if _, err := n.Ledger().Pool().Add(tx, chain.Source{}, chain.Account{}, time.Now()); err != nil {
					s.t.Fatalf("%s: %v", n, err)
				}
			}
		}
		blocks = append(blocks, s.mineWith(nodes[s.rng.IntN(len(nodes))], txs))
	}
	return blocks
}

// BreakTie mines blocks until all running nodes are on one tip, so that no tie remains.
func (s *Sim) BreakTie(interval time.Duration) {
	s.t.Helper()
	for range 10 {
		if time.Sleep(interval); len(s.Tips()) == 1 {
			return
		}
		s.Mine(s.Running()[0], 1)
	}
	s.RequireOneTip(interval)
}

// seal completes a header with transactions and a proof of work.
func seal(h chain.Header, txs ...*chain.Transaction) *chain.Block {
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	simnet.Grind(&h, 0)
	return chain.NewBlock(h, txs)
}

// records returns records that fill a block of about this size. each is the bytes of data in one.
func (s *Sim) records(bytes, each int) []*chain.Transaction {
	var txs []*chain.Transaction
	for size := 800; size < bytes || len(txs) == 0; {
		data := make([]byte, max(1, min(each, bytes-size-350)/2))
		for i := range data {
			data[i] = byte(s.rng.Uint32())
		}
		tx := s.sign(unsignedRecord(s.rng.Uint64(), hex.EncodeToString(data)))
		txs = append(txs, tx)
		size += len(tx.Raw())
	}
	return txs
}

// Record submits a record of a new sender to one of these nodes, and returns its id.
func (s *Sim) Record(numbers ...int) chain.Hash {
	s.t.Helper()
	n := s.Nodes[numbers[s.rng.IntN(len(numbers))]]
	tx := s.sign(unsignedRecord(s.rng.Uint64(), fmt.Sprint("from ", n)))
	if err := n.Node.SubmitTransaction(s.t.Context(), tx); err != nil {
		s.t.Fatalf("%s: submit a record: %v", n, err)
	}
	return tx.ID()
}

// unsignedRecord returns an unsigned record of the sender with this seed, and its key.
func unsignedRecord(seed uint64, data string) (chain.Transaction, ed25519.PrivateKey) {
	var bytes [ed25519.SeedSize]byte
	binary.BigEndian.PutUint64(bytes[:], seed)
	key := ed25519.NewKeyFromSeed(bytes[:])
	return chain.Transaction{From: chain.AddressOf(key.Public().(ed25519.PublicKey)), Data: data}, key
}

func (s *Sim) sign(t chain.Transaction, key ed25519.PrivateKey) *chain.Transaction {
	copy(t.Signature[:], ed25519.Sign(key, t.SignedBytes(s.rules.Genesis().Hash)))
	return chain.NewTransaction(t)
}
