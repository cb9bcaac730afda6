package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const (
	rebuildHeights = 1024    // whose hashes are read at once
	rebuildBytes   = 2 << 20 // of blocks in one commit
	fetchedBytes   = 8 << 20 // of one answer of a peer, about
	fetchedBlocks  = 128     // of one request at most
)

// rebuild writes the content of a damaged database to a new one.
type rebuild struct {
	from     view
	tip      chain.Cursor    // of from
	decision *chain.Handover // the last one of from, or nil
	to       *Store
	peers    Peers
	progress func(done, total uint64)

	state    chain.State                     // after the last block of batch
	batch    Batch                           // not committed yet
	size     int                             // of its blocks
	accounts map[chain.Address]chain.Account // that it changes
	fetched  map[chain.Hash]*chain.Block     // ahead of their turn
	asked    int                             // how many blocks the next request names; 0 at first

	lostFinality, lostReorgs bool // some rows of the kind were unreadable
}

func (r *rebuild) run(ctx context.Context) (err error) {
	r.state, r.accounts, r.fetched = r.from.rules.GenesisState(), map[chain.Address]chain.Account{}, map[chain.Hash]*chain.Block{}
	w := newWriter(view{r.to.db, r.to.rules}, r.to.db.NewBatch())
	if err := cmp.Or(w.putGenesis(), r.to.db.commit(w.batch, false)); err != nil {
		return err
	}
	if err := r.copyBestChain(ctx); err != nil {
		return err
	}
	if _, err := r.salvage(ctx, siblingRow, r.copySideBlock); err != nil {
		return err
	}
	copyRow := func(w *writer, from row) error { w.set(from.key, from.value); return nil }
	if _, err := r.salvage(ctx, pendingRow, copyRow); err != nil {
		return err
	}
	if r.lostReorgs, err = r.salvage(ctx, reorgRow, copyRow); err != nil {
		return err
	}
	if r.lostFinality, err = r.salvage(ctx, finalityRow, copyRow); err != nil || r.decision == nil {
		return err
	}
	return r.fetchHandovers(ctx)
}

func (r *rebuild) copyBestChain(ctx context.Context) error {
	for r.state.Tip.Height < r.tip.Height {
		hashes, err := r.nextHashes(ctx)
		if err != nil {
			return err
		}
		for i := range hashes {
			b, err := r.block(ctx, hashes[i:])
			if err == nil {
				err = cmp.Or(ctx.Err(), r.apply(b))
			}
			if err != nil {
				return fmt.Errorf("block %s: %w", hashes[i], err)
			}
		}
		if err := r.commit(); err != nil {
			return err
		}
	}
	if r.state.Tip.Hash != r.tip.Hash {
		return damaged(tipKey, "the best chain ends in %s", r.state.Tip.Hash)
	}
	return nil
}

// nextHashes returns some hashes of the best chain after those that were applied.
func (r *rebuild) nextHashes(ctx context.Context) ([]chain.Hash, error) {
	last := r.state.Tip.Cursor()
	hashes, err := collect(r.from.rows(numberKey(heightRow, last.Height+1), after(heightRow), false), rebuildHeights, decodeHash)
	if len(hashes) > 0 {
		return hashes, nil
	}
	if !errors.Is(err, ErrDamaged) {
		return nil, cmp.Or(err, damaged(numberKey(heightRow, last.Height+1), "is missing"))
	}
	known := r.tip // a block above the damage, from which the headers lead down
	for height := last.Height + 1; height < r.tip.Height; height += height - last.Height {
		if hash, err := r.from.hash(numberKey(heightRow, height)); err == nil {
			known = chain.Cursor{Height: height, Hash: hash}
			break
		}
	}
	return r.hashesBetween(ctx, last, known)
}

