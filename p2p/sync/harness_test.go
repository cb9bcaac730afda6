package sync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/internal/downloads"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
)

// testRules returns the rules of a chain on which every hash is a valid proof of work and
// every block has work 1.
func testRules(t testing.TB) *chain.Rules {
	t.Helper()
	r, err := chain.NewRules(testParams())
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func testParams() chain.Params {
	return chain.Params{
		Allocations: map[chain.Address]uint64{}, BlockIntervalMS: 1000, ChainID: "test", Consensus: "pow",
		InitialDifficulty: 1, MaxBlockBytes: 20_000, MaxDataBytes: 10_000, Reward: 1,
		Timestamp: uint64(time.Now().Add(-240*time.Hour).UnixMilli()) / 3_600_000 * 3_600_000,
	}
}

// extend returns blocks followed by count new ones. note distinguishes branches. Each block has the same transaction,
// which the test's ledger does not execute, so that it has to be fetched.
func extend(rules *chain.Rules, blocks []*chain.Block, count int, note string) []*chain.Block {
	return extendWith(rules, blocks, count, note, transactions(rules, 1, 1)...)
}

// extendWith is extend with these transactions in each new block.
func extendWith(rules *chain.Rules, blocks []*chain.Block, count int, note string, txs ...*chain.Transaction) []*chain.Block {
	blocks = slices.Clone(blocks)
	state := rules.GenesisState()
	for i := range len(blocks) + count {
		if i == len(blocks) {
			h := state.NextHeader(chain.AddressOf(make([]byte, 32)), note, state.Tip.Timestamp+1)
			h.TxCount, h.TxRoot = chain.TxSummary(txs)
			h.Hash = h.ComputeHash()
			blocks = append(blocks, chain.NewBlock(h, txs))
		}
		state = state.Extend(&blocks[i].Header)
	}
	return blocks
}

// testLedger keeps blocks in memory and follows the chain with the most work.
type testLedger struct {
	provedWork atomic.Pointer[chain.Work] // of the last call of NoteProvedWork

	rules *chain.Rules

	mu       sync.Mutex
	states   map[chain.Hash]chain.State
	tip      chain.State
	pool     []*chain.Transaction
	accepts  func(*chain.Transaction) bool // nil: accepts everything
	refusals int                           // transactions that the pool has rejected
	failure  error                         // returned by AddBlocks

	certified chain.Cursor // becomes final once its block is added
	pin       chain.Cursor // gets its height, and becomes the tip, once its block is added
}

func newTestLedger(rules *chain.Rules, blocks []*chain.Block) *testLedger {
	genesis := rules.GenesisState()
	l := &testLedger{rules: rules, tip: genesis, states: map[chain.Hash]chain.State{genesis.Tip.Hash: genesis}}
	if _, err := l.AddBlocks(chain.Source{}, blocks...); err != nil {
		panic(err)
	}
	return l
}

// stored returns all blocks but genesis, parents first.
func (l *testLedger) stored() (blocks []*chain.Block) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.states {
		if s.Tip.Height > 0 {
			blocks = append(blocks, chain.NewBlock(s.Tip, nil))
		}
	}
	slices.SortFunc(blocks, func(a, b *chain.Block) int { return int(a.Height) - int(b.Height) })
	return blocks
}

func (l *testLedger) WritesPaused() error { return nil }
func (l *testLedger) Final() chain.Final  { return chain.Final{} }

func (l *testLedger) Required() chain.Cursor { return chain.Cursor{} }

func (l *testLedger) Pin() (chain.Cursor, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pin, l.pin.Hash != chain.Hash{} && l.pin.Height == 0
}

func (l *testLedger) NoteProvedWork(_ *chain.RulePanicError, work chain.Work) {
	l.provedWork.Store(&work)
}

func (l *testLedger) Tip() chain.State {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tip
}

func (l *testLedger) StateAt(hash chain.Hash) (chain.State, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s, ok := l.states[hash]; ok {
		return s, nil
	}
	return chain.State{}, errors.New("unknown block")
}

