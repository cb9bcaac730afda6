package system_test

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// BenchmarkTip measures the time from the submission of a block at one node until the last of
// the others has adopted it. The transactions are in all pools, and each node uses a real
// socket and syncs a real disk once. For comparison, it also measures raw GossipSub with the
// same bytes between as many bare hosts, and the time that one node needs to validate and
// store the block. That time counts once, as if each node had its own machine, and as often as
// the nodes share a processor here.
//
// The cases with slow syncs show how many syncs a block waits for in a row. To compare two
// releases, copy this file into the checkout of the other one.
func BenchmarkTip(b *testing.B) {
	for _, c := range []struct {
		name         string
		nodes, count int
		rounds       int
		syncDelay    time.Duration
	}{
		{"nodes=2/empty", 2, 0, 40, 0},
		{"nodes=2/transfers=1000", 2, 1000, 20, 0},
		{"nodes=10/empty", 10, 0, 20, 0},
		{"nodes=10/transfers=1000", 10, 1000, 30, 0},
		{"nodes=2/sync=20ms", 2, 0, 40, 20 * time.Millisecond},
		{"nodes=10/sync=20ms", 10, 0, 20, 20 * time.Millisecond},
	} {
		b.Run(c.name, func(b *testing.B) {
			w := newWorkload(b, 1000, c.count)
			nodes := cluster(b, w, c.nodes, slowDisk(c.syncDelay))
			raw := newGossipers(b, c.nodes)
			alone := w.open(b)
			var last, plain, judge []time.Duration
			syncs := syncsOf(b, nodes[1])
			var busy time.Duration
			for b.Loop() {
				for range c.rounds {
					txs := w.transactions(c.count)
					for _, n := range nodes {
						w.fillPool(b, n.Ledger(), txs)
					}
					w.fillPool(b, alone, txs)
					block := w.next(txs)
					before := processorTimeOf(b, os.Getpid())
					last = append(last, adopt(b, nodes, block))
					busy += processorTimeOf(b, os.Getpid()) - before
					plain = append(plain, raw.send(b, block.Raw()))
					judge = append(judge, w.importTime(b, alone, block))
				}
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(float64(syncsOf(b, nodes[1])-syncs)/float64(len(last)), "syncs")
			b.ReportMetric(median(last), "p50-ms")
			b.ReportMetric(busy.Seconds()*1000/float64(len(last)), "cpu-ms") // of all nodes, for a block
			b.ReportMetric(median(plain), "gossip-ms")
			b.ReportMetric(median(judge), "judge-ms")
			b.ReportMetric(median(last)/(median(plain)+median(judge)), "of-gossip")
			// All nodes share the processors of this machine.
			each := max(1, float64(c.nodes)/float64(runtime.GOMAXPROCS(0)))
			b.ReportMetric(median(last)/(median(plain)+each*median(judge)), "of-shared")
		})
	}
}

// syncsOf returns how often a node's store was synced.
func syncsOf(b *testing.B, n *node.Node) uint64 {
	b.Helper()
	families, err := n.Metrics().Gather()
	if err != nil {
		b.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == "lp2pnode_store_sync_seconds" {
			return f.GetMetric()[0].GetHistogram().GetSampleCount()
		}
	}
	b.Fatal("no syncs among the metrics")
	return 0
}

// median returns the median in milliseconds.
func median(all []time.Duration) float64 {
	slices.Sort(all)
	return all[len(all)/2].Seconds() * 1000
}

// slowDisk returns the real disk, on which each sync takes so much longer.
func slowDisk(delay time.Duration) vfs.FS {
	if delay == 0 {
		return vfs.Default
	}
	return errorfs.Wrap(vfs.Default, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData {
			time.Sleep(delay)
		}
		return nil
	}))
}

