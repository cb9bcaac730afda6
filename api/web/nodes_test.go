package web_test

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// server is a test server that also ends WebSockets, of which package httptest loses track.
type server struct {
	*httptest.Server
	handlers sync.WaitGroup

	mu      sync.Mutex
	cancels []context.CancelFunc // of requests; guarded by mu
	stopped bool                 // guarded by mu
}

// origins has the URL of each server that the tests have started.
var origins sync.Map

// serveAtNewOrigin starts a server on a port that no earlier one had. The system gives out a port again,
// and the page would then find the key that another test has left in the browser's storage.
func serveAtNewOrigin(h http.Handler) *httptest.Server {
	for {
		s := httptest.NewServer(h)
		if _, isUsed := origins.LoadOrStore(s.URL, true); !isUsed {
			return s
		}
		s.Close()
	}
}

func newServer(t testing.TB, h http.Handler) *server {
	s := &server{}
	s.Server = serveAtNewOrigin(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx, cancel := context.WithCancel(r.Context())
		s.mu.Lock()
		if s.cancels = append(s.cancels, cancel); s.stopped {
			s.mu.Unlock()
			panic(http.ErrAbortHandler)
		}
		s.handlers.Add(1)
		s.mu.Unlock()
		defer s.handlers.Done()
		h.ServeHTTP(w, r.WithContext(ctx))
	}))
	t.Cleanup(s.stop)
	return s
}

// disconnect ends all connections.
func (s *server) disconnect() {
	s.CloseClientConnections()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, cancel := range s.cancels {
		cancel()
	}
	s.cancels = nil
}

// stop returns when no handler runs any more.
func (s *server) stop() {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	s.disconnect()
	s.Close()
	s.handlers.Wait()
}

// liveNode is a node on loopback with its API. The test mines its blocks.
type liveNode struct {
	*node.Node
	t   testing.TB
	url string
	run func() // starts the node once

	stop func()      // ends it before the test does
	cfg  node.Config // opens it again after stop

	// minesForItself makes the node the miner of the blocks of mine and fill, so that the page shows its name.
	minesForItself bool

	api  *server
	down atomic.Bool // the API does not answer
	// missing is the path of a file that does not arrive the next time.
	missing atomic.Pointer[string]
	// peers replaces the response of /v1/peers, for networks that are too large for a test.
	peers atomic.Pointer[[]client.Peer]
}

// params returns the parameters of a chain whose blocks need almost no work.
func params() chain.Params {
	_, alice := keyOf(1)
	_, bob := keyOf(2)
	return chain.Params{
		Allocations:       map[chain.Address]uint64{alice: 100_000, bob: 5_000},
		BlockIntervalMS:   10_000,
		ChainID:           "class-of-26",
		Consensus:         "pow",
		InitialDifficulty: 3000,
		MaxBlockBytes:     200_000,
		MaxDataBytes:      4096,
		Reward:            50,
		RetargetWindow:    45,
		Timestamp:         uint64(time.Now().Add(-2 * time.Hour).UnixMilli()),
	}
}

// newNode opens a node that has the addresses of others.
func newNode(t testing.TB, p chain.Params, agent string, others ...*liveNode) *liveNode {
	t.Helper()
	cfg := nodetest.Config()
	cfg.Params, cfg.Agent = p, agent
	return openNode(t, cfg, others...)
}

// newAPI asks for a token only on a closed chain, so that the tests of other permissioned networks need not sign in.
func newAPI(n *node.Node) *api.Server {
	if defaults.Closed(n.Rules().Params) {
		return api.New(n, api.Config{})
	}
	return api.New(n, api.Config{Auth: api.AuthOpen})
}

func openNode(t testing.TB, cfg node.Config, others ...*liveNode) *liveNode {
	t.Helper()
	for _, o := range others {
		cfg.Bootstrap = append(cfg.Bootstrap, o.Addrs()[0])
	}
	n := nodetest.Open(t, cfg)
	s := newAPI(n)
	l := &liveNode{Node: n, t: t, cfg: cfg}
	l.api = newServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		missing := l.missing.Load()
		if l.down.Load() || missing != nil && *missing == r.URL.Path && l.missing.CompareAndSwap(missing, nil) {
			panic(http.ErrAbortHandler)
		}
		if peers := l.peers.Load(); peers != nil && r.URL.Path == "/v1/peers" {
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(*peers)
			return
		}
		s.ServeHTTP(w, r)
	}))
	l.url = l.api.URL
	l.run = sync.OnceFunc(func() {
		l.stop = nodetest.Run(t, n).Stop
		t.Cleanup(l.api.stop) // before the node stops
	})
	return l
}

