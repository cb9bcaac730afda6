package main

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/app"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// claimants are keys that can pay fees.
type claimants []keys.Key

func newClaimants(p *chain.Params, count int) (c claimants) {
	for range count {
		key := keys.Generate()
		c, p.Allocations[key.Address()] = append(c, key), 1_000_000
	}
	return c
}

// claims returns a claim of a new name by each key. The names are spread over the whole state.
func (c claimants) claims(rules *chain.Rules, nonce uint64) (txs []*chain.Transaction) {
	for i, key := range c {
		data := fmt.Sprintf("lp2p.app:registry:claim name-%d-%d", i, nonce)
		txs = append(txs, key.Sign(rules, chain.Transaction{Data: data, Fee: 1, Nonce: nonce}))
	}
	return txs
}

func onDisk(b *testing.B, p chain.Params) node.Config {
	cfg := nodetest.Config()
	cfg.DataDir, cfg.Params, cfg.Reach, cfg.CacheSize = b.TempDir(), p, false, 64<<20
	return cfg
}

func runRegistry(b *testing.B, c *client.Client) *app.App {
	return run(b, must(app.Open(b.Context(), c, app.Config{Name: "registry", Apply: apply, Dir: b.TempDir()})))
}

// awaitNames waits for a height, and then requires so many names. It returns when the height came.
func awaitNames(b *testing.B, a *app.App, height uint64, want int) (at time.Time) {
	got := 0
	check(b, a.Wait(b.Context(), func(v app.View) bool {
		if at = time.Now(); v.Height() < height {
			return false
		}
		for range v.Range("", "") {
			got++
		}
		return true
	}))
	if got != want {
		b.Fatalf("got %d names, want %d", got, want)
	}
	return at
}

// finalChain starts a node that has so many final blocks, each with a claim of each sender.
func finalChain(b *testing.B, blocks uint64, senders int) *nodetest.Node {
	validator := keys.Generate()
	p, seed := authority(1000, validator.Address()), validator.Private().Seed()
	c := newClaimants(&p, senders)
	n := nodetest.Open(b, onDisk(b, p))
	state := n.Rules().GenesisState()
	var batch []*chain.Block
	for i := range blocks {
		txs, h := c.claims(n.Rules(), i), state.NextHeader(validator.Address(), "", (i+1)*1000)
		h.TxCount, h.TxRoot = chain.TxSummary(txs)
		h.Sign(seed)
		state = state.Extend(&h)
		if batch = append(batch, chain.NewBlock(h, txs)); len(batch)*(1+senders) >= 1000 || i+1 == blocks {
			must(n.Ledger().AddBlocks(chain.Source{Origin: chain.FromSync}, batch...))
			batch = nil
		}
	}
	v := chain.NewVote(validator.Address(), 1, 0, chain.Finalize, chain.Candidate{Block: state.Tip.Hash, Height: blocks, Next: p.Validators.Hash()})
	v.Sign(n.Rules().Genesis().Hash, v.Next, seed)
	check(b, n.Ledger().Finality().Finalize(chain.Handover{Certificate: &chain.Certificate{
		Block: v.Block, Height: blocks, Next: v.Next, Seq: 1, Signatures: map[chain.Address]chain.Signature{v.From: v.Signature},
	}}))
	return nodetest.Run(b, n)
}

// BenchmarkRegistryReplay lets a new node fetch a chain from another over loopback, timed from their
// handshake. Then a new registry replays the chain from the new node, over HTTP.
func BenchmarkRegistryReplay(b *testing.B) {
	for _, c := range []struct {
		name    string
		blocks  uint64
		senders int
	}{{"claims", 100, 1000}, {"empty", 20_000, 0}} {
		b.Run(c.name, func(b *testing.B) {
			old := finalChain(b, c.blocks, c.senders)
			units := float64(c.blocks) * float64(max(c.senders, 1))
			for b.Loop() {
				cfg := onDisk(b, old.Rules().Params)
				cfg.Bootstrap = old.Addrs()
				fresh := nodetest.Start(b, cfg)
				nodetest.AwaitPeers(b, 1, fresh)
				begin := time.Now()
				nodetest.AwaitHeight(b, c.blocks, fresh)
				catchUp := time.Since(begin)
				nodetest.Await(b, "finality", func() bool { return fresh.Ledger().Final().Height == c.blocks })
				url := serveAPI(b, fresh.Node)
				begin = time.Now()
				replay := awaitNames(b, runRegistry(b, client.New(url)), c.blocks, int(c.blocks)*c.senders).Sub(begin)
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(units/replay.Seconds(), "per-s")
				b.ReportMetric(units/catchUp.Seconds(), "node-per-s")
				b.ReportMetric(catchUp.Seconds()/replay.Seconds(), "of-node")
			}
		})
	}
}

