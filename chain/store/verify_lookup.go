package store

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// checkedRows is like rows, but yields an error for a row that a lookup does not return.
//
// A scan reads the blocks of each table one after the other, whereas a seek relies on the table's index, and a lookup
// also on its Bloom filter. Those can be wrong in spite of their checksums, and then hide a row, or show an older value
// of it. A verification looks up every row, so that it needs no list of the kinds that the node reads in those ways.
// It does not look up deleted rows, so it would miss a filter that hides a deletion.
func (v view) checkedRows(low, high []byte) iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		lookups, err := v.db.NewIter(nil)
		if err != nil {
			yield(row{}, fmt.Errorf("read rows: %w", pebbledb.Classify(err)))
			return
		}
		defer lookups.Close() // checkLookup has returned each of its errors.
		for scanned, err := range v.rows(low, high, false) {
			if err == nil && len(scanned.key) > 0 { // countRows refuses an empty key, and Pebble may panic on it.
				err = checkLookup(lookups, scanned)
			}
			if !yield(scanned, err) {
				return
			}
		}
	}
}

// checkLookup asks the same filters and indexes as Pebble's Get, since the prefix of a key is the whole key. It takes
// a third of the time of Get, because the iterator keeps its tables and blocks from one row to the next.
func checkLookup(lookups *pebble.Iterator, scanned row) error {
	isFound := lookups.SeekPrefixGE(scanned.key)
	isSame := isFound && bytes.Equal(lookups.Value(), scanned.value)
	if isFound {
		lookups.Next() // A seek that directly follows another may step forward instead of searching the index and the block.
	}
	switch err := lookups.Error(); {
	case err != nil:
		return fmt.Errorf("read row %s: %w", rowName(scanned.key), pebbledb.Classify(err))
	case !isFound:
		return damaged(scanned.key, "is missing in a lookup, although a scan shows it")
	case !isSame:
		return damaged(scanned.key, "has another value in a lookup than in a scan")
	}
	return nil
}