// cluster starts nodes that are all connected with each other.
func cluster(b *testing.B, w *workload, count int, disk vfs.FS) []*node.Node {
	b.Helper()
	var nodes []*node.Node
	for range count {
		cfg := node.DefaultConfig()
		cfg.DataDir, cfg.Params = b.TempDir(), w.rules.Params
		cfg.Listen = []string{"/ip4/127.0.0.1/tcp/0"}
		cfg.MDNS, cfg.Mine = false, false
		cfg.FS = disk
		cfg.CacheSize = 64 << 20 // as the program chooses on a laptop
		for _, other := range nodes {
			cfg.Bootstrap = append(cfg.Bootstrap, other.Addrs()...)
		}
		nodes = append(nodes, nodetest.Start(b, cfg).Node)
	}
	for _, n := range nodes {
		for len(n.Network().NodesAndReaders()) < count-1 || len(n.Network().Mesh()) == 0 {
			select {
			case <-n.Network().Changed():
			case <-time.After(10 * time.Millisecond): // there is no event for the mesh
			}
		}
	}
	return nodes
}

// fillPool adds transactions to a pool, unless it got them from a peer's pool already.
func (w *workload) fillPool(b *testing.B, l *ledger.Ledger, txs []*chain.Transaction) {
	b.Helper()
	for _, tx := range txs {
		own, err := w.rules.DecodeUnverified(bytes.Clone(tx.Raw())) // A built one would make each node decode its block again.
		if err != nil {
			b.Fatal(err)
		}
		if err := w.rules.VerifyTransactions([]*chain.Transaction{own}); err != nil {
			b.Fatal(err)
		}
		if _, err := l.Transactions().AddTransaction(chain.Source{Origin: chain.FromSync}, own); err != nil && !errors.Is(err, chain.ErrKnown) {
			b.Fatal(err)
		}
	}
}

// adopt submits a block at the first node, and returns the time until the last of the others
// has it.
func adopt(b *testing.B, nodes []*node.Node, block *chain.Block) time.Duration {
	b.Helper()
	var wait sync.WaitGroup
	begin := time.Now()
	for _, n := range nodes[1:] {
		wait.Go(func() {
			for {
				changed := n.Ledger().Changed()
				if n.Ledger().Tip().Tip.Hash == block.Hash {
					return
				}
				<-changed
			}
		})
	}
	if err := nodes[0].SubmitBlock(b.Context(), block); err != nil {
		b.Fatal(err)
	}
	wait.Wait()
	return time.Since(begin)
}

// importTime returns the time that a ledger needs to decode and adopt a block.
func (w *workload) importTime(b *testing.B, l *ledger.Ledger, block *chain.Block) time.Duration {
	b.Helper()
	begin := time.Now()
	own, err := l.Transactions().DecodeBlock(block.Raw())
	if err != nil {
		b.Fatal(err)
	}
	if _, err := l.AddBlocks(chain.Source{Origin: chain.FromMiner}, own); err != nil {
		b.Fatal(err)
	}
	return time.Since(begin)
}

// gossipers are bare hosts that use GossipSub like the node, and are all connected with each
// other.
type gossipers struct {
	topic *pubsub.Topic
	got   chan struct{}
	count int
}

