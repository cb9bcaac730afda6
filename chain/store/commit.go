package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

// NewBlock is a block to store.
type NewBlock struct {
	Block  *chain.Block
	Work   chain.Work // of all blocks up to this one
	Seen   time.Time
	Source chain.Source
}

// ConnectedBlock is a block that joins the best chain: what it changes, and the nodes
// of the history tree that it completes, as merkle.Frontier.Append gives them.
type ConnectedBlock struct {
	Block *chain.Block
	Diff  chain.Diff
	Nodes []merkle.Node
}

// DisconnectedBlock is a block that leaves the best chain, and what it changed there, as
// BlockWithUndoData returns it.
type DisconnectedBlock struct {
	Block *chain.Block
	Diff  chain.Diff
}

// Batch is one change of the store. Commit stores the blocks of Put, removes those of
// Revert from the best chain, the tip first, and connects those of Apply to it, the
// lowest first. An applied block is in Put, or was stored before. The transactions of
// reverted blocks wait again, unless an applied block has them. If Revert is not empty, At
// and Source go into the store's list of reorgs. Decision makes a block final.
type Batch struct {
	At     time.Time
	Source chain.Source
	Put    []NewBlock
	Revert []DisconnectedBlock
	Apply  []ConnectedBlock

	Decision *chain.Handover // with the validators after the block; nil: no new one
	Handover bool            // they differ from those before
	// Earlier are verified certificates of the best chain, ascending and without handovers. Those between the last
	// decision and Decision are kept, so that no crash leaves their blocks final without them.
	Earlier []*chain.Certificate

	rollback bool // delete the blocks above the new tip, and record no reorg
}

// size returns about how many bytes the rows take. A batch that has to grow copies them.
func (b *Batch) size() int {
	const revertedBytes, appliedBytes = 112, 232 // of the rows of an empty block that is stored already
	size := 4<<10 + revertedBytes*len(b.Revert) + appliedBytes*max(len(b.Apply)-len(b.Put), 0)
	for _, p := range b.Put {
		size += len(p.Block.Raw()) * 7 / 4 // 1.6 for transfers, 1.75 for empty blocks
	}
	return size
}

// Commit writes b. When it returns nil, all of it is on disk. After ErrFailed the
// next Open finds all of it or nothing. After any other error nothing has changed.
func (s *Store) Commit(b Batch) error {
	defer s.observe(StageCommit, time.Now())
	s.committing.Lock()
	defer s.committing.Unlock()
	w, err := s.read(func(v view) (*writer, error) {
		w := newWriter(v, s.db.newBatch(b.size()))
		if len(b.Apply) > 0 {
			w.accounts = make(map[chain.Address]chain.Account, len(b.Apply[0].Diff))
		}
		if w.keys = s.keys; len(s.keys) > keptKeys {
			clear(s.keys)
		}
		return w, w.change(&b)
	})
	if err == nil {
		if b.Source.Origin == chain.FromGossip || b.Source.Origin == chain.FromMiner {
			s.db.noteArrival(w.batch)
		}
		err = s.write(w.batch)
	}
	if err == nil {
		s.db.headers.addStored(b.Put)
		err = s.noteCommit(w.tip, b.Decision)
	}
	if err == nil && !b.rollback { // Rollback has written its target
		err = s.db.writeLastTip(w.tip, false)
	}
	if err == nil {
		err = s.db.writeIndexed(w.tip)
	}
	if err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}

// write commits a batch while nobody reads.
func (s *Store) write(batch *pebble.Batch) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.usable(); err != nil {
		return err
	}
	return s.commit(batch, true)
}

// SavePending stores waiting transactions and deletes the dropped ones in one batch.
// If sync is set, the change is on disk when the call returns nil; otherwise it is
// lost if the machine fails within moments. Calls may run at the same time and then
// share a sync.
func (s *Store) SavePending(txs []Pending, dropped []chain.Hash, sync bool) error {
	defer s.observe(StagePending, time.Now())
	return s.update(sync, func(w *writer) error {
		key, value := make([]byte, 0, 1+hashSize), make([]byte, 0, 1<<10)
		for _, p := range txs {
			value = p.appendTo(value[:0])
			w.set(append(append(key, pendingRow), p.ID[:]...), value)
		}
		s.db.noteArrival(w.batch)
		sorted := slices.Clone(dropped)
		slices.SortFunc(sorted, chain.Hash.Compare) // Pebble inserts neighbours faster
		for _, id := range sorted {
			w.remove(append(append(key, pendingRow), id[:]...))
		}
		return nil
	})
}

