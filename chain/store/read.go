package store

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// BlockInfo is a stored block without its transactions.
type BlockInfo struct {
	Header chain.Header
	Work   chain.Work // of all blocks up to this one
	Seen   time.Time  // when the block first arrived, to the millisecond
	Source chain.Source
}

// Head returns what the fork choice compares of the chain that ends in this block, given its
// last final block.
func (b *BlockInfo) Head(final chain.Cursor) chain.Head {
	return chain.Head{Tip: b.Header.Cursor(), Work: b.Work, Final: final}
}

// Location is the position of a transaction on the best chain, with its block.
type Location struct {
	Height, Index uint64
	Block         chain.Hash
}

// Reorg is a change of the best chain that removed blocks: those after Fork up to
// Old were replaced by those after Fork up to New. Numbers count from 0.
type Reorg struct {
	Number         uint64
	At             time.Time    // to the millisecond
	Source         chain.Source // of the block that caused it
	Fork, Old, New chain.Cursor
}

// Pending is a waiting transaction, stored for the next start.
type Pending struct {
	ID     chain.Hash
	Raw    []byte    // canonical JSON
	Seen   time.Time // to the millisecond
	Source chain.Source
}

// read calls f while no batch is being committed. After a failed write it returns
// ErrFailed, since Pebble then shows batches that are not on disk.
func (s *Store) read[T any](f func(view) (T, error)) (T, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if err := s.usable(); err != nil {
		var none T
		return none, err
	}
	return f(view{s.db, s.rules})
}

// BlockInfo returns a block's header and where it came from; ErrNotFound.
func (s *Store) BlockInfo(hash chain.Hash) (BlockInfo, error) {
	return s.read(func(v view) (BlockInfo, error) { return v.info(hash) })
}

// Has reports whether a block is stored.
func (s *Store) Has(hash chain.Hash) (bool, error) {
	return s.read(func(v view) (bool, error) { return v.has(hashKey(headerRow, hash)) })
}

// Block returns a block. It checks what DecodeBlock checks; ErrNotFound.
func (s *Store) Block(hash chain.Hash) (*chain.Block, error) {
	defer s.observe(StageBlock, time.Now())
	return s.read(func(v view) (*chain.Block, error) { return v.block(hash) })
}

// HashAt returns the hash of the best chain's block at a height; ErrNotFound
// above the tip.
func (s *Store) HashAt(height uint64) (chain.Hash, error) {
	return s.read(func(v view) (chain.Hash, error) { return v.hash(numberKey(heightRow, height)) })
}

// HeaderAt returns the header of the best chain's block at a height; ErrNotFound above the tip.
func (s *Store) HeaderAt(height uint64) (chain.Header, error) {
	return s.read(func(v view) (chain.Header, error) { return v.headerAt(height) })
}

// OnBestChain reports whether a block is on the best chain.
func (s *Store) OnBestChain(c chain.Cursor) (bool, error) {
	return s.read(func(v view) (bool, error) { return v.onBestChain(c) })
}

// BlockWithUndoData returns what is needed to revert the best chain's block at a height.
func (s *Store) BlockWithUndoData(height uint64) (DisconnectedBlock, error) {
	defer s.observe(StageBlock, time.Now())
	return s.read(func(v view) (d DisconnectedBlock, err error) {
		if d.Block, err = v.blockAt(height); err != nil {
			return d, err
		}
		d.Diff, err = v.undo(d.Block.Hash)
		return d, required(hashKey(undoRow, d.Block.Hash), err)
	})
}

// Hashes returns the hashes of the best chain from a height upwards, at most
// limit of them, all read at one moment.
func (s *Store) Hashes(from uint64, limit int) ([]chain.Hash, error) {
	return s.read(func(v view) ([]chain.Hash, error) {
		return collect(v.rows(numberKey(heightRow, from), after(heightRow), false), limit, decodeHash)
	})
}

