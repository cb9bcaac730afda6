package ledger_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// world is a ledger on a disk in memory with its own clock, and named keys and blocks.
type world struct {
	t      testing.TB
	rules  *chain.Rules
	store  *store.Store
	ledger *ledger.Ledger
	now    time.Time
	blocks map[string]*chain.Block
	names  map[chain.Hash]string
	states map[string]chain.State
	read   func() // if set, called for each block that the store reads
	stored func() // if set, called after each commit of the store
}

const startMS = 1_790_000_000_000

// key returns the seed of a named account. Alice has a balance at genesis.
func key(name string) []byte {
	seed := make([]byte, 32)
	copy(seed, name)
	return seed
}

func addressOf(r *chain.Rules, name string) chain.Address {
	return r.Sign(chain.Transaction{}, key(name)).From
}

func newWorld(t testing.TB) *world {
	t.Helper()
	return newWorldOn(t, vfs.NewMem())
}

// newWorldOn is newWorld with a given disk and changed parameters.
func newWorldOn(t testing.TB, disk vfs.FS, change ...func(*chain.Params)) *world {
	t.Helper()
	params := chain.Params{
		Allocations:     map[chain.Address]uint64{},
		BlockIntervalMS: 1000, ChainID: "tree", Consensus: "pow", InitialDifficulty: 1,
		MaxBlockBytes: 100_000, MaxDataBytes: 1000, Reward: 50, Timestamp: startMS,
	}
	bare, err := chain.NewRules(params)
	if err != nil {
		t.Fatal(err)
	}
	params.Allocations[addressOf(bare, "alice")] = 1000
	for _, f := range change {
		f(&params)
	}
	rules, err := chain.NewRules(params)
	if err != nil {
		t.Fatal(err)
	}
	lock, err := store.LockDir("data", disk)
	if err != nil {
		t.Fatal(err)
	}
	var w *world
	st, err := store.Open(lock, rules, store.Options{CacheBytes: cacheOn(disk), Observe: func(stage string, _ time.Duration) {
		if stage == store.StageBlock && w.read != nil {
			w.read()
		}
		if stage == store.StageCommit && w.stored != nil {
			w.stored()
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	w = &world{
		t: t, rules: rules, store: st, now: time.UnixMilli(startMS + 1_000_000),
		blocks: map[string]*chain.Block{"g": rules.Genesis()},
		names:  map[chain.Hash]string{rules.Genesis().Hash: "g"},
		states: map[string]chain.State{"g": rules.GenesisState()},
	}
	w.ledger, err = ledger.Open(st, rules, ledger.Config{Now: func() time.Time { return w.now }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		var last uint64
		inOnePass := func(done, _ uint64) {
			if done < last {
				t.Error("the verification needs a second pass")
			}
			last = done
		}
		if err := w.store.Verify(context.Background(), inOnePass); err != nil && !errors.Is(err, store.ErrFailed) {
			t.Errorf("the store does not verify: %v", err)
		}
		_ = w.store.Close()
		_ = lock.Close()
	})
	return w
}

// restart opens the ledger again on the disk after a crash.
func (w *world) restart(disk vfs.FS) {
	w.t.Helper()
	lock, err := store.LockDir("data", disk)
	if err != nil {
		w.t.Fatal(err)
	}
	if w.store, err = store.Open(lock, w.rules, store.Options{}); err != nil {
		w.t.Fatal(err)
	}
	if w.ledger, err = ledger.Open(w.store, w.rules, ledger.Config{Now: func() time.Time { return w.now }}); err != nil {
		w.t.Fatal(err)
	}
}

// pay signs a transfer.
func (w *world) pay(from, to string, nonce, amount uint64) *chain.Transaction {
	return w.rules.Sign(chain.Transaction{Amount: amount, Nonce: nonce, To: addressOf(w.rules, to)}, key(from))
}

// grow makes a block with a name and transactions on another block.
func (w *world) grow(name, parent string, txs ...*chain.Transaction) *chain.Block {
	w.t.Helper()
	s, ok := w.states[parent]
	if !ok {
		w.t.Fatalf("block %q has the parent %q, which is not drawn", name, parent)
	}
	h := s.NextHeader(addressOf(w.rules, "miner"), name, s.Tip.Timestamp+1000)
	return w.seal(name, s, h, txs)
}

func (w *world) seal(name string, parent chain.State, h chain.Header, txs []*chain.Transaction) *chain.Block {
	w.t.Helper()
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	h.Hash = h.ComputeHash() // at difficulty 1 every hash is valid
	b, err := w.rules.DecodeBlock(chain.NewBlock(h, txs).Raw())
	if err != nil {
		w.t.Fatal(err)
	}
	w.blocks[name], w.names[b.Hash] = b, name
	w.states[name] = parent.Extend(&b.Header)
	return b
}

// draw makes the blocks of a tree such as
//
//	g─a─b─c
//	  └─x─y
//
// in which a branch hangs below the first letter of its parent. txs has the
// transactions of the blocks by name.
func (w *world) draw(picture string, txs map[string][]*chain.Transaction) {
	w.t.Helper()
	above := map[int]string{} // column → name
	for line := range strings.SplitSeq(picture, "\n") {
		runes := []rune(line)
		parent := ""
		for col := 0; col < len(runes); {
			switch r := runes[col]; r {
			case ' ', '\t', '─':
				col++
			case '└', '├':
				parent = above[col]
				col++
			case '│':
				col++
			default:
				end := col
				for end < len(runes) && !strings.ContainsRune(" ─└├│", runes[end]) {
					end++
				}
				name := string(runes[col:end])
				if w.blocks[name] == nil {
					w.grow(name, parent, txs[name]...)
				}
				above[col], parent, col = name, name, end
			}
		}
	}
}

// fresh returns a block as a peer would send it.
func (w *world) fresh(name string) *chain.Block {
	w.t.Helper()
	b, ok := w.blocks[name]
	if !ok {
		w.t.Fatalf("block %q is not drawn", name)
	}
	again, err := w.rules.DecodeBlock(b.Raw())
	if err != nil {
		w.t.Fatal(err)
	}
	return again
}

var (
	fromPeer = chain.Source{Origin: chain.FromGossip, Peer: "12D3KooWPeer"}
	fromSync = chain.Source{Origin: chain.FromSync, Peer: "12D3KooWPeer"}
)

// gossip checks and adds named blocks one by one, as they arrive by gossip.
func (w *world) gossip(names ...string) error {
	w.t.Helper()
	var last error
	for _, name := range names {
		b := w.fresh(name)
		if last = w.ledger.CheckBlock(fromPeer, b); last == nil {
			_, last = w.ledger.AddBlocks(fromPeer, b)
		}
	}
	return last
}

// submit adds a transaction to the pool.
func (w *world) submit(src chain.Source, tx *chain.Transaction) error {
	w.t.Helper()
	_, err := w.ledger.Transactions().AddTransaction(src, tx)
	return err
}

// fetch adds named blocks in one call, as sync does.
func (w *world) fetch(names ...string) (int, error) {
	w.t.Helper()
	var blocks []*chain.Block
	for _, name := range names {
		blocks = append(blocks, w.fresh(name))
	}
	return w.ledger.AddBlocks(fromSync, blocks...)
}

// best returns the names of the best chain, as "g a b".
func (w *world) best() string {
	w.t.Helper()
	hashes, err := w.store.Hashes(0, 1000)
	if err != nil {
		w.t.Fatal(err)
	}
	var names []string
	for _, h := range hashes {
		names = append(names, w.names[h])
	}
	if tip := w.ledger.Tip().Tip.Hash; w.names[tip] != names[len(names)-1] {
		w.t.Fatalf("Tip is %s, the store's best chain ends in %s", w.names[tip], names[len(names)-1])
	}
	return strings.Join(names, " ")
}

func (w *world) requireBest(want string) {
	w.t.Helper()
	if got := w.best(); got != want {
		w.t.Fatalf("best chain: want %s, got %s", want, got)
	}
}

// steps formats what Since returns, as "-c -b +x +y".
func (w *world) steps(from string, n int) (string, chain.Cursor) {
	w.t.Helper()
	steps, next, err := w.ledger.Since(w.blocks[from].Cursor(), n)
	if err != nil {
		w.t.Fatal(err)
	}
	var parts []string
	for _, s := range steps {
		sign := "+"
		if s.Revert {
			sign = "-"
		}
		parts = append(parts, fmt.Sprint(sign, w.names[s.Block.Hash]))
	}
	return strings.Join(parts, " "), next
}

func requireClosed(t *testing.T, c <-chan struct{}, why string) {
	t.Helper()
	select {
	case <-c:
	default:
		t.Errorf("not stale: %s", why)
	}
}

// uncached is a disk whose store has no cache, which a test would count as the ledger's memory.
type uncached struct{ vfs.FS }

func cacheOn(disk vfs.FS) int64 {
	if _, is := disk.(uncached); is {
		return pebbledb.NoCache
	}
	return 0
}