// DeletePending deletes transactions that wait no longer. It ignores unknown ids.
func (s *Store) DeletePending(ids []chain.Hash) error {
	if len(ids) == 0 {
		return nil
	}
	return s.SavePending(nil, ids, false)
}

// update commits rows on which no other row depends. It does not block readers.
func (s *Store) update(sync bool, change func(*writer) error) error {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if err := s.usable(); err != nil {
		return err
	}
	w := &writer{disk: view{s.db, s.rules}, batch: s.db.newBatch(0)}
	if err := change(w); err != nil {
		return err
	}
	return s.commit(w.batch, sync)
}

// commit writes a batch, and passes it on to a repair that is under way. The caller holds mu.
func (s *Store) commit(batch *pebble.Batch, sync bool) error {
	if s.journal == nil {
		return s.db.commit(batch, sync)
	}
	rows := bytes.Clone(batch.Repr())
	err := s.db.commit(batch, sync)
	if err == nil {
		s.journal.add(rows)
	}
	return err
}

// writer makes the rows of a Batch.
type writer struct {
	disk     view // without this batch
	batch    *pebble.Batch
	tip      chain.Cursor
	put      map[chain.Hash]bool // blocks that this batch stores
	keys     publicKeys
	accounts map[chain.Address]chain.Account // that this batch changes
}

func newWriter(v view, batch *pebble.Batch) *writer {
	return &writer{disk: v, batch: batch, put: map[chain.Hash]bool{}, keys: publicKeys{}, accounts: map[chain.Address]chain.Account{}}
}

// Set and Delete fail only on an indexed batch, which the store does not use.
func (w *writer) set(key, value []byte) { _ = w.batch.Set(key, value, nil) }
func (w *writer) remove(key []byte)     { _ = w.batch.Delete(key, nil) }

func (w *writer) change(b *Batch) error {
	tip, err := w.disk.tip()
	if err != nil {
		return err
	}
	w.tip = tip.Header.Cursor()
	for i := range b.Put {
		if err := w.putNew(&b.Put[i]); err != nil {
			return fmt.Errorf("put block %s: %w", b.Put[i].Block.Hash, err)
		}
	}
	for i := range b.Revert {
		if err := w.disconnectBlock(&b.Revert[i]); err != nil {
			return fmt.Errorf("revert block %s: %w", b.Revert[i].Block.Hash, err)
		}
	}
	fork := w.tip
	for i := range b.Apply {
		if err := w.connectBlock(&b.Apply[i]); err != nil {
			return fmt.Errorf("apply block %s: %w", b.Apply[i].Block.Hash, err)
		}
	}
	w.set(tipKey, w.tip.Hash[:])
	// The marks of the list move in the batch that moves the tip, so no crash can separate them. A part that
	// was behind keeps its mark, from which the next start completes it.
	for _, part := range listedKeys {
		if listed, err := w.disk.isListed(part, tip.Header.Hash); err != nil {
			return err
		} else if listed {
			w.set(part, listedValue(part, w.tip.Hash))
		}
	}
	if b.rollback {
		err = w.deleteAbove(fork.Height)
	} else if len(b.Revert) > 0 {
		w.requeueReverted(b)
		err = w.addReorg(Reorg{At: b.At, Source: b.Source, Fork: fork, Old: tip.Header.Cursor(), New: w.tip})
	}
	if b.Decision != nil {
		err = errors.Join(err, w.setDecision(b.Decision, b.Handover, b.Earlier))
	}
	return errors.Join(err, w.setAccounts())
}

// putNew stores a block unless it is stored already: its first source and time stay.
func (w *writer) putNew(b *NewBlock) error {
	if w.put[b.Block.Hash] {
		return nil
	}
	if !w.put[b.Block.PrevHash] { // the child of a new block is new: looking for it would read a table
		if has, err := w.disk.has(hashKey(headerRow, b.Block.Hash)); has || err != nil {
			return err
		}
	}
	w.put[b.Block.Hash] = true
	w.noteAdoption(b.Block)
	return w.putBlock(b)
}

func (w *writer) putBlock(b *NewBlock) error {
	header, body, err := chain.SplitBlock(b.Block.Raw())
	if err != nil {
		return err
	}
	key := hashKey(headerRow, b.Block.Hash)
	w.set(key, headerValue{work: b.Work, seen: b.Seen, source: b.Source, header: header}.encode(key))
	w.set(hashKey(bodyRow, b.Block.Hash), body)
	w.set(siblingKey(b.Block.Height, b.Block.Hash), nil)
	return nil
}