func newGossipers(b *testing.B, count int) *gossipers {
	b.Helper()
	g := &gossipers{got: make(chan struct{}, count), count: count}
	var hosts []host.Host
	var topics []*pubsub.Topic
	for range count {
		key, _, err := crypto.GenerateEd25519Key(rand.Reader)
		if err != nil {
			b.Fatal(err)
		}
		h, err := p2p.NewHost(p2p.HostConfig{Key: key, Agent: "raw"})
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() { _ = h.Close() })
		loopback := p2p.Address{Addr: multiaddr.StringCast("/ip4/127.0.0.1/tcp/0"), Named: true}
		if err := p2p.Listen(h, []p2p.Address{loopback}, slog.New(slog.DiscardHandler)); err != nil {
			b.Fatal(err)
		}
		ps, err := pubsub.NewGossipSub(b.Context(), h,
			pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign), pubsub.WithNoAuthor(),
			pubsub.WithMessageIdFn(func(m *pb.Message) string {
				id := sha256.Sum256(m.GetData())
				return string(id[:])
			}),
			pubsub.WithMaxMessageSize(2<<20), pubsub.WithFloodPublish(true))
		if err != nil {
			b.Fatal(err)
		}
		topic, err := ps.Join("raw")
		if err != nil {
			b.Fatal(err)
		}
		sub, err := topic.Subscribe()
		if err != nil {
			b.Fatal(err)
		}
		go func() {
			for {
				m, err := sub.Next(b.Context())
				if err != nil {
					return
				}
				if m.ReceivedFrom != h.ID() {
					g.got <- struct{}{}
				}
			}
		}()
		for _, other := range hosts {
			if err := h.Connect(b.Context(), peer.AddrInfo{ID: other.ID(), Addrs: other.Addrs()}); err != nil {
				b.Fatal(err)
			}
		}
		hosts, topics = append(hosts, h), append(topics, topic)
	}
	g.topic = topics[0]
	for _, topic := range topics {
		for len(topic.ListPeers()) < count-1 {
			<-time.After(10 * time.Millisecond) // there is no event
		}
	}
	return g
}

// send returns the time until the last of the others has received raw.
func (g *gossipers) send(b *testing.B, raw []byte) time.Duration {
	b.Helper()
	begin := time.Now()
	if err := g.topic.Publish(b.Context(), raw); err != nil {
		b.Fatal(err)
	}
	for range g.count - 1 {
		select {
		case <-g.got:
		case <-time.After(time.Minute):
			b.Fatal("raw GossipSub lost a message")
		}
	}
	return time.Since(begin)
}

// BenchmarkTemplate makes an encoded template of 1,000 transactions from a pool of 50,000,
// with the ledger's default configuration.
func BenchmarkTemplate(b *testing.B) {
	const senders, each = 1000, 50
	w := newWorkload(b, 1000, senders, func(p *chain.Params) {
		p.MaxBlockBytes = 1000 * 372 // slightly more than 1,000 transfers
	})
	l := w.open(b)
	for range each {
		w.fillPool(b, l, w.transactions(senders))
	}
	var took []time.Duration
	var count int
	for b.Loop() {
		for range 20 {
			begin := time.Now()
			block, _, err := l.Template(w.payees[0], "")
			if err != nil {
				b.Fatal(err)
			}
			took, count = append(took, time.Since(begin)), len(block.Transactions)
		}
	}
	b.ReportMetric(0, "ns/op")
	if pool := l.Pool().Len(); pool != senders*each {
		b.Fatal(fmt.Sprint(pool, " in the pool"))
	}
	b.ReportMetric(median(took), "p50-ms")
	b.ReportMetric(float64(count), "transactions")
}

// workload is a chain for benchmarks. Every hash is valid work, the difficulty rule uses a
// real window, and each sender of genesis pays another one once a block.
type workload struct {
	rules   *chain.Rules
	genesis string // path of the genesis file
	seeds   [][]byte
	payees  []chain.Address
	sent    uint64      // transactions of each sender so far
	state   chain.State // after the last block made
}

// newWorkload starts a chain whose genesis is old enough for a block every 10 s until now.
func newWorkload(b testing.TB, blocks, senders int, change ...func(*chain.Params)) *workload {
	b.Helper()
	p := chain.Params{
		Allocations:       map[chain.Address]uint64{},
		BlockIntervalMS:   10_000,
		ChainID:           "bench",
		Consensus:         "pow",
		InitialDifficulty: 1,
		MaxBlockBytes:     1_000_000,
		MaxDataBytes:      32 << 10,
		RetargetWindow:    45,
		Reward:            50,
		Timestamp:         uint64(time.Now().UnixMilli()) - uint64(blocks+100)*10_000,
	}
	for _, f := range change {
		f(&p)
	}
	w := &workload{}
	bare, err := chain.NewRules(p)
	if err != nil {
		b.Fatal(err)
	}
	for i := range max(senders, 1) {
		seed := make([]byte, 32)
		binary.BigEndian.PutUint64(seed, uint64(i)+1)
		w.seeds = append(w.seeds, seed)
		payee := bare.Sign(chain.Transaction{}, seed).From
		w.payees = append(w.payees, payee)
		p.Allocations[payee] = 1_000_000
	}
	if w.rules, err = chain.NewRules(p); err != nil {
		b.Fatal(err)
	}
	w.genesis = filepath.Join(b.TempDir(), "genesis.json")
	if err := os.WriteFile(w.genesis, p.Canonical(), 0o600); err != nil {
		b.Fatal(err)
	}
	w.state = w.rules.GenesisState()
	return w
}