// The load of BenchmarkRegistryNetwork.
const (
	loadClients = 64
	loadSenders = 1024
	loadCount   = 16 * loadSenders
)

// BenchmarkRegistryNetwork lets 64 clients submit claims to four validators, each in a request of
// its own, as in BenchmarkNetwork. A run ends when all claims are final on all nodes, or applied by
// all four registries. Nodes, registries and clients share this process.
func BenchmarkRegistryNetwork(b *testing.B) {
	for b.Loop() {
		took := map[bool]time.Duration{}
		for _, registries := range []bool{false, true, true, false} { // a drift of the machine counts for both
			took[registries] += measureNetwork(b, registries)
		}
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(2*loadCount/took[true].Seconds(), "per-s")
		b.ReportMetric(2*loadCount/took[false].Seconds(), "bare-per-s")
		b.ReportMetric(took[false].Seconds()/took[true].Seconds(), "of-bare")
	}
}

func startValidators(b *testing.B) (nodes []*nodetest.Node, c claimants) {
	p := authority(250)
	p.MaxBlockBytes, c = 8_000_000, newClaimants(&p, loadSenders)
	var configs []node.Config
	for range 4 {
		cfg := onDisk(b, p)
		configs, p.Validators[must(node.Address(cfg))] = append(configs, cfg), 1
	}
	for _, cfg := range configs {
		for _, n := range nodes {
			cfg.Bootstrap = append(cfg.Bootstrap, n.Addrs()...)
		}
		cfg.Mine = true
		nodes = append(nodes, nodetest.Start(b, cfg))
	}
	for _, n := range nodes {
		nodetest.Await(b, "peers and finality", func() bool { return n.State().Peers == 3 && n.Ledger().Final().Height > 4 })
	}
	return nodes, c
}

func measureNetwork(b *testing.B, registries bool) time.Duration {
	nodes, c := startValidators(b)
	var apps []*app.App
	var clients []*client.Client
	for _, n := range nodes {
		defer n.Stop()
		to := client.New(serveAPI(b, n.Node))
		to.HTTP.Transport = &http.Transport{MaxIdleConnsPerHost: loadClients}
		if clients = append(clients, to); registries {
			a := runRegistry(b, api.New(n.Node, api.Config{}).Client())
			defer a.Close()
			apps = append(apps, a)
		}
	}
	var txs []*chain.Transaction
	for nonce := range uint64(loadCount / loadSenders) {
		txs = append(txs, c.claims(nodes[0].Rules(), nonce)...)
	}
	begin := time.Now()
	var g errgroup.Group
	for first := range loadClients { // one client sends all claims of a key
		g.Go(func() (err error) {
			for i := first; i < len(txs) && err == nil; i += loadClients {
				_, err = clients[first%4].Submit(b.Context(), txs[i])
			}
			return err
		})
	}
	check(b, g.Wait())
	var height, count uint64
	for count < loadCount {
		height++
		for _, n := range nodes {
			nodetest.Await(b, "finality", func() bool { return n.Ledger().Final().Height >= height })
		}
		count += must(nodes[0].Store().HeaderAt(height)).TxCount
	}
	for _, a := range apps {
		must(a.Hash(b.Context(), height))
	}
	took := time.Since(begin)
	for _, a := range apps {
		awaitNames(b, a, height, loadCount)
	}
	return took
}