func (w *writer) disconnectBlock(r *DisconnectedBlock) error {
	b := r.Block
	if b.Hash != w.tip.Hash || b.Height == 0 {
		return fmt.Errorf("the tip is %s", w.tip.Hash)
	}
	for _, c := range r.Diff {
		w.accounts[c.Address] = c.Old
	}
	rows, err := indexRows(w.keys, b, r.Diff)
	if err != nil {
		return err
	}
	for _, r := range rows {
		w.remove(r.key)
	}
	for _, n := range completedNodes(b.Height) {
		w.remove(nodeKey(n.Level, n.Index))
	}
	w.remove(hashKey(undoRow, b.Hash))
	w.remove(numberKey(heightRow, b.Height))
	w.tip = chain.Cursor{Height: b.Height - 1, Hash: b.PrevHash}
	return nil
}

// requeueReverted stores the transactions that only reverted blocks have as waiting ones.
func (w *writer) requeueReverted(b *Batch) {
	applied := map[chain.Hash]bool{}
	for _, a := range b.Apply {
		for _, t := range a.Block.Transactions {
			applied[t.ID()] = true
		}
	}
	for _, r := range b.Revert {
		for _, t := range r.Block.Transactions {
			if !applied[t.ID()] {
				w.set(hashKey(pendingRow, t.ID()), Pending{Raw: t.Raw(), Seen: b.At}.encode())
			}
		}
	}
}

func (w *writer) connectBlock(a *ConnectedBlock) error {
	b := a.Block
	if b.PrevHash != w.tip.Hash || b.Height != w.tip.Height+1 {
		return fmt.Errorf("the tip is %d %s", w.tip.Height, w.tip.Hash)
	}
	if err := w.requireStored(b); err != nil {
		return err
	}
	if want := completedNodes(b.Height); len(want) != len(a.Nodes) {
		return fmt.Errorf("want %d nodes of the history tree, got %d", len(want), len(a.Nodes))
	}
	return w.connect(a)
}

// requireStored returns ErrNotFound unless a block is in this batch or on disk. It asks the row of the block's height first,
// because those of a branch are neighbours, whereas its headers are spread over all tables.
func (w *writer) requireStored(b *chain.Block) error {
	if w.put[b.Hash] {
		return nil
	}
	if _, err := w.disk.get(siblingKey(b.Height, b.Hash)); err == nil {
		return nil
	}
	_, err := w.disk.get(hashKey(headerRow, b.Hash))
	return err
}

// connect writes the rows that a block has on the best chain, without accounts.
func (w *writer) connect(a *ConnectedBlock) error {
	b := a.Block
	undo, err := encodeDiff(w.keys, a.Diff)
	if err != nil {
		return err
	}
	for _, c := range a.Diff {
		w.accounts[c.Address] = c.New
	}
	rows, err := indexRows(w.keys, b, a.Diff)
	if err != nil {
		return err
	}
	for _, p := range roughOrder(rows) { // Pebble inserts neighbours faster
		r := &rows[uint32(p)]
		w.set(r.key, r.value)
	}
	for _, n := range a.Nodes {
		w.set(nodeKey(n.Level, n.Index), n.Hash[:])
	}
	w.set(hashKey(undoRow, b.Hash), undo)
	w.set(numberKey(heightRow, b.Height), b.Hash[:])
	w.tip = b.Cursor()
	return nil
}

// roughOrder sorts rows by the first four bytes of their keys, and those with the same ones stay in
// their order. The low half of each result is the index of a row.
func roughOrder(rows []row) []uint64 {
	order := make([]uint64, len(rows))
	for i, r := range rows {
		order[i] = uint64(binary.BigEndian.Uint32(r.key))<<32 | uint64(i) // every key of an index is longer
	}
	slices.Sort(order)
	return order
}

// setAccounts writes the changed accounts, each once, however many blocks changed it.
// A zero account has no row.
func (w *writer) setAccounts() error {
	for _, a := range slices.Sorted(maps.Keys(w.accounts)) {
		public, err := w.keys.of(a)
		if err != nil {
			return err
		}
		if now := w.accounts[a]; now == (chain.Account{}) {
			w.remove(accountKey(public))
		} else {
			w.set(accountKey(public), encodeAccount(nil, public, now))
		}
	}
	return nil
}

func (w *writer) addReorg(r Reorg) error {
	last, err := w.disk.reorgs(nil, 1)
	if err != nil {
		return err
	}
	if len(last) > 0 {
		r.Number = last[0].Number + 1
	}
	key := numberKey(reorgRow, r.Number)
	w.set(key, encodeReorg(key, r))
	return nil
}

// observe is deferred with the time at which a stage began.
func (s *Store) observe(stage string, began time.Time) {
	if s.onStage != nil {
		s.onStage(stage, time.Since(began))
	}
}