// transactions returns the next transfer of each of the first n senders.
func (w *workload) transactions(n int) []*chain.Transaction {
	txs := make([]*chain.Transaction, n)
	for i := range txs {
		txs[i] = w.rules.Sign(chain.Transaction{Amount: 1, Fee: 1, Nonce: w.sent, To: w.payees[(i+1)%len(w.payees)]}, w.seeds[i])
	}
	w.sent++
	return txs
}

// next returns the next block with txs.
func (w *workload) next(txs []*chain.Transaction) *chain.Block {
	h := w.state.NextHeader(w.payees[0], "", w.state.Tip.Timestamp+10_000)
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Hash = h.ComputeHash()
	w.state = w.state.Extend(&h)
	return chain.NewBlock(h, txs)
}

// grow adds n blocks, each with this number of transfers, to the chain in a data directory.
func (w *workload) grow(b testing.TB, dir string, n, transfers int) {
	b.Helper()
	w.with(b, dir, func(l *ledger.Ledger) {
		var batch []*chain.Block
		for i := range n {
			batch = append(batch, w.next(w.transactions(transfers)))
			if (1+len(batch))*(1+transfers) < 2_000 && i+1 < n {
				continue
			}
			if _, err := l.AddBlocks(chain.Source{Origin: chain.FromSync}, batch...); err != nil {
				b.Fatal(err)
			}
			batch = batch[:0]
		}
	})
}

// with opens the chain in a data directory while f runs.
func (w *workload) with(b testing.TB, dir string, f func(*ledger.Ledger)) {
	b.Helper()
	l, closeIt := w.openIn(b, dir)
	f(l)
	if err := closeIt(); err != nil {
		b.Fatal(err)
	}
}

// open returns a ledger in its own directory until the benchmark ends.
func (w *workload) open(b testing.TB) *ledger.Ledger {
	b.Helper()
	l, closeIt := w.openIn(b, b.TempDir())
	b.Cleanup(func() {
		if err := closeIt(); err != nil {
			b.Error(err)
		}
	})
	return l
}

func (w *workload) openIn(b testing.TB, dir string) (*ledger.Ledger, func() error) {
	b.Helper()
	lock, err := store.LockDir(dir, vfs.Default)
	if err != nil {
		b.Fatal(err)
	}
	st, err := store.Open(lock, w.rules, store.Options{})
	if err != nil {
		b.Fatal(err)
	}
	l, err := ledger.Open(st, w.rules, ledger.Config{Pool: mempool.Config{MaxBytes: 128 << 20}})
	if err != nil {
		b.Fatal(err)
	}
	return l, func() error { return errors.Join(st.Close(), lock.Close()) }
}

// rawBlocks reads the best chain of a data directory, without genesis.
func (w *workload) rawBlocks(b testing.TB, dir string) [][]byte {
	b.Helper()
	var raw [][]byte
	w.with(b, dir, func(l *ledger.Ledger) {
		for height := uint64(1); height <= l.Tip().Tip.Height; height++ {
			hash, err := l.Store().HashAt(height)
			if err != nil {
				b.Fatal(err)
			}
			block, err := l.RawBlock(hash)
			if err != nil {
				b.Fatal(err)
			}
			raw = append(raw, block)
		}
	})
	return raw
}