// hashesBetween returns the hashes after one block up to a descendant of it, in ascending order. The peers supply those
// below an unreadable header.
func (r *rebuild) hashesBetween(ctx context.Context, last, known chain.Cursor) (hashes []chain.Hash, err error) {
	var below []chain.Hash
	for known.Height > last.Height {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		info, err := r.from.info(known.Hash)
		if err != nil {
			if below, err = r.peers.Hashes(ctx, last.Hash, known); err != nil {
				return nil, fmt.Errorf("headers up to block %d: %w", known.Height, err)
			}
			break
		}
		hashes, known = append(hashes, known.Hash), chain.Cursor{Height: known.Height - 1, Hash: info.Header.PrevHash}
	}
	slices.Reverse(hashes)
	return append(below, hashes...), nil
}

// block returns the first block of a list. If it has to ask a peer, it asks for later ones too.
func (r *rebuild) block(ctx context.Context, hashes []chain.Hash) (*chain.Block, error) {
	if r.fetched[hashes[0]] == nil {
		b, err := r.from.block(hashes[0])
		if !errors.Is(err, ErrDamaged) {
			return b, err
		}
		missing := []chain.Hash{hashes[0]}
		for _, h := range hashes[1:min(len(hashes), rebuildHeights)] {
			if len(missing) >= max(r.asked, 4) {
				break
			}
			if _, err := r.from.rawBlock(h); err != nil {
				missing = append(missing, h)
			}
		}
		blocks, err := r.peers.Blocks(ctx, missing)
		if err != nil {
			return nil, err
		}
		r.asked = fetchedBlocks
		for _, b := range blocks {
			r.fetched[b.Hash], r.asked = b, min(r.asked, fetchedBytes/len(b.Raw()))
		}
	}
	b := r.fetched[hashes[0]]
	if delete(r.fetched, hashes[0]); b == nil {
		return nil, errors.New("a peer has sent another one")
	}
	return b, nil
}

// apply adds the next block of the best chain. The hashes lead to a tip that the node has accepted, so
// no signature needs a check.
func (r *rebuild) apply(b *chain.Block) error {
	diff, err := r.from.rules.VerifyAndExecute(b, func(a chain.Address) (chain.Account, error) {
		if account, ok := r.accounts[a]; ok {
			return account, nil
		}
		return r.to.Account(a)
	})
	if err != nil {
		return err
	}
	for _, c := range diff {
		r.accounts[c.Address] = c.New
	}
	_, nodes := r.state.History().Append(b.Hash[:])
	r.state = r.state.Extend(&b.Header)
	put := NewBlock{Block: b, Work: r.state.Work, Seen: time.UnixMilli(int64(b.Timestamp)), Source: chain.Source{Origin: chain.FromSync}}
	if old, err := r.from.header(b.Hash); err == nil {
		put.Seen, put.Source = old.seen, old.source
	}
	r.batch.Put, r.batch.Apply = append(r.batch.Put, put), append(r.batch.Apply, ConnectedBlock{Block: b, Diff: diff, Nodes: nodes})
	if r.size += len(b.Raw()); r.size < rebuildBytes {
		return nil
	}
	return r.commit()
}

func (r *rebuild) commit() error {
	err := r.to.Commit(r.batch)
	r.batch, r.size = Batch{}, 0
	if clear(r.accounts); r.progress != nil {
		r.progress(r.state.Tip.Height, r.tip.Height)
	}
	return err
}

// copySideBlock copies the block of a sibling row, if it is readable and new, and has its parent.
func (r *rebuild) copySideBlock(w *writer, sibling row) error {
	hash, err := siblingHash(sibling.key)
	if err != nil {
		return err
	}
	if has, err := w.disk.has(hashKey(headerRow, hash)); has || err != nil {
		return err
	}
	b, err := r.from.block(hash)
	old, headerErr := r.from.header(hash)
	if err := cmp.Or(err, headerErr); errors.Is(err, ErrDamaged) {
		return nil
	} else if err != nil {
		return err
	}
	if has, err := w.disk.has(hashKey(headerRow, b.PrevHash)); !has && !w.put[b.PrevHash] || err != nil {
		return err
	}
	return w.putNew(&NewBlock{Block: b, Work: old.work, Seen: old.seen, Source: old.source})
}