// At returns all blocks at a height, side branches included, in the order of their
// hashes. It returns none above the highest block.
func (s *Store) At(height uint64) ([]BlockInfo, error) {
	return s.read(func(v view) ([]BlockInfo, error) { return v.at(height) })
}

// Account returns an account at the best tip. It is zero if it was never used.
func (s *Store) Account(a chain.Address) (chain.Account, error) {
	return s.read(func(v view) (chain.Account, error) { return v.account(a) })
}

// UndoData returns what a block of the best chain changed; ErrNotFound for others.
func (s *Store) UndoData(hash chain.Hash) (chain.Diff, error) {
	return s.read(func(v view) (chain.Diff, error) { return v.undo(hash) })
}

// AccountChange returns how a block of the best chain changed one account, in much less time than UndoData takes for
// a large block. It returns ErrNotFound for other blocks, and if the block did not change the account.
func (s *Store) AccountChange(block chain.Hash, a chain.Address) (chain.AccountChange, error) {
	public, err := a.Key()
	if err != nil {
		return chain.AccountChange{}, fmt.Errorf("read account: %w", err)
	}
	diff, err := s.read(func(v view) (chain.Diff, error) {
		return v.load(hashKey(undoRow, block), func(key, value []byte) (chain.Diff, error) { return decodeDiffOf(public, key, value) })
	})
	if err != nil {
		return chain.AccountChange{}, err
	}
	for _, change := range diff {
		if change.Address == a {
			return change, nil
		}
	}
	return chain.AccountChange{}, fmt.Errorf("change of account %s in block %s: %w", a, block, ErrNotFound)
}

// Transaction returns the location of a transaction on the best chain; ErrNotFound.
func (s *Store) Transaction(id chain.Hash) (Location, error) {
	return s.read(func(v view) (Location, error) { return v.transaction(id) })
}

// IncludedTransaction returns a transaction of the best chain and its location, as they were
// at one moment; ErrNotFound. It decodes no other transaction of the block.
func (s *Store) IncludedTransaction(id chain.Hash) (t *chain.Transaction, at Location, err error) {
	t, err = s.read(func(v view) (*chain.Transaction, error) {
		p, err := v.load(hashKey(txRow, id), decodeTxPos)
		if err != nil {
			return nil, err
		}
		if at, err = v.location(p); err != nil {
			return nil, err
		}
		txs, err := s.transactionsOf(v, at.Block)
		if err != nil {
			return nil, err
		}
		if at.Index < uint64(len(txs)) {
			t, err = v.rules.DecodeUnverified(bytes.Clone(txs[at.Index])) // the block need not stay in memory
		}
		if err != nil || t == nil || t.ID() != id {
			return nil, damaged(hashKey(bodyRow, at.Block), "does not have transaction %s as number %d", id, at.Index)
		}
		return t, nil
	})
	return t, at, err
}

// transactionsOf returns the bytes of each transaction of a block.
func (s *Store) transactionsOf(v view, block chain.Hash) ([][]byte, error) {
	if txs, ok := s.txs.Get(block); ok {
		return txs, nil
	}
	key := hashKey(bodyRow, block)
	body, err := v.get(key)
	if err != nil {
		return nil, required(key, err)
	}
	var txs [][]byte
	for _, tx := range chain.RawTransactions(body) {
		txs = append(txs, tx)
	}
	s.txs.Add(block, txs)
	return txs, nil
}

// History returns the transactions that name an account and the blocks that it
// mined, the latest first: at most limit of them, before a position if there is one.
func (s *Store) History(a chain.Address, before *TxPos, limit int) ([]Location, error) {
	end := TxPos{math.MaxUint64, math.MaxUint32}
	if before != nil {
		end = TxPos{before.Height, min(before.Index, math.MaxUint32)}
	}
	public, err := a.Key()
	if err != nil {
		return nil, fmt.Errorf("read account: %w", err)
	}
	return s.read(func(v view) ([]Location, error) {
		return v.locations(txPosKey(accountTxRow, public, TxPos{}), txPosKey(accountTxRow, public, end), limit, true)
	})
}

