package reverted

import (
	"fmt"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

// countingStore has prepared reorgs, and counts what a search reads.
type countingStore struct {
	reorgs   []store.Reorg // the latest first
	headers  map[chain.Hash]chain.Header
	bodies   map[chain.Hash][][]byte
	included map[chain.Hash]bool

	lookups, blocks int
}

func newCountingStore() *countingStore {
	return &countingStore{headers: map[chain.Hash]chain.Header{}, bodies: map[chain.Hash][][]byte{}, included: map[chain.Hash]bool{}}
}

func (s *countingStore) Reorgs(_ *uint64, limit int) ([]store.Reorg, error) {
	return s.reorgs[:min(limit, len(s.reorgs))], nil
}

func (s *countingStore) BlockInfo(hash chain.Hash) (store.BlockInfo, error) {
	return store.BlockInfo{Header: s.headers[hash]}, nil
}

func (s *countingStore) RawTransactions(block chain.Hash) ([][]byte, error) {
	s.blocks++
	return s.bodies[block], nil
}

func (s *countingStore) Transaction(id chain.Hash) (store.Location, error) {
	s.lookups++
	if s.included[id] {
		return store.Location{}, nil
	}
	return store.Location{}, store.ErrNotFound
}

// revert adds a reorg that has reverted some blocks above a height.
func (s *countingStore) revert(fork uint64, blocks ...[]*chain.Transaction) {
	r := store.Reorg{Fork: chain.Cursor{Height: fork}, Old: chain.Cursor{Height: fork}}
	for _, txs := range blocks {
		h := chain.Header{Height: r.Old.Height + 1, PrevHash: r.Old.Hash, TxCount: uint64(len(txs))}
		copy(h.Hash[:], fmt.Sprint("block ", len(s.headers)))
		s.headers[h.Hash] = h
		for _, tx := range txs {
			s.bodies[h.Hash] = append(s.bodies[h.Hash], tx.Raw())
		}
		r.Old = h.Cursor()
	}
	s.reorgs = slices.Insert(s.reorgs, 0, r)
}

// payments returns payments of anna to a receiver.
func payments(to chain.Address, count int) (txs []*chain.Transaction) {
	for nonce := range uint64(count) {
		txs = append(txs, chain.NewTransaction(chain.Transaction{From: "anna", To: to, Nonce: nonce}))
	}
	return txs
}

func search(t *testing.T, x *Index, s *countingStore, q Query) Result {
	t.Helper()
	s.lookups = 0
	s.blocks = 0
	result, err := x.Search(t.Context(), s, q, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func patternOf(tx *chain.Transaction) abbrev.Pattern {
	pattern, _ := abbrev.Parse(abbrev.Transaction, tx.ID().String())
	return pattern
}

func TestSearchReadsEachReorgOnceAndLooksUpOnlyMatches(t *testing.T) {
	s := newCountingStore()
	for i := range uint64(MaxReorgs) {
		s.revert(2*i, payments(chain.Address(fmt.Sprint("shop", i)), MaxTransactions))
	}
	var x Index
	unknown := Query{ID: patternOf(payments("nobody", 1)[0]), Limit: 15}
	if got := search(t, &x, s, unknown); !got.IsComplete || s.blocks != MaxReorgs || s.lookups != 0 {
		t.Errorf("the first search has read %d blocks and made %d look-ups for %+v", s.blocks, s.lookups, got)
	}
	for name, row := range map[string]struct {
		query         Query
		found, blocks int
	}{
		"an unknown ID":       {unknown, 0, 0},
		"a lost ID":           {Query{ID: patternOf(payments("shop0", 7)[6]), Limit: 15}, 1, 1},
		"the payer":           {Query{Account: "anna", Limit: 15}, 15, 1},
		"a receiver":          {Query{Account: "shop3", Limit: 15}, 15, 1},
		"another account":     {Query{Account: "ben", Limit: 15}, 0, 0},
		"only later heights":  {Query{Account: "shop3", Above: 7, Limit: 15}, 0, 0},
		"just its own height": {Query{Account: "shop3", Above: 6, Limit: 15}, 15, 1},
	} {
		got := search(t, &x, s, row.query)
		if len(got.Transactions) != row.found || s.lookups != row.found || s.blocks != row.blocks {
			t.Errorf("%s: got %d transactions from %d look-ups and %d blocks", name, len(got.Transactions), s.lookups, s.blocks)
		}
	}
}

func TestTransactionAppearsOnceWithItsLastBlockUnlessItIsIncludedAgain(t *testing.T) {
	s := newCountingStore()
	txs := payments("ben", 3)
	s.revert(0, txs)
	var x Index
	search(t, &x, s, Query{Limit: 15})
	s.revert(4, nil, txs[1:2])
	s.included[txs[2].ID()] = true
	var got []string
	for _, tx := range search(t, &x, s, Query{Limit: 15}).Transactions {
		got = append(got, fmt.Sprint(tx.Block.Height, tx.Index, string(tx.Signed)))
	}
	if want := []string{fmt.Sprint(6, 0, string(txs[1].Raw())), fmt.Sprint(1, 0, string(txs[0].Raw()))}; !slices.Equal(got, want) {
		t.Errorf("want %q, got %q", want, got)
	}
}

func TestSearchSaysWhenItHasLeftSomethingOut(t *testing.T) {
	for name, prepare := range map[string]func(*countingStore){
		"transactions": func(s *countingStore) { s.revert(0, payments("ben", MaxTransactions), payments("cleo", 1)) },
		"blocks":       func(s *countingStore) { s.revert(0, make([][]*chain.Transaction, MaxBlocks+1)...) },
		"a full list":  func(s *countingStore) { s.revert(0, payments("cleo", 3)) },
		"reorgs": func(s *countingStore) {
			for range MaxReorgs + 1 {
				s.revert(0, nil)
			}
		},
	} {
		s := newCountingStore()
		prepare(s)
		if search(t, new(Index), s, Query{Account: "cleo", Limit: 2}).IsComplete {
			t.Errorf("%s: the search calls itself complete", name)
		}
	}
}

func TestIndexKeepsOnlyTheLatestReorgs(t *testing.T) {
	s := newCountingStore()
	var x Index
	for range 2 * MaxReorgs {
		s.revert(0, nil)
		search(t, &x, s, Query{Limit: 1})
	}
	if len(x.branches) != MaxReorgs {
		t.Errorf("the index has %d branches", len(x.branches))
	}
}

func TestResultEndsAfterItsBytes(t *testing.T) {
	s := newCountingStore()
	s.revert(0, payments("ben", 3))
	got, err := new(Index).Search(t.Context(), s, Query{Limit: 15}, 1)
	if err != nil || len(got.Transactions) != 1 || got.IsComplete {
		t.Errorf("want one transaction, got %+v, %v", got, err)
	}
}
