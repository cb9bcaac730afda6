// Package reverted finds the transactions that a node's latest reorgs have taken off the best chain.
//
// The store indexes only the best chain. A search therefore reads the reverted blocks of each reorg once, and keeps the
// IDs and the parties of their transactions in memory, which takes at most about 3 MB. What has become of a transaction
// can change with every block, so it is looked up each time, but only for the transactions that match.
package reverted

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

// The limits of a search.
const (
	MaxReorgs       = 10   // the latest ones
	MaxBlocks       = 200  // of each reverted branch, its last ones
	MaxTransactions = 1000 // of those blocks, their first ones
)

// Store is the part of a store.Store that a search needs.
type Store interface {
	Reorgs(before *uint64, limit int) ([]store.Reorg, error)
	BlockInfo(hash chain.Hash) (store.BlockInfo, error)
	RawTransactions(block chain.Hash) ([][]byte, error)
	Transaction(id chain.Hash) (store.Location, error)
}

// Query selects transactions. Its zero value has no condition, but Limit has to be positive.
type Query struct {
	ID      abbrev.Pattern
	Account chain.Address // the sender or the receiver
	Above   uint64        // a height; only the blocks above it are searched
	Limit   int
}

// Transaction is a transaction that is not on the best chain, with the last block that had it.
type Transaction struct {
	ID     chain.Hash
	Block  *chain.Header
	Index  uint64
	Reorg  store.Reorg
	Signed []byte // canonical JSON
}

// Result is the answer to a query.
type Result struct {
	Transactions []Transaction // those of the latest reorg first, and the last ones of its branch first
	IsComplete   bool          // no reverted transaction lies beyond the limits of a search
}

// Index remembers the reverted branches between searches. The zero value is ready, and it is safe for concurrent use.
type Index struct {
	mu       sync.Mutex
	branches map[span]*branch // of the latest reorgs; guarded by mu
}

// span identifies a reverted branch. The number of its reorg would not do, because a repair can give it to another one.
type span struct{ fork, tip chain.Cursor }

// branch does not change once it has been read.
type branch struct {
	entries   []entry            // in the order of the blocks
	positions map[chain.Hash]int // in entries, by ID
	isWhole   bool
}

// candidates returns the entries that can match a pattern.
func (b *branch) candidates(id abbrev.Pattern) []entry {
	hash, isFull := id.FullHash()
	if !isFull {
		return b.entries
	}
	if i, found := b.positions[hash]; found {
		return b.entries[i : i+1]
	}
	return nil
}

type entry struct {
	id       chain.Hash
	from, to chain.Address
	block    *chain.Header
	index    int
}

// Search returns the transactions that match a query. It stops early once it has maxBytes of them.
func (x *Index) Search(ctx context.Context, st Store, q Query, maxBytes int) (Result, error) {
	reorgs, err := st.Reorgs(nil, MaxReorgs+1)
	if err != nil {
		return Result{}, fmt.Errorf("read reorgs: %w", err)
	}
	result := Result{IsComplete: len(reorgs) <= MaxReorgs}
	reorgs = reorgs[:min(len(reorgs), MaxReorgs)]
	branches, err := x.branchesOf(ctx, st, reorgs)
	if err != nil {
		return Result{}, err
	}
	for _, b := range branches {
		result.IsComplete = result.IsComplete && b.isWhole
	}
	seen := map[chain.Hash]bool{} // Several reorgs can revert the same transaction.
	reader := transactionReader{store: st}
	for i, b := range branches {
		for _, e := range slices.Backward(b.candidates(q.ID)) {
			if !q.matches(&e) || seen[e.id] {
				continue
			}
			seen[e.id] = true
			_, err := st.Transaction(e.id)
			if err == nil { // It is on the best chain again.
				continue
			}
			if !errors.Is(err, store.ErrNotFound) {
				return Result{}, fmt.Errorf("read transaction %s: %w", e.id, err)
			}
			signed, err := reader.read(e)
			if err != nil {
				return Result{}, err
			}
			result.Transactions = append(result.Transactions, Transaction{e.id, e.block, uint64(e.index), reorgs[i], signed})
			maxBytes -= len(signed)
			if len(result.Transactions) == q.Limit || maxBytes <= 0 {
				result.IsComplete = false
				return result, nil
			}
		}
	}
	return result, nil
}

func (q *Query) matches(e *entry) bool {
	if e.block.Height <= q.Above {
		return false
	}
	if q.Account != "" && e.from != q.Account && e.to != q.Account {
		return false
	}
	return q.ID.MatchesHash(e.id)
}

// branchesOf returns the reverted branch of each reorg, and forgets all others.
func (x *Index) branchesOf(ctx context.Context, st Store, reorgs []store.Reorg) ([]*branch, error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	var list []*branch
	kept := map[span]*branch{}
	for _, r := range reorgs {
		key := span{r.Fork, r.Old}
		b := x.branches[key]
		if b == nil {
			var err error
			if b, err = readBranch(ctx, st, key); err != nil {
				return nil, err
			}
		}
		kept[key] = b
		list = append(list, b)
	}
	x.branches = kept
	return list, nil
}

func readBranch(ctx context.Context, st Store, s span) (*branch, error) {
	length := s.tip.Height - min(s.tip.Height, s.fork.Height)
	var headers []*chain.Header // of the blocks with transactions, the last one first
	hash := s.tip.Hash
	for range min(length, MaxBlocks) {
		info, err := st.BlockInfo(hash)
		if err != nil {
			return nil, fmt.Errorf("read header of %s: %w", hash, err)
		}
		if info.Header.TxCount > 0 {
			headers = append(headers, &info.Header)
		}
		hash = info.Header.PrevHash
	}
	b := &branch{positions: map[chain.Hash]int{}, isWhole: length <= MaxBlocks}
	for _, header := range slices.Backward(headers) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		txs, err := st.RawTransactions(header.Hash)
		if err != nil {
			return nil, fmt.Errorf("read block %s: %w", header.Hash, err)
		}
		b.entries = slices.Grow(b.entries, min(len(txs), MaxTransactions-len(b.entries)))
		for i, signed := range txs {
			if len(b.entries) == MaxTransactions {
				b.isWhole = false
				return b, nil
			}
			from, to := chain.PartiesOf(signed)
			id := chain.Hash(sha256.Sum256(signed))
			b.positions[id] = len(b.entries)
			b.entries = append(b.entries, entry{id, from, to, header, i})
		}
	}
	return b, nil
}

// transactionReader reads the bytes of transactions. Several in a row are usually of the same block.
type transactionReader struct {
	store Store
	block chain.Hash
	txs   [][]byte // of that block
}

func (r *transactionReader) read(e entry) ([]byte, error) {
	if r.block != e.block.Hash {
		txs, err := r.store.RawTransactions(e.block.Hash)
		if err != nil {
			return nil, fmt.Errorf("read block %s: %w", e.block.Hash, err)
		}
		r.block = e.block.Hash
		r.txs = txs
	}
	if e.index >= len(r.txs) {
		return nil, fmt.Errorf("%w: block %s has lost transaction %s", store.ErrWrongRow, r.block, e.id)
	}
	return slices.Clone(r.txs[e.index]), nil // A slice would keep the whole block in memory.
}
