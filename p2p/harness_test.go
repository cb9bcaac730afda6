package p2p

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// testNode is a Network with its host and its ledger.
type testNode struct {
	*Network
	*memory
	log *logs
}

// logs collects what a node logs.
type logs struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logs) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (l *logs) count(text string) int { return strings.Count(l.String(), text) }

// networks holds the *simnet.Network of each test that runs in simulate.
var networks sync.Map

// simulate runs a test in virtual time. Its hosts are on a simulated LAN.
func simulate(t *testing.T, test func(t *testing.T)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		networks.Store(t, simnet.NewNetwork(simnet.OneLAN(), 1))
		t.Cleanup(func() {
			networks.Delete(t)
			time.Sleep(time.Hour) // until the last timeouts of libp2p have ended their goroutines
		})
		test(t)
	})
}

func newKey() crypto.PrivKey {
	key, _, err := crypto.GenerateEd25519Key(rand.Reader)
	return must(key, err)
}

// newTestHost returns a host that does not listen yet.
func newTestHost(t testing.TB) host.Host {
	h, _ := hostWith(t, HostConfig{Key: newKey()})
	return h
}

// hostWith returns a host and an address on which it can listen. Outside simulate, that is on loopback.
func hostWith(t testing.TB, cfg HostConfig) (host.Host, ma.Multiaddr) {
	addr := "/ip4/127.0.0.1/tcp/0"
	if lan, ok := networks.Load(t); ok {
		m := must(lan.(*simnet.Network).AddMachine(0, simnet.Bandwidth{Up: 1e9, Down: 1e9}))
		addr = fmt.Sprintf("/ip4/%s/tcp/9470", m.Addr())
		cfg.Options = onMachine(m)
	}
	h := must(NewHost(cfg))
	t.Cleanup(func() { _ = h.Close() })
	return h, ma.StringCast(addr)
}

func onMachine(m *simnet.Machine) []libp2p.Option {
	return m.HostOptions()
}

// start runs a node. The network uses l, or m if l is nil.
func start(t testing.TB, m *memory, l Ledger, options ...func(*Config)) *testNode {
	t.Helper()
	return startWithHost(t, HostConfig{Key: newKey()}, m, l, options...)
}

// startWithHost is start with further settings of the host.
func startWithHost(t testing.TB, hostConfig HostConfig, m *memory, l Ledger, options ...func(*Config)) *testNode {
	t.Helper()
	if l == nil {
		l = m
	}
	out := &logs{}
	log := slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{Level: slog.LevelDebug}))
	cfg := Config{Rules: m.rules, Agent: "test/1", Logger: log}
	for _, set := range options {
		set(&cfg)
	}
	cfg.Reputation = cmp.Or(cfg.Reputation, reputation.New(reputation.Config{Logger: log, Now: cfg.Now}))
	hostConfig.Reputation = cfg.Reputation
	h, addr := hostWith(t, hostConfig)
	pool, ok := l.(Pool)
	if !ok {
		pool = l.(*ledger.Ledger).Transactions()
	}
	n := must(New(h, l, pool, cfg))
	if err := Listen(h, []Address{{Addr: addr, Named: true}}, log); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Errorf("run: %v", err)
		}
		if err := n.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		if t.Failed() {
			t.Logf("log of %s:\n%s", h.ID(), out)
		}
	})
	return &testNode{Network: n, memory: m, log: out}
}

func (a *testNode) info() peer.AddrInfo {
	return peer.AddrInfo{ID: a.host.ID(), Addrs: a.host.Addrs()}
}

// dial connects a to the others.
func (a *testNode) dial(t testing.TB, others ...*testNode) {
	t.Helper()
	for _, b := range others {
		if err := a.host.Connect(t.Context(), b.info()); err != nil {
			t.Fatal(err)
		}
	}
}

// dialUntil dials b until cond holds. One attempt may fail because an old connection is just
// closing, or because libp2p pauses after a failure.
func (a *testNode) dialUntil(t testing.TB, b *testNode, what string, cond func() bool) {
	t.Helper()
	awaitWithin(t, time.Minute, what, func() bool {
		_ = a.host.Connect(t.Context(), b.info()) // cond reports success
		return cond()
	})
}