func (l *testLedger) Has(hash chain.Hash) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, ok := l.states[hash]
	return ok, nil
}

func (l *testLedger) Certified() chain.Cursor {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.certified.Height > l.tip.Final.Height {
		return l.certified
	}
	return l.tip.Final
}

func (l *testLedger) Locator() (hashes []chain.Hash, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := l.tip.Tip.Height
	step := uint64(1)
	for h := l.tip.Tip; ; h = l.states[h.PrevHash].Tip {
		if h.Height == next {
			hashes = append(hashes, h.Hash)
			if len(hashes) >= 10 {
				step *= 2
			}
			next -= min(next, step)
		}
		if h.Height == 0 {
			return hashes, nil
		}
	}
}

func (l *testLedger) AddBlocks(_ chain.Source, blocks ...*chain.Block) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.failure != nil {
		return 0, l.failure
	}
	for i, b := range blocks {
		parent, ok := l.states[b.PrevHash]
		if !ok {
			return i, chain.ErrUnknownParent
		}
		if err := parent.VerifyHeader(&b.Header); err != nil {
			return i, err
		}
		state := parent.Extend(&b.Header)
		if b.Hash == l.certified.Hash {
			state.Final = l.certified
		}
		l.states[b.Hash] = state
		if b.Hash == l.pin.Hash {
			l.pin = b.Cursor()
			l.tip = state
		}
		if state.Head().Better(l.tip.Head()) {
			l.tip = state
		}
	}
	return len(blocks), nil
}

func (l *testLedger) TransactionIDs(int) (ids []chain.Hash) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, tx := range l.pool {
		ids = append(ids, tx.ID())
	}
	return ids
}

func (l *testLedger) MissingTransactions(ids []chain.Hash) ([]chain.Hash, error) {
	have := l.TransactionIDs(0)
	return slices.DeleteFunc(slices.Clone(ids), func(id chain.Hash) bool { return slices.Contains(have, id) }), nil
}

func (l *testLedger) VerifiedTransaction(id chain.Hash) *chain.Transaction {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, tx := range l.pool {
		if tx.ID() == id && tx.Verified() {
			return tx
		}
	}
	return nil
}

func (l *testLedger) AddTransaction(_ chain.Source, tx *chain.Transaction) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.accepts != nil && !l.accepts(tx) {
		l.refusals++
		return false, chain.ErrPolicy
	}
	l.pool = append(l.pool, tx)
	return true, nil
}

// testPeer serves a chain and a pool. It is honest unless one of its functions is set.
type testPeer struct {
	Peer
	blocks  []*chain.Block
	lines   [][]byte       // their headers
	side    []*chain.Block // that it has reverted, and still serves
	pool    []*chain.Transaction
	latency time.Duration // of each request

	headers   func(lines [][]byte) [][]byte             // changes the headers that it sends
	bodies    func(lines [][]byte) [][]byte             // changes the blocks that it sends
	delay     func(ctx context.Context, request string) // instead of latency
	busy      bool
	requested map[chain.Hash]int // how often each block was requested
	asked     map[string]int     // number of requests by kind
}

// silent returns a delay function that never answers requests of this kind.
func silent(kind string) func(context.Context, string) {
	return func(ctx context.Context, request string) {
		if request == kind {
			select {
			case <-time.After(10 * time.Second): // the time limit of a stream
			case <-ctx.Done():
			}
		}
	}
}

// testNetwork connects a Syncer to testPeers and records events in a reputation tracker.
type testNetwork struct {
	*reputation.Tracker
	ledger  *testLedger
	mu      sync.Mutex
	peers   []*testPeer
	changed chan struct{}
	isSlow  atomic.Bool // the node's link is full, so that a late answer is no error
	busy    atomic.Pointer[downloads.BusyLink]
}

func (net *testNetwork) HasEmptyPool(peer.ID) bool     { return false }
func (net *testNetwork) IsSlow(peer.ID) bool           { return net.isSlow.Load() }
func (net *testNetwork) BusyLink() *downloads.BusyLink { return net.busy.Load() }

