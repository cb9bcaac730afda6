package serve

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/internal/apitransport"
	"github.com/lp2pnode/lp2pnode/internal/lru"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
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
	rules   *chain.Rules
	byBlock *shared[*encodedReceipt]
	byID    *shared[*encodedReceipt] // of repeated requests, whose block is not known
	trees   *shared[*blockTree]
	finals  *shared[finalBlock] // from what the Sender has fetched
}

func newReceipts(node *client.Client, rules *chain.Rules) *receipts {
	return &receipts{
		node: node, rules: rules, byBlock: newShared[*encodedReceipt](reuseFor), byID: newShared[*encodedReceipt](0),
		trees: newShared[*blockTree](math.MaxInt64), finals: newShared[finalBlock](reuseFor),
	}
}

// recorded is a transaction that the chain has settled.
type recorded struct {
	id    chain.Hash
	at    client.Location // or zero
	final *sendhook.Final // or nil
}

// finalBlock is a sendhook.Final in the form from which receipts are derived.
type finalBlock struct {
	tree    *blockTree
	receipt *encodedReceipt
}

// get returns the receipt of a recorded transaction. It asks the node unless the Sender has done so.
func (rs *receipts) get(ctx context.Context, tx recorded) (proof, error) {
	switch {
	case tx.final == nil:
		return rs.fetch(ctx, tx.id, tx.at)
	case tx.final.Block == nil:
		return encodeReceipt(tx.final.Receipt), nil
	}
	b, err := rs.finals.start(ctx, tx.at.Block, func(context.Context) (finalBlock, error) {
		return finalBlock{newBlockTree(tx.final.Block), encodeReceipt(tx.final.Receipt)}, nil
	}).wait(ctx)
	if err != nil {
		return nil, err
	}
	return b.tree.receipt(tx.id, tx.at.Index, b.receipt)
}

// fetch waits for the node's receipt of a recorded transaction. at is its location, or zero.
func (rs *receipts) fetch(ctx context.Context, id chain.Hash, at client.Location) (proof, error) {
	fetch := func(ctx context.Context) (*encodedReceipt, error) {
		r, err := rs.node.WaitForReceipt(ctx, id, nil)
		if err != nil {
			return nil, err
		}
		return encodeReceipt(r), nil
	}
	if at.Block == (chain.Hash{}) {
		return rs.byID.start(ctx, id, fetch).wait(ctx)
	}
	one, first := rs.byBlock.join(ctx, at.Block, fetch)
	if first {
		return one.wait(ctx)
	}
	tree, err := rs.trees.start(ctx, at.Block, func(ctx context.Context) (*blockTree, error) { return rs.fetchTree(ctx, at.Block) }).wait(ctx)
	if err != nil {
		return nil, err
	}
	other, err := one.wait(ctx)
	if err != nil {
		return nil, err
	}
	return tree.receipt(id, at.Index, other)
}

// fetchTree reads a block with the decoder of the rules, which is several times as fast as Client.Block.
func (rs *receipts) fetchTree(ctx context.Context, hash chain.Hash) (*blockTree, error) {
	raw, err := rs.node.Raw(ctx, "/v1/blocks/"+hash.String(), nil)
	if err != nil {
		return nil, err
	}
	b, err := rs.rules.DecodeBlock(raw)
	if err != nil {
		return nil, fmt.Errorf("block %s: %w", hash, err)
	}
	return newBlockTree(b), nil
}

// encodedReceipt is a receipt in canonical JSON, with the parts that others of its block and sender share.
type encodedReceipt struct {
	block      chain.Hash
	whole      []byte
	start, end []byte // of whole: before the transaction, and after tx_proof
}

func encodeReceipt(r *chain.Receipt) *encodedReceipt {
	whole := r.Canonical()
	// Fields are sorted, and a quote in a string is escaped, so the first of these names is the receipt's own.
	start := bytes.Index(whole, []byte(transactionField)) + len(transactionField)
	path := start + bytes.Index(whole[start:], []byte(txProofField))
	end := path + bytes.IndexByte(whole[path:], ']') + 1
	return &encodedReceipt{r.Header.Hash, whole, whole[:start], whole[end:]}
}

const transactionField, txProofField = `,"transaction":`, `,"tx_proof":`

func (r *encodedReceipt) appendTo(out []byte) []byte { return append(out, r.whole...) }

// blockTree is a block with all hashes of its tree of transactions.
type blockTree struct {
	*chain.Block
	tree merkle.Tree
}

func newBlockTree(b *chain.Block) *blockTree {
	leaves := make([]merkle.Hash, len(b.Transactions))
	for i, tx := range b.Transactions {
		leaves[i] = merkle.LeafHash(tx.Raw())
	}
	return &blockTree{b, merkle.NewTree(leaves)}
}

// receipt returns the receipt of a transaction, given that of another one of its sender in this block.
func (t *blockTree) receipt(id chain.Hash, index uint64, other *encodedReceipt) (proof, error) {
	if index >= uint64(len(t.Transactions)) || t.Transactions[index].ID() != id || other.block != t.Hash {
		return nil, fmt.Errorf("transaction %s is not at its place in block %s", id, t.Hash)
	}
	return &derivedReceipt{t, index, other}, nil
}

// derivedReceipt is the receipt of a transaction, made from its block and the receipt of another one.
type derivedReceipt struct {
	block *blockTree
	index uint64
	other *encodedReceipt
}

func (r *derivedReceipt) appendTo(out []byte) []byte {
	out = append(append(out, r.other.start...), r.block.Transactions[r.index].Raw()...)
	out = strconv.AppendUint(append(out, `,"tx_count":`...), r.block.TxCount, 10)
	out = strconv.AppendUint(append(out, `,"tx_index":`...), r.index, 10)
	out = appendProof(append(out, txProofField...), r.block.tree, r.index)
	return append(out, r.other.end...)
}

// appendProof appends the inclusion proof of an entry as a JSON array, lowest sibling first.
func appendProof(out []byte, tree merkle.Tree, index uint64) []byte {
	var buffer [20]merkle.Hash // enough for a million entries
	out = append(out, '[')
	for i, hash := range tree.AppendProof(buffer[:0], index) {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(out, '"')
		out = hex.AppendEncode(out, hash[:])
		out = append(out, '"')
	}
	return append(out, ']')
}

// shared runs one fetch for all callers with the same key, and keeps the latest results for a time.
type shared[T any] struct {
	keep  time.Duration
	slots chan struct{}

	mu     sync.Mutex
	latest lru.Cache[chain.Hash, *fetched[T]] // guarded by mu
}

type fetched[T any] struct {
	done  chan struct{} // closed when value and err are set
	value T
	err   error
	ended time.Time // zero while it runs; guarded by shared.mu
}

func newShared[T any](keep time.Duration) *shared[T] {
	latest, _ := lru.New[chain.Hash, *fetched[T]](keptBlocks) // the size is valid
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
		ctx, cancel := apitransport.WithTimeout(context.WithoutCancel(ctx), fetchTimeout)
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