// await polls until cond holds. It fails before a regular status exchange or a pull of a pool can
// make up for what gossip has lost.
func await(t testing.TB, what string, cond func() bool) {
	t.Helper()
	awaitWithin(t, 3*time.Second, what, cond)
}

func awaitWithin(t testing.TB, limit time.Duration, what string, cond func() bool) {
	t.Helper()
	_, virtual := networks.Load(t)
	if !virtual {
		limit += 5 * time.Minute // the machine may be busy
	}
	for end := time.Now().Add(limit); ; time.Sleep(2 * time.Millisecond) {
		if virtual {
			synctest.Wait()
		}
		if cond() {
			return
		}
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

func awaitTip(t testing.TB, a *testNode, want chain.Hash) {
	t.Helper()
	await(t, "the tip "+want.Short(), func() bool { return a.memory.Tip().Tip.Hash == want })
}

// startLine runs three nodes, of which a and c reach each other only through b.
func startLine(t testing.TB, rules *chain.Rules) (a, b, c *testNode) {
	t.Helper()
	a, b, c = start(t, newMemory(rules), nil), start(t, newMemory(rules), nil), start(t, newMemory(rules), nil)
	a.dial(t, b)
	b.dial(t, c)
	awaitMesh(t, a, b)
	awaitMesh(t, b, c)
	return a, b, c
}

// awaitMesh waits until a and b are in each other's gossip mesh, and exchange transactions.
func awaitMesh(t testing.TB, a, b *testNode) {
	t.Helper()
	sees := func(x, y *testNode) bool {
		return slices.Contains(x.NodesAndReaders(), y.host.ID()) && slices.Contains(x.Mesh(), y.host.ID()) && x.hasTxStream(y)
	}
	await(t, "two nodes to join each other's mesh", func() bool { return sees(a, b) && sees(b, a) })
	time.Sleep(retryDelay / 2) // for the status exchanges that follow
}

func (a *testNode) hasTxStream(b *testNode) bool {
	a.txRelay.mu.Lock()
	defer a.txRelay.mu.Unlock()
	return a.txRelay.hasStream(b.host.ID())
}

// peer returns what a knows about b, connected or not.
func (a *testNode) peer(b *testNode) Peer {
	for _, p := range a.Peers() {
		if p.ID == b.host.ID() {
			return p
		}
	}
	return Peer{}
}

// memory is a Ledger in memory. It checks headers and transactions but executes nothing, and
// keeps every fork.
type memory struct {
	rules *chain.Rules

	mu      sync.Mutex
	blocks  map[chain.Hash]*chain.Block
	states  map[chain.Hash]chain.State
	best    []chain.Hash
	pool    []*chain.Transaction
	sources map[chain.Hash]chain.Source
	changed chan struct{}
}

// testRules returns the rules of a chain on which every hash is a valid proof of work and
// every block has work 1.
func testRules(t testing.TB, id string) *chain.Rules {
	t.Helper()
	r, err := chain.NewRules(chain.Params{
		Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 1000, ChainID: id, Consensus: "pow",
		InitialDifficulty: 1, MaxBlockBytes: 20_000, MaxDataBytes: 10_000, Reward: 1,
		Timestamp: uint64(time.Now().Add(-240*time.Hour).UnixMilli()) / 3_600_000 * 3_600_000,
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func (*memory) WritesPaused() error { return nil }

func newMemory(rules *chain.Rules) *memory {
	g := rules.Genesis()
	return &memory{
		rules:   rules,
		blocks:  map[chain.Hash]*chain.Block{g.Hash: g},
		states:  map[chain.Hash]chain.State{g.Hash: rules.GenesisState()},
		best:    []chain.Hash{g.Hash},
		sources: map[chain.Hash]chain.Source{},
		changed: make(chan struct{}),
	}
}

func (m *memory) Tip() chain.State {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.states[m.best[len(m.best)-1]]
}

func (m *memory) Changed() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.changed
}

// FillBlock shares no transactions with the pool.
func (m *memory) FillBlock(b *chain.CompactBlock) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, tx := range m.pool {
		if at := b.Index(tx.ID()); at >= 0 {
			b.Set(at, chain.NewTransaction(*tx))
		}
	}
	return nil
}

func (m *memory) CheckHeader(h *chain.Header) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, err := m.checkHeader(h)
	return err
}

// CheckBlock also keeps the state after the block, because a child may be checked before
// the block is added.
func (m *memory) CheckBlock(_ chain.Source, b *chain.Block) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.check(b)
}

func (m *memory) checkHeader(h *chain.Header) (parent chain.State, err error) {
	if m.blocks[h.Hash] != nil {
		return parent, chain.ErrKnown
	}
	parent, ok := m.states[h.PrevHash]
	if !ok {
		return parent, chain.ErrUnknownParent
	}
	return parent, parent.VerifyHeader(h)
}

func (m *memory) check(b *chain.Block) error {
	parent, err := m.checkHeader(&b.Header)
	if err != nil {
		return err
	}
	if b.Timestamp > uint64(time.Now().UnixMilli())+m.rules.Params.MaxAheadMS() {
		return chain.ErrFuture
	}
	if err := m.rules.VerifyTransactions(b.Transactions); err != nil {
		return err
	}
	m.states[b.Hash] = parent.Extend(&b.Header)
	return nil
}

func (m *memory) AddBlocks(src chain.Source, blocks ...*chain.Block) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, b := range blocks {
		if err := m.add(src, b); err != nil {
			return i, err
		}
	}
	return len(blocks), nil
}