// testNode is a Syncer with its ledger and peers.
type testNode struct {
	*Syncer
	t           *testing.T
	ledger      *testLedger
	net         *testNetwork
	clockOffset atomic.Int64 // added to the clock
}

// run runs a test in virtual time with a Syncer whose ledger has the given number of blocks.
func run(t *testing.T, ours int, test func(n *testNode, rules *chain.Rules)) {
	synctest.Test(t, func(t *testing.T) {
		rules := testRules(t)
		n := startNode(t, rules, extend(rules, nil, ours, "ours"))
		test(n, rules)
	})
}

func startNode(t *testing.T, rules *chain.Rules, blocks []*chain.Block) *testNode {
	t.Helper()
	n := &testNode{t: t, ledger: newTestLedger(rules, blocks)}
	n.net = &testNetwork{Tracker: reputation.New(reputation.Config{}), ledger: n.ledger, changed: make(chan struct{})}
	n.net.OnChange(func(peer.ID) { n.net.notify() })
	n.Syncer = New(n.ledger, n.ledger, n.net, Config{
		Rules: rules, Reputation: n.net.Tracker, Logger: slog.New(slog.DiscardHandler), Now: func() time.Time { return time.Now().Add(time.Duration(n.clockOffset.Load())) }, OnChange: n.net.notify,
		Safely: func(f func() error) error { return f() },
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { n.Run(ctx); close(done) }()
	t.Cleanup(func() { cancel(); <-done })
	return n
}

// connect adds peers that claim the work of their blocks plus extra.
func (n *testNode) connect(extra uint64, peers ...*testPeer) {
	n.net.mu.Lock()
	for _, p := range peers {
		state := n.cfg.Rules.GenesisState()
		for _, b := range p.blocks {
			state = state.Extend(&b.Header)
			p.lines = append(p.lines, b.Header.Canonical())
		}
		if p.ID == "" {
			p.ID = peer.ID(fmt.Sprintf("peer %d", len(n.net.peers)))
		}
		state.Final = p.Head.Final
		p.Head, p.Online, p.Connected = state.Head(), true, time.Now()
		p.Head.Work = p.Head.Work.Add(extra)
		p.requested, p.asked = map[chain.Hash]int{}, map[string]int{}
		n.net.peers = append(n.net.peers, p)
	}
	n.net.mu.Unlock()
	n.net.notify()
}

// asked returns how many requests of this kind p has received.
func (n *testNode) asked(p *testPeer, kind string) int {
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	return p.asked[kind]
}

// fetched returns how many different blocks were requested from p.
func (n *testNode) fetched(p *testPeer) int {
	n.net.mu.Lock()
	defer n.net.mu.Unlock()
	return len(p.requested)
}

// wasPaused reports whether sync has ever paused p for this reason.
func (n *testNode) wasPaused(p *testPeer, reason reputation.Reason) bool {
	return slices.ContainsFunc(n.net.Record(p.ID).Events, func(e reputation.PeerEvent) bool {
		return e.Event == reputation.EventPaused && e.Reason == reason
	})
}

// awaitTip waits until the node has all blocks of p.
func (n *testNode) awaitTip(p *testPeer, within time.Duration) {
	n.t.Helper()
	want := p.blocks[len(p.blocks)-1].Hash
	for end := time.Now().Add(within); n.ledger.Tip().Tip.Hash != want; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			n.t.Fatalf("after %s the height is %d, want %d", within, n.ledger.Tip().Tip.Height, len(p.blocks))
		}
	}
}

// pauseReason sleeps and then returns why sync has paused p, or "".
func (n *testNode) pauseReason(p *testPeer, after time.Duration) reputation.Reason {
	time.Sleep(after)
	return n.net.Record(p.ID).PauseReason
}

func (net *testNetwork) Peers(match func(chain.Head) bool) (list []Peer) {
	certified := net.ledger.Certified()
	net.mu.Lock()
	defer net.mu.Unlock()
	for _, p := range net.peers {
		listed := p.Peer
		if listed.Head.Final.Height >= certified.Height {
			listed.Head.Final = certified
		}
		if match(listed.Head) {
			list = append(list, listed)
		}
	}
	return list
}

