package store

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"iter"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/abbrev"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// searchedRows has the kinds of rows whose keys begin with an identifier. An account has no row of
// its own while its balance and nonce are zero, and none in the history if only the genesis names it.
var searchedRows = map[abbrev.Kind][]byte{
	abbrev.Block:       {headerRow},
	abbrev.Transaction: {txRow},
	abbrev.Account:     {accountRow, accountTxRow},
	abbrev.SHA256:      {dataHashRow},
}

// Search adds the stored hashes or addresses that match an abbreviation. It serves GET /v1/lookup,
// which is how other programs search.
func (s Snapshot) Search(search *abbrev.Search) error {
	// Mined hashes begin with zeros, so their start may not narrow the search at all. The newest blocks
	// come first, because they are the ones that people see.
	if search.Kind == abbrev.Block {
		ended, err := search.Scan(s.view.newestBlocks())
		if ended || err != nil {
			return err
		}
	}
	if search.Kind == abbrev.Account {
		if err := s.view.searchCompetingMiners(search); err != nil {
			return err
		}
	}
	for _, kind := range searchedRows[search.Kind] {
		ended, err := search.Scan(s.view.identifiers(kind, search.Pattern))
		if err != nil {
			return err
		}
		search.Bounded = search.Bounded || !ended
	}
	return nil
}

// recentBlocks is how many of the highest blocks searchCompetingMiners looks at.
const recentBlocks = 2000

// searchCompetingMiners adds the miners of recent blocks that share their height with another. The
// miner of a side branch may have no row on the best chain.
func (v view) searchCompetingMiners(search *abbrev.Search) error {
	heights, err := collect(v.rows([]byte{siblingRow}, after(siblingRow), true), recentBlocks, func(key, _ []byte) (uint64, error) {
		if _, err := siblingHash(key); err != nil {
			return 0, err
		}
		return binary.BigEndian.Uint64(key[1:]), nil
	})
	if err != nil {
		return err
	}
	blocksAt := map[uint64]int{}
	for _, height := range heights {
		blocksAt[height]++
	}
	for _, height := range slices.Compact(heights) {
		if blocksAt[height] == 1 {
			continue
		}
		blocks, err := v.at(height)
		if err != nil {
			return err
		}
		for _, b := range blocks {
			search.Add(string(b.Header.Miner))
		}
	}
	return nil
}

// newestBlocks iterates over the hashes of all blocks, side branches included, from the highest down.
func (v view) newestBlocks() iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for r, err := range v.rows([]byte{siblingRow}, after(siblingRow), true) {
			var hash chain.Hash
			if err == nil {
				hash, err = siblingHash(r.key)
			}
			if !yield(hash.String(), err) {
				return
			}
		}
	}
}

// identifiers iterates over the hashes or addresses that begin like a pattern, in the keys of one kind
// of rows. It yields each once, however many rows it has.
func (v view) identifiers(kind byte, p abbrev.Pattern) iter.Seq2[string, error] {
	const size = 1 + hashSize // a public key is as long as a hash
	return func(yield func(string, error) bool) {
		it, err := v.db.NewIter(&pebble.IterOptions{LowerBound: append([]byte{kind}, p.First()...), UpperBound: after(kind)})
		if err != nil {
			yield("", fmt.Errorf("read rows: %w", pebbledb.Classify(err)))
			return
		}
		defer it.Close() // it.Error has the same error
		var next []byte
		for ok := it.First(); ok; ok = it.SeekGE(next) {
			key := it.Key()
			if len(key) < size {
				yield("", damaged(key, "want a key of at least %d bytes", size))
				return
			}
			id := hex.EncodeToString(key[1:size])
			if p.Kind == abbrev.Account {
				id = string(chain.AddressOf(key[1:size]))
			}
			if p.Before(id) || !yield(id, nil) {
				return
			}
			next = append(key[:size:size], 0xff) // no height begins with this byte
		}
		if err := it.Error(); err != nil {
			yield("", fmt.Errorf("read rows: %w", pebbledb.Classify(err)))
		}
	}
}