func (m *memory) SubmitBlocks(src chain.Source, mayPublish func(int), blocks ...*chain.Block) (int, error) {
	added, err := m.AddBlocks(src, blocks...)
	mayPublish(added)
	return added, err
}

func (m *memory) add(src chain.Source, b *chain.Block) error {
	err := m.check(b)
	if errors.Is(err, chain.ErrKnown) {
		return nil
	}
	if err == nil && m.blocks[b.PrevHash] == nil {
		err = chain.ErrUnknownParent
	}
	if err != nil {
		return err
	}
	m.blocks[b.Hash], m.sources[b.Hash] = b, src
	tip := m.states[m.best[len(m.best)-1]]
	if state := m.states[b.Hash]; state.Head().Better(tip.Head()) {
		m.setTip(b)
	}
	close(m.changed)
	m.changed = make(chan struct{})
	return nil
}

// setTip makes b the tip.
func (m *memory) setTip(b *chain.Block) {
	var path []chain.Hash
	for b.Height >= uint64(len(m.best)) || m.best[b.Height] != b.Hash {
		path = append(path, b.Hash)
		b = m.blocks[b.PrevHash]
	}
	slices.Reverse(path)
	m.best = append(m.best[:b.Height+1], path...)
}

func (m *memory) AddTransaction(_ chain.Source, tx *chain.Transaction) (ready bool, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.find(tx.ID()) >= 0 {
		return false, chain.ErrKnown
	}
	m.pool = append(m.pool, tx)
	close(m.changed)
	m.changed = make(chan struct{})
	return true, nil
}

func (m *memory) DueBlock() (b *chain.Block, src chain.Source, next time.Time) { return }

func (m *memory) TakeUnblocked() (reverted, others []*chain.Transaction) { return nil, nil }

func (m *memory) Required() chain.Cursor { return chain.Cursor{} }

func (m *memory) Pin() (chain.Cursor, bool) { return chain.Cursor{}, false }

func (*memory) NoteProvedWork(*chain.RulePanicError, chain.Work) {}

func (m *memory) RulesVersion() uint64 { return chain.SlotRules }

func (m *memory) IsEmpty() bool { return len(m.TransactionIDs(1)) == 0 }

func (m *memory) DecodeBlock(raw []byte) (*chain.Block, error) { return m.rules.DecodeBlock(raw) }

func (m *memory) MissingRawTransactions(ids []chain.Hash, _ map[chain.Hash][]byte) ([]chain.Hash, error) {
	return m.MissingTransactions(ids)
}

func (m *memory) AddEach(src chain.Source, txs []*chain.Transaction) (ready []bool, errs []error) {
	ready, errs = make([]bool, len(txs)), make([]error, len(txs))
	for i, tx := range txs {
		ready[i], errs[i] = m.AddTransaction(src, tx)
	}
	return ready, errs
}