// HistoryNode returns a complete node of the best chain's history tree
// (protocol §4). Level 0 has the leaves, the tip's included. ErrNotFound for a node
// that is not complete.
func (s *Store) HistoryNode(level uint, index uint64) (chain.Hash, error) {
	return s.read(func(v view) (chain.Hash, error) { return v.node(level, index) })
}

// StateAt returns the state after any stored block; ErrNotFound.
func (s *Store) StateAt(hash chain.Hash) (chain.State, error) {
	return s.read(func(v view) (chain.State, error) { return v.stateAt(hash) })
}

// Tip returns the state of the best chain.
func (s *Store) Tip() (chain.State, error) {
	return s.read(func(v view) (chain.State, error) {
		h, err := v.requiredHash(tipKey)
		if err != nil {
			return chain.State{}, err
		}
		state, err := v.stateAt(h)
		return state, required(hashKey(headerRow, h), err)
	})
}

// Reorgs returns the reorgs, the latest first: at most limit of them,
// before a number if there is one.
func (s *Store) Reorgs(before *uint64, limit int) ([]Reorg, error) {
	return s.read(func(v view) ([]Reorg, error) { return v.reorgs(before, limit) })
}

// Pending returns the waiting transactions in the order of their ids.
func (s *Store) Pending() ([]Pending, error) {
	return s.read(func(v view) ([]Pending, error) {
		return collect(v.rows([]byte{pendingRow}, after(pendingRow), false), math.MaxInt, decodePending)
	})
}

// view reads rows from the database or from a snapshot of it.
type view struct {
	db    pebble.Reader
	rules *chain.Rules
}

// get returns a copy of a row's value; ErrNotFound.
func (v view) get(key []byte) ([]byte, error) {
	value, closer, err := v.db.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, fmt.Errorf("%s: %w", rowName(key), ErrNotFound)
	}
	if err != nil {
		return nil, fmt.Errorf("read row %s: %w", rowName(key), pebbledb.Classify(err))
	}
	value = append(make([]byte, 0, len(value)), value...)
	return value, closer.Close()
}

func (v view) has(key []byte) (bool, error) {
	_, err := v.get(key)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// required reports ErrNotFound as damage, because another row refers to this one.
func required(key []byte, err error) error {
	if errors.Is(err, ErrNotFound) {
		return damaged(key, "is missing")
	}
	return err
}

// after returns the first key after all rows of a kind.
func after(kind byte) []byte { return []byte{kind + 1} }

// rows iterates over the rows from low up to, but without, high; nil is no bound.
// A row is valid until the next one.
func (v view) rows(low, high []byte, backwards bool) iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		it, err := v.db.NewIter(&pebble.IterOptions{LowerBound: low, UpperBound: high})
		if err != nil {
			yield(row{}, fmt.Errorf("read rows: %w", pebbledb.Classify(err)))
			return
		}
		first, next := it.First, it.Next
		if backwards {
			first, next = it.Last, it.Prev
		}
		for ok := first(); ok; ok = next() {
			value, err := it.ValueAndErr()
			if err != nil {
				err = fmt.Errorf("read row %s: %w", rowName(it.Key()), pebbledb.Classify(err))
			}
			if !yield(row{it.Key(), value}, err) {
				_ = it.Close() // the rows that were asked for are read
				return
			}
		}
		if err := it.Close(); err != nil {
			yield(row{}, fmt.Errorf("read rows: %w", pebbledb.Classify(err)))
		}
	}
}

// collect decodes rows, at most limit of them.
func collect[T any](rows iter.Seq2[row, error], limit int, decode func(key, value []byte) (T, error)) ([]T, error) {
	var all []T
	for r, err := range rows {
		if err != nil || len(all) == limit {
			return all, err
		}
		item, err := decode(r.key, r.value)
		if err != nil {
			return nil, err
		}
		all = append(all, item)
	}
	return all, nil
}