func (net *testNetwork) Changed() <-chan struct{} {
	net.mu.Lock()
	defer net.mu.Unlock()
	return net.changed
}

func (net *testNetwork) notify() {
	net.mu.Lock()
	defer net.mu.Unlock()
	close(net.changed)
	net.changed = make(chan struct{})
}

func (*testNetwork) Announce() {}

// ask counts a request and waits for the answer. It fails if ctx ends, or if the peer is busy
// or silent.
func (net *testNetwork) ask(ctx context.Context, id peer.ID, kind string) (*testPeer, error) {
	net.mu.Lock()
	p := net.peers[slices.IndexFunc(net.peers, func(p *testPeer) bool { return p.ID == id })]
	p.asked[kind]++
	busy := p.busy
	net.mu.Unlock()
	if busy {
		return nil, reputation.Errorf(reputation.ReasonBusy, "too many requests")
	}
	began := time.Now()
	if p.delay != nil {
		p.delay(ctx, kind)
	} else {
		time.Sleep(p.latency)
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if time.Since(began) >= 10*time.Second && !net.isSlow.Load() {
		return nil, os.ErrDeadlineExceeded
	}
	return p, nil
}

func (net *testNetwork) AskStatus(ctx context.Context, p Peer) (chain.Head, error) {
	known, err := net.ask(ctx, p.ID, "status")
	if err != nil {
		return chain.Head{}, err
	}
	return known.Head, nil
}

func (net *testNetwork) AskHeaders(ctx context.Context, p Peer, locator []chain.Hash, take func([]byte) error) error {
	known, err := net.ask(ctx, p.ID, "headers")
	if err != nil {
		return err
	}
	from := 0
	for _, hash := range locator {
		if i := slices.IndexFunc(known.blocks, func(b *chain.Block) bool { return b.Hash == hash }); i >= 0 {
			from = i + 1
			break
		}
	}
	return answer(slices.Clone(known.lines[from:min(from+MaxHeaders, len(known.lines))]), known.headers, take)
}

func (net *testNetwork) AskBlocks(ctx context.Context, p Peer, hashes []chain.Hash, take func([]byte) error) error {
	known, err := net.ask(ctx, p.ID, "blocks")
	if err != nil {
		return err
	}
	net.mu.Lock()
	stored := slices.Concat(known.blocks, known.side)
	net.mu.Unlock()
	var lines [][]byte
	for _, hash := range hashes {
		i := slices.IndexFunc(stored, func(b *chain.Block) bool { return b.Hash == hash })
		if i < 0 {
			break
		}
		net.mu.Lock()
		known.requested[hash]++
		net.mu.Unlock()
		lines = append(lines, stored[i].Raw())
	}
	return answer(lines, known.bodies, take)
}

func answer(lines [][]byte, change func([][]byte) [][]byte, take func([]byte) error) error {
	if change != nil {
		lines = change(lines)
	}
	for _, line := range lines {
		if err := take(line); err != nil {
			return err
		}
	}
	return nil
}

func (net *testNetwork) AskPool(ctx context.Context, id peer.ID, ours []chain.Hash) (ids []chain.Hash, err error) {
	known, err := net.ask(ctx, id, "pool")
	if err != nil {
		return nil, err
	}
	for _, tx := range known.pool {
		ids = append(ids, tx.ID())
	}
	if len(ids) == len(ours) {
		return nil, nil
	}
	return ids, nil
}

func (net *testNetwork) AskTransactions(ctx context.Context, id peer.ID, ids []chain.Hash, take func([]byte) error) error {
	known, err := net.ask(ctx, id, "transactions")
	if err != nil {
		return err
	}
	var lines [][]byte
	for _, id := range ids {
		if i := slices.IndexFunc(known.pool, func(tx *chain.Transaction) bool { return tx.ID() == id }); i >= 0 {
			lines = append(lines, known.pool[i].Raw())
		}
	}
	return answer(lines, nil, take)
}
