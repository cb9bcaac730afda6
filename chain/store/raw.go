package store

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// The readers in this file decode no transaction and verify no signature, so that serving a block costs much less than
// receiving it. They compare each header with its hash. For its signature and for the transactions, they rely on
// the checksums of the database, whose failure starts a repair. Verify checks all of it.

// RawHeader returns the canonical bytes of a block's header; ErrNotFound.
func (s *Store) RawHeader(hash chain.Hash) ([]byte, error) {
	return s.read(func(v view) ([]byte, error) { return v.load(hashKey(headerRow, hash), checkedHeader) })
}

// RawHeaders is RawHeader for many blocks, and takes much less time for each.
func (s *Store) RawHeaders(hashes []chain.Hash) ([][]byte, error) {
	return s.read(func(v view) ([][]byte, error) { return v.rawHeaders(hashes) })
}

// RawBlock returns a block's canonical bytes; ErrNotFound.
func (s *Store) RawBlock(hash chain.Hash) ([]byte, error) {
	defer s.observe(StageBlock, time.Now())
	return s.read(func(v view) ([]byte, error) {
		header, txs, err := v.checkedParts(hash)
		if err != nil {
			return nil, err
		}
		return chain.JoinBlock(header, txs), nil
	})
}

// BlockSummary returns a block's header, its size and the sum of its fees; ErrNotFound.
func (s *Store) BlockSummary(hash chain.Hash) (chain.BlockSummary, error) {
	defer s.observe(StageBlock, time.Now())
	return s.read(func(v view) (chain.BlockSummary, error) {
		header, txs, err := v.checkedParts(hash)
		if err != nil {
			return chain.BlockSummary{}, err
		}
		summary, err := chain.SummarizeBlock(header, txs)
		if err != nil {
			return chain.BlockSummary{}, damaged(hashKey(bodyRow, hash), "%v", err)
		}
		return summary, nil
	})
}

// RawTransactions returns the canonical bytes of each transaction of a stored block that has some. The caller must not
// change them.
func (s *Store) RawTransactions(block chain.Hash) ([][]byte, error) {
	return s.read(func(v view) ([][]byte, error) { return s.transactionsOf(v, block) })
}

// checkedHeader returns the canonical header in a header row, if it has the hash in the row's key.
func checkedHeader(key, value []byte) ([]byte, error) {
	row, err := decodeHeaderValue(key, value)
	if err != nil {
		return nil, err
	}
	if !chain.IsHeaderOf(row.header, chain.Hash(key[1:])) {
		return nil, damaged(key, "is not the header of this block")
	}
	return row.header, nil
}

// checkedParts returns a block's header, which has its hash, and its array of transactions.
func (v view) checkedParts(hash chain.Hash) (header, txs []byte, err error) {
	header, err = v.load(hashKey(headerRow, hash), checkedHeader)
	if err != nil {
		return nil, nil, err
	}
	txs, err = v.bodyOf(hash, header)
	return header, txs, err
}

// bodyOf returns the array of transactions that belongs to the bytes of a header.
func (v view) bodyOf(hash chain.Hash, header []byte) ([]byte, error) {
	if bytes.Contains(header, []byte(`,"tx_count":0,`)) { // most blocks of a quiet chain
		return []byte("[]"), nil
	}
	key := hashKey(bodyRow, hash)
	body, err := v.get(key)
	return body, required(key, err)
}

// rawHeaders reads the rows in the order of their keys with one iterator, which opens each table only once.
func (v view) rawHeaders(hashes []chain.Hash) ([][]byte, error) {
	it, err := v.db.NewIter(&pebble.IterOptions{LowerBound: []byte{headerRow}, UpperBound: after(headerRow)})
	if err != nil {
		return nil, fmt.Errorf("read rows: %w", pebbledb.Classify(err))
	}
	defer it.Close() // seekRow returns each error of the iterator.
	order := make([]int, len(hashes))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(a, b int) int { return bytes.Compare(hashes[a][:], hashes[b][:]) })
	headers := make([][]byte, len(hashes))
	for _, i := range order {
		key := hashKey(headerRow, hashes[i])
		value, err := seekRow(it, key)
		if err != nil {
			return nil, err
		}
		header, err := checkedHeader(key, value)
		if err != nil {
			return nil, err
		}
		headers[i] = bytes.Clone(header)
	}
	return headers, nil
}

// seekRow returns the value of a row, which is valid until the iterator moves; ErrNotFound.
func seekRow(it *pebble.Iterator, key []byte) (value []byte, err error) {
	found := it.SeekPrefixGE(key) // The prefix of a key is all of it.
	if found {
		value, err = it.ValueAndErr()
	} else {
		err = it.Error()
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf("read row %s: %w", rowName(key), pebbledb.Classify(err))
	case !found:
		return nil, fmt.Errorf("%s: %w", rowName(key), ErrNotFound)
	}
	return value, nil
}