func (m *memory) Has(hash chain.Hash) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.blocks[hash] != nil, nil
}

func (m *memory) StateAt(hash chain.Hash) (chain.State, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s, ok := m.states[hash]; ok {
		return s, nil
	}
	return chain.State{}, chain.ErrNotStored
}

func (m *memory) ParentOf(hash chain.Hash) (chain.Hash, error) {
	state, err := m.StateAt(hash)
	return state.Tip.PrevHash, err
}

func (m *memory) RawBlock(hash chain.Hash) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if b := m.blocks[hash]; b != nil {
		return b.Raw(), nil
	}
	return nil, chain.ErrNotStored
}

func (m *memory) Certified() chain.Cursor { return chain.Cursor{} }

func (m *memory) Final() chain.Final { return chain.Final{} }

func (m *memory) Locator() ([]chain.Hash, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var hashes []chain.Hash
	step := 1
	for at := len(m.best) - 1; ; at = max(at-step, 0) {
		hashes = append(hashes, m.best[at])
		if at == 0 {
			return hashes, nil
		}
		if len(hashes) >= 10 {
			step *= 2
		}
	}
}

func (m *memory) RawHeadersAfter(locator []chain.Hash, limit int) ([][]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	from := 0
	for _, hash := range locator {
		if b := m.blocks[hash]; b != nil && b.Height < uint64(len(m.best)) && m.best[b.Height] == hash {
			from = int(b.Height)
			break
		}
	}
	var headers [][]byte
	for _, hash := range m.best[from+1 : min(from+1+limit, len(m.best))] {
		h := m.blocks[hash].Header
		headers = append(headers, h.Canonical())
	}
	return headers, nil
}

func (m *memory) TransactionIDs(limit int) []chain.Hash {
	m.mu.Lock()
	defer m.mu.Unlock()
	var ids []chain.Hash
	for _, tx := range m.pool[:min(limit, len(m.pool))] {
		ids = append(ids, tx.ID())
	}
	return ids
}

func (m *memory) RawTransactions(ids []chain.Hash) [][]byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	var raws [][]byte
	for _, id := range ids {
		if i := m.find(id); i >= 0 {
			raws = append(raws, m.pool[i].Raw())
		}
	}
	return raws
}

func (m *memory) MissingTransactions(ids []chain.Hash) ([]chain.Hash, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(ids), func(id chain.Hash) bool { return m.find(id) >= 0 }), nil
}

func (*memory) VerifiedTransaction(chain.Hash) *chain.Transaction { return nil }

// find returns the index of a transaction in the pool, or -1. The caller holds mu.
func (m *memory) find(id chain.Hash) int {
	return slices.IndexFunc(m.pool, func(tx *chain.Transaction) bool { return tx.ID() == id })
}

func (m *memory) sourceOf(hash chain.Hash) chain.Source {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sources[hash]
}

// mine adds count blocks to the tip and returns the last one. note distinguishes branches.
func (m *memory) mine(t testing.TB, count int, note string) *chain.Block {
	t.Helper()
	var b *chain.Block
	for range count {
		tip := m.Tip()
		b = child(tip, note)
		if _, err := m.AddBlocks(chain.Source{Origin: chain.FromMiner}, b); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// child returns a block on top of s.
func child(s chain.State, note string, txs ...*chain.Transaction) *chain.Block {
	h := s.NextHeader(chain.AddressOf(make([]byte, 32)), note, s.Tip.Timestamp+1)
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Hash = h.ComputeHash()
	return chain.NewBlock(h, txs)
}

// fetchedChainOf is chainOf with a transaction in each block, because sync asks nobody for an empty one.
func fetchedChainOf(t testing.TB, rules *chain.Rules, length int, note string) *memory {
	t.Helper()
	m := newMemory(rules)
	tx := rules.Sign(chain.Transaction{Data: note}, make([]byte, 32))
	for range length {
		must(m.AddBlocks(chain.Source{Origin: chain.FromMiner}, child(m.Tip(), note, tx)))
	}
	return m
}
