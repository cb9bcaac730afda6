package serve

import (
	"context"
	"fmt"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

const (
	keptBlocks   = 8
	maxFetches   = 8 // at a time, of each kind; each may hold one of the node's event streams
	fetchTimeout = 30 * time.Second

	// reuseFor is how long the receipt of a block serves its other transactions. A recovery may give up
	// the later block to which it leads, and takes longer than that, because the node has to restart.
	reuseFor = 250 * time.Millisecond
)

// receipts gets the receipts of one key's recorded transactions. Those of one block differ only in
// the transaction and its proof. So the node makes one for each block, and the others come from the block.
type receipts struct {
	node    *client.Client
	byBlock *shared[*chain.Receipt]
	byID    *shared[*chain.Receipt] // of repeated requests, whose block is not known
	trees   *shared[*blockTree]
}

func newReceipts(node *client.Client) *receipts {
	return &receipts{node, newShared[*chain.Receipt](reuseFor), newShared[*chain.Receipt](0), newShared[*blockTree](math.MaxInt64)}
}

// get waits for the receipt of a recorded transaction. at is its location, or zero. The caller must
// not change the receipt.
func (rs *receipts) get(ctx context.Context, id chain.Hash, at client.Location) (*chain.Receipt, error) {
	fetch := func(ctx context.Context) (*chain.Receipt, error) { return rs.node.WaitForReceipt(ctx, id, nil) }
	if at.Block == (chain.Hash{}) {
		return rs.byID.start(ctx, id, fetch).wait(ctx)
	}
	one, first := rs.byBlock.join(ctx, at.Block, fetch)
	if first {
		return one.wait(ctx)
	}
	tree, err := rs.trees.start(ctx, at.Block, func(ctx context.Context) (*blockTree, error) {
		b, err := rs.node.Block(ctx, at.Block.String())
		if err != nil {
			return nil, err
		}
		return newBlockTree(b), nil
	}).wait(ctx)
	if err != nil {
		return nil, err
	}
	other, err := one.wait(ctx)
	if err != nil {
		return nil, err
	}
	return tree.receipt(id, at.Index, other)
}

// blockTree is a block with all hashes of its tree of transactions.
type blockTree struct {
	*chain.Block
	levels [][]merkle.Hash
}

func newBlockTree(b *chain.Block) *blockTree {
	t := &blockTree{b, make([][]merkle.Hash, 1)}
	var frontier merkle.Frontier
	for _, tx := range b.Transactions {
		t.levels[0] = append(t.levels[0], merkle.LeafHash(tx.Raw()))
		var nodes []merkle.Node
		frontier, nodes = frontier.Append(tx.Raw())
		for _, n := range nodes {
			for int(n.Level) >= len(t.levels) {
				t.levels = append(t.levels, nil)
			}
			t.levels[n.Level] = append(t.levels[n.Level], n.Hash)
		}
	}
	return t
}

// receipt returns the receipt of a transaction, given that of another one of its sender in this block.
func (t *blockTree) receipt(id chain.Hash, index uint64, other *chain.Receipt) (*chain.Receipt, error) {
	size := uint64(len(t.Transactions))
	if index >= size || t.Transactions[index].ID() != id || other.Header.Hash != t.Hash {
		return nil, fmt.Errorf("transaction %s is not at its place in block %s", id, t.Hash)
	}
	path, err := merkle.Proof(index, size, func(level uint, i uint64) (merkle.Hash, error) { return t.levels[level][i], nil })
	if err != nil {
		return nil, err
	}
	r := *other
	r.Transaction, r.TxIndex, r.TxProof = *t.Transactions[index], index, make([]chain.Hash, len(path))
	for i, h := range path {
		r.TxProof[i] = chain.Hash(h)
	}
	return &r, nil
}

// shared runs one fetch for all callers with the same key, and keeps the latest results for a time.
type shared[T any] struct {
	keep  time.Duration
	slots chan struct{}

	mu     sync.Mutex
	latest *simplelru.LRU[chain.Hash, *fetched[T]] // guarded by mu
}

type fetched[T any] struct {
	done  chan struct{} // closed when value and err are set
	value T
	err   error
	ended time.Time // zero while it runs; guarded by shared.mu
}

func newShared[T any](keep time.Duration) *shared[T] {
	latest, _ := simplelru.NewLRU[chain.Hash, *fetched[T]](keptBlocks, nil) // the size is valid
	return &shared[T]{keep: keep, slots: make(chan struct{}, maxFetches), latest: latest}
}

func (s *shared[T]) start(ctx context.Context, key chain.Hash, fetch func(context.Context) (T, error)) *fetched[T] {
	f, _ := s.join(ctx, key, fetch)
	return f
}

// join returns the fetch of a key, and whether it is the caller's. A fetch outlasts ctx, because
// others may wait for it.
func (s *shared[T]) join(ctx context.Context, key chain.Hash, fetch func(context.Context) (T, error)) (_ *fetched[T], first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f, ok := s.latest.Get(key); ok && (f.ended.IsZero() || f.err == nil && time.Since(f.ended) < s.keep) {
		return f, false
	}
	f := &fetched[T]{done: make(chan struct{})}
	s.latest.Add(key, f)
	go func() {
		defer close(f.done)
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchTimeout)
		defer cancel()
		s.slots <- struct{}{}
		f.value, f.err = fetch(ctx)
		<-s.slots
		s.mu.Lock()
		defer s.mu.Unlock()
		f.ended = time.Now()
	}()
	return f, true
}

func (f *fetched[T]) wait(ctx context.Context) (value T, err error) {
	select {
	case <-f.done:
		return f.value, f.err
	case <-ctx.Done():
		return value, context.Cause(ctx)
	}
}