// restarted starts a node that has stopped again, at new addresses.
func (n *liveNode) restarted() *liveNode {
	n.t.Helper()
	again := openNode(n.t, n.cfg)
	again.run()
	return again
}

// cluster returns running nodes that all know the first one.
func cluster(t testing.TB, p chain.Params, agents ...string) []*liveNode {
	t.Helper()
	var all []*liveNode
	for _, agent := range agents {
		n := newNode(t, p, agent, all...)
		n.run()
		all = append(all, n)
	}
	for _, n := range all {
		n.until("connect to the others", func() bool { return len(n.Network().NodesAndReaders()) == len(all)-1 })
	}
	return all
}

// until waits for a condition of the node.
func (n *liveNode) until(what string, ok func() bool) {
	n.t.Helper()
	nodetest.Await(n.t, n.Agent()+": "+what, ok)
}

// minerAddress returns the address of a seed's key, unless the node mines for itself.
func (n *liveNode) minerAddress(seed byte) chain.Address {
	if n.minesForItself {
		return chain.Address(n.ID())
	}
	_, address := keyOf(seed)
	return address
}

// mine adds blocks with the transactions of the pool and publishes them.
func (n *liveNode) mine(seed byte, note string, count int) *chain.Block {
	n.t.Helper()
	miner := n.minerAddress(seed)
	var last *chain.Block
	for range count {
		b, _, err := n.Ledger().Template(miner, note)
		if err != nil {
			n.t.Fatal(err)
		}
		last = n.seal(b.Header, b.Transactions)
		if err := n.SubmitBlock(n.t.Context(), last); err != nil {
			n.t.Fatal(err)
		}
	}
	return last
}

// fill adds blocks with given times between them, without publishing them.
func (n *liveNode) fill(count int, step func(i int) (ms uint64)) {
	n.t.Helper()
	miner := n.minerAddress(3)
	state := n.Ledger().Tip()
	var batch []*chain.Block
	for i := range count {
		h := state.NextHeader(miner, "", state.Tip.Timestamp+step(i))
		b := n.seal(h, nil)
		state = state.Extend(&b.Header)
		if batch = append(batch, b); len(batch) == 500 || i == count-1 {
			if _, err := n.Ledger().AddBlocks(chain.Source{Origin: chain.FromMiner}, batch...); err != nil {
				n.t.Fatal(err)
			}
			batch = nil
		}
	}
}

func (n *liveNode) seal(h chain.Header, txs []*chain.Transaction) *chain.Block {
	simnet.Grind(&h, 0)
	return chain.NewBlock(h, txs)
}

// follow waits until all nodes have the same tip.
func follow(tip *chain.Block, nodes ...*liveNode) {
	for _, n := range nodes {
		n.t.Helper()
		n.until("block "+tip.Hash.Short()+" as tip", func() bool { return n.Ledger().Tip().Tip.Hash == tip.Hash })
	}
}

// send signs a transaction with one of the keys and submits it.
func (n *liveNode) send(seed byte, tx chain.Transaction) *chain.Transaction {
	n.t.Helper()
	key, from := keyOf(seed)
	account, err := n.Ledger().Account(from)
	if err != nil {
		n.t.Fatal(err)
	}
	tx.From, tx.Nonce = from, account.NextNonce
	tx.Signature = chain.Signature(ed25519.Sign(key, tx.SignedBytes(n.Rules().Genesis().Hash)))
	decoded, err := n.Rules().DecodeTransaction(chain.NewTransaction(tx).Raw())
	if err != nil {
		n.t.Fatal(err)
	}
	if err := n.SubmitTransaction(n.t.Context(), decoded); err != nil {
		n.t.Fatal(err)
	}
	return decoded
}

func keyOf(seed byte) (ed25519.PrivateKey, chain.Address) {
	key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{seed}, ed25519.SeedSize))
	return key, chain.AddressOf(key.Public().(ed25519.PublicKey))
}

// record returns the record that `lp2pnode record FILE` makes of a file.
func record(name, sum string, size int) string {
	return strings.NewReplacer("NAME", name, "SUM", sum, "SIZE", itoa(size)).Replace(`{"name":"NAME","sha256":"SUM","size":SIZE}`)
}