// load decodes one row; ErrNotFound.
func (v view) load[T any](key []byte, decode func(key, value []byte) (T, error)) (T, error) {
	value, err := v.get(key)
	if err != nil {
		var none T
		return none, err
	}
	return decode(key, value)
}

func (v view) header(h chain.Hash) (headerValue, error) {
	return v.load(hashKey(headerRow, h), decodeHeaderValue)
}

func (v view) info(h chain.Hash) (BlockInfo, error) {
	value, err := v.header(h)
	if err != nil {
		return BlockInfo{}, err
	}
	header, err := v.decodeHeader(h, value.header)
	if err != nil {
		return BlockInfo{}, damaged(hashKey(headerRow, h), "%v", err)
	}
	if header.Hash != h {
		return BlockInfo{}, damaged(hashKey(headerRow, h), "has block %s", header.Hash)
	}
	return BlockInfo{Header: header, Work: value.work, Seen: value.seen, Source: value.source}, nil
}

// requiredInfo is info of a block that another row refers to.
func (v view) requiredInfo(h chain.Hash) (BlockInfo, error) {
	info, err := v.info(h)
	return info, required(hashKey(headerRow, h), err)
}

// rawBlock joins the rows of a block. Unlike Store.RawBlock, it does not compare the header with its hash.
func (v view) rawBlock(h chain.Hash) ([]byte, error) {
	value, err := v.header(h)
	if err != nil {
		return nil, err
	}
	body, err := v.bodyOf(h, value.header)
	if err != nil {
		return nil, err
	}
	if !bytes.Contains(value.header, []byte(`,"tx_count":`)) {
		return nil, damaged(hashKey(headerRow, h), "is not a header")
	}
	return chain.JoinBlock(value.header, body), nil
}

func (v view) block(h chain.Hash) (*chain.Block, error) {
	raw, err := v.rawBlock(h)
	if err != nil {
		return nil, err
	}
	b, err := v.rules.DecodeBlock(raw)
	if err != nil {
		return nil, damaged(hashKey(bodyRow, h), "%v", err)
	}
	if b.Hash != h {
		return nil, damaged(hashKey(headerRow, h), "has block %s", b.Hash)
	}
	return b, nil
}

func (v view) blockAt(height uint64) (*chain.Block, error) {
	h, err := v.requiredHash(numberKey(heightRow, height))
	if err != nil {
		return nil, err
	}
	return v.block(h)
}

func (v view) headerAt(height uint64) (chain.Header, error) {
	hash, err := v.hash(numberKey(heightRow, height))
	if err != nil {
		return chain.Header{}, err
	}
	info, err := v.requiredInfo(hash)
	return info.Header, err
}

func (v view) transaction(id chain.Hash) (Location, error) {
	p, err := v.load(hashKey(txRow, id), decodeTxPos)
	if err != nil {
		return Location{}, err
	}
	return v.location(p)
}

func (v view) onBestChain(c chain.Cursor) (bool, error) {
	hash, err := v.hash(numberKey(heightRow, c.Height))
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil && hash == c.Hash, err
}

func (v view) undo(h chain.Hash) (chain.Diff, error) {
	return v.load(hashKey(undoRow, h), decodeDiff)
}

func (v view) account(a chain.Address) (chain.Account, error) {
	public, err := a.Key()
	if err != nil {
		return chain.Account{}, fmt.Errorf("read account: %w", err)
	}
	account, err := v.load(accountKey(public), decodeAccount)
	if errors.Is(err, ErrNotFound) {
		return chain.Account{}, nil
	}
	return account, err
}

func (v view) hash(key []byte) (chain.Hash, error) {
	return v.load(key, decodeHash)
}

// requiredHash is hash of a row that another row refers to.
func (v view) requiredHash(key []byte) (chain.Hash, error) {
	h, err := v.hash(key)
	return h, required(key, err)
}