// salvage calls take for the rows of a kind, in their order. It leaves out those from the first to the
// last damage, and reports whether there was any.
func (r *rebuild) salvage(ctx context.Context, kind byte, take func(*writer, row) error) (lost bool, err error) {
	err = r.copyRows(ctx, []byte{kind}, after(kind), take)
	if !errors.Is(err, ErrDamaged) {
		return false, err
	}
	rest := after(kind)
	for last, err := range r.from.rows([]byte{kind}, after(kind), true) {
		if err != nil {
			break
		}
		rest = append(rest[:0], last.key...)
	}
	if err = r.copyRows(ctx, rest, after(kind), take); errors.Is(err, ErrDamaged) {
		err = nil
	}
	return true, err
}

// copyRows commits what take makes of the rows from low to before high, also if an error ends them.
func (r *rebuild) copyRows(ctx context.Context, low, high []byte, take func(*writer, row) error) error {
	db := r.to.db
	w := newWriter(view{db, r.to.rules}, db.NewBatch())
	for next, err := range r.from.rows(low, high, false) {
		if err = cmp.Or(err, ctx.Err()); err == nil {
			err = take(w, next)
		}
		if err != nil {
			return cmp.Or(db.commit(w.batch, false), err)
		}
		if w.batch.Len() > rebuildBytes {
			if err := db.commit(w.batch, false); err != nil {
				return err
			}
			w = newWriter(w.disk, db.NewBatch())
		}
	}
	return db.commit(w.batch, false)
}

// fetchHandovers gets the handovers from a peer if some are unreadable.
func (r *rebuild) fetchHandovers(ctx context.Context) error {
	if !r.lostFinality {
		return nil
	}
	handovers, err := r.from.handovers(0, math.MaxInt)
	if errors.Is(err, ErrDamaged) {
		handovers, err = r.peers.Handovers(ctx, r.decision.After())
	}
	if err != nil {
		return fmt.Errorf("changes of the validators: %w", err)
	}
	err = r.to.update(false, func(w *writer) error {
		err := w.setJSON(decisionKey, r.decision)
		for i := range handovers {
			err = cmp.Or(err, w.setJSON(handoverKey(handovers[i].After().Seq), &handovers[i]))
		}
		return err
	})
	if err == nil {
		_, err = view{r.to.db, r.to.rules}.verifyFinality()
	}
	return err
}

// fillLosses makes up for rows that were unreadable, when the new database has all commits of the store.
func (r *rebuild) fillLosses(s *Store) error {
	return r.to.update(true, func(w *writer) (err error) {
		w.set(listedKey, s.tip.Hash[:]) // the commits in the journal lack it if the old list was incomplete
		w.set(logsListedKey, listedValue(logsListedKey, s.tip.Hash))
		if r.lostReorgs {
			err = w.renumberReorgs()
		}
		if err != nil || !r.lostFinality || s.rules.Params.Validators == nil {
			return err
		}
		kept, err := s.db.kept()
		if err != nil {
			return fmt.Errorf("recoveries and conflicts: %w", err)
		}
		w.setKept(kept)
		if w.set(copiedKey, nil); s.decision == nil { // the votes may be lost
			return nil
		}
		gaps, err := w.disk.gaps(math.MaxInt)
		for _, g := range gaps {
			w.remove(gapKey(g.After))
		}
		w.set(keepingKey, nil)
		return errors.Join(err, w.keep(s.decision), w.setGap(Gap{0, s.decision.After().Seq}))
	})
}

// renumberReorgs closes the gaps between the numbers of the reorgs.
func (w *writer) renumberReorgs() error {
	reorgs, err := w.disk.reorgs(nil, math.MaxInt)
	slices.Reverse(reorgs)
	for i, reorg := range reorgs {
		w.remove(numberKey(reorgRow, reorg.Number))
		reorg.Number = uint64(i)
		key := numberKey(reorgRow, reorg.Number)
		w.set(key, encodeReorg(key, reorg))
	}
	return err
}