func (v view) node(level uint, index uint64) (chain.Hash, error) {
	if level == 0 {
		h, err := v.hash(numberKey(heightRow, index))
		return merkle.LeafHash(h[:]), err
	}
	return v.hash(nodeKey(level, index))
}

func (v view) at(height uint64) ([]BlockInfo, error) {
	siblings := v.rows(numberKey(siblingRow, height), numberKey(siblingRow, height+1), false)
	return collect(siblings, math.MaxInt, func(key, _ []byte) (BlockInfo, error) {
		h, err := siblingHash(key)
		if err != nil {
			return BlockInfo{}, err
		}
		return v.requiredInfo(h)
	})
}

func (v view) location(p TxPos) (Location, error) {
	h, err := v.requiredHash(numberKey(heightRow, p.Height))
	return Location{Height: p.Height, Index: p.Index, Block: h}, err
}

// locations returns the positions in the keys of index rows.
func (v view) locations(low, high []byte, limit int, backwards bool) ([]Location, error) {
	return collect(v.rows(low, high, backwards), limit, func(key, _ []byte) (Location, error) {
		p, err := splitTxPos(key)
		if err != nil {
			return Location{}, err
		}
		return v.location(p)
	})
}

func (v view) reorgs(before *uint64, limit int) ([]Reorg, error) {
	end := after(reorgRow)
	if before != nil {
		end = numberKey(reorgRow, *before)
	}
	return collect(v.rows([]byte{reorgRow}, end, true), limit, decodeReorg)
}

func (v view) tip() (BlockInfo, error) {
	h, err := v.requiredHash(tipKey)
	if err != nil {
		return BlockInfo{}, err
	}
	return v.requiredInfo(h)
}

// stateAt goes from a block back to the best chain, and extends the state there
// by the headers on the way.
func (v view) stateAt(h chain.Hash) (chain.State, error) {
	at, err := v.info(h)
	if err != nil {
		return chain.State{}, err
	}
	var branch []chain.Header // highest first
	for {
		on, err := v.onBestChain(at.Header.Cursor())
		if err != nil {
			return chain.State{}, err
		}
		if on {
			break
		}
		branch = append(branch, at.Header)
		parent, err := v.requiredInfo(at.Header.PrevHash)
		if err != nil {
			return chain.State{}, err
		}
		if parent.Header.Height+1 != at.Header.Height {
			return chain.State{}, damaged(hashKey(headerRow, at.Header.Hash), "height %d on a parent of height %d", at.Header.Height, parent.Header.Height)
		}
		at = parent
	}
	state, err := v.bestState(at)
	if err != nil {
		return chain.State{}, err
	}
	for _, h := range slices.Backward(branch) {
		state = state.Extend(&h)
	}
	return state, nil
}

// bestState returns the state after a block of the best chain, made of the nodes of
// the history tree and the last headers.
func (v view) bestState(tip BlockInfo) (chain.State, error) {
	size := tip.Header.Height + 1
	nodes := merkle.FrontierNodes(size)
	hashes := make([]merkle.Hash, len(nodes))
	for i, n := range nodes {
		h, err := v.node(n.Level, n.Index)
		if err != nil {
			return chain.State{}, required(nodeKey(n.Level, n.Index), err)
		}
		hashes[i] = h
	}
	history, err := merkle.NewFrontier(size, hashes)
	if err != nil {
		return chain.State{}, err
	}
	window := make([]chain.HeaderInfo, min(v.rules.HeaderWindow(), size))
	for i, h := len(window)-1, tip.Header; ; i-- {
		window[i] = chain.HeaderInfo{Timestamp: h.Timestamp, Difficulty: h.Difficulty}
		if i == 0 {
			break
		}
		parent, err := v.requiredInfo(h.PrevHash)
		if err != nil {
			return chain.State{}, err
		}
		h = parent.Header
	}
	return v.rules.RestoreState(tip.Header, tip.Work, history, window)
}

// usable is called with mu held.
func (s *Store) usable() error {
	if s.closed {
		return errClosed
	}
	return s.db.Failure()
}
