package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

var (
	decisionKey = []byte{finalityRow, 'd'}
	votesKey    = []byte{finalityRow, 'v'}
	copiedKey   = []byte{finalityRow, 'c'}
	conflictKey = []byte{finalityRow, 'x'}
)

func recoveryKey(block chain.Hash) []byte { return append([]byte{finalityRow, 'r'}, block[:]...) }

func handoverKey(seq uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{finalityRow, 'h'}, seq)
}

// Finality reads and writes the rows about votes and decisions. No other row depends on them.
type Finality struct{ store *Store }

// Finality returns the rows about votes and decisions.
func (s *Store) Finality() Finality { return Finality{s} }

// LastDecision returns the last decision with the validators after it; ErrNotFound while
// genesis is the last final block.
func (f Finality) LastDecision() (chain.Handover, error) {
	return read(f.store, func(v view) (chain.Handover, error) { return load(v, decisionKey, decodeJSON[chain.Handover]) })
}

// Handovers returns the first decisions from a seq on after which the validators differ,
// ascending.
func (f Finality) Handovers(seq uint64, limit int) ([]chain.Handover, error) {
	return read(f.store, func(v view) ([]chain.Handover, error) { return v.handovers(seq, limit) })
}

func (v view) handovers(seq uint64, limit int) ([]chain.Handover, error) {
	return collect(v.rows(handoverKey(seq), []byte{finalityRow, 'h' + 1}, false), limit, decodeJSON[chain.Handover])
}

// ProofStart returns who makes a decision, and since when.
func (f Finality) ProofStart(seq uint64) (chain.ProofStart, error) {
	before, err := read(f.store, func(v view) ([]chain.Handover, error) {
		return collect(v.rows(handoverKey(0), handoverKey(seq), true), 1, decodeJSON[chain.Handover])
	})
	if err != nil || len(before) == 0 {
		return chain.ProofStart{Validators: f.store.rules.Params.Validators}, err
	}
	return before[0].After(), nil
}

// SaveVotes replaces the votes of the decision under way. They are on disk when it returns
// nil. Before that, the validator must not send them.
func (f Finality) SaveVotes(votes []chain.Vote) error {
	defer f.store.observe(StageVotes, time.Now())
	raw, err := canonical.Marshal(votes)
	if err == nil {
		err = f.write(func(w *pebble.Batch) error { return w.Set(votesKey, raw, nil) })
	}
	if err != nil {
		return fmt.Errorf("save votes: %w", err)
	}
	return nil
}

// Votes returns what SaveVotes has saved since the last decision.
func (f Finality) Votes() ([]chain.Vote, error) {
	votes, err := read(f.store, func(v view) ([]chain.Vote, error) { return load(v, votesKey, decodeJSON[[]chain.Vote]) })
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	return votes, err
}

// SaveConflict keeps two decisions that cannot both be honest, until SaveRecovery.
func (f Finality) SaveConflict(decisions [2]chain.Handover) error {
	raw, err := canonical.Marshal(decisions)
	if err != nil {
		return err
	}
	return f.write(func(w *pebble.Batch) error { return w.Set(conflictKey, raw, nil) })
}

// Conflict returns what SaveConflict has kept; ErrNotFound.
func (f Finality) Conflict() ([2]chain.Handover, error) {
	return read(f.store, func(v view) ([2]chain.Handover, error) { return load(v, conflictKey, decodeJSON[[2]chain.Handover]) })
}

// SaveRecovery keeps a recovery that the operator has adopted. Open gives it to the rules.
func (f Finality) SaveRecovery(r chain.Recovery) error {
	raw, err := canonical.Marshal(r)
	if err != nil {
		return err
	}
	return f.write(func(w *pebble.Batch) error {
		return errors.Join(w.Set(recoveryKey(r.Block), raw, nil), w.Delete(conflictKey, nil))
	})
}

func (v view) loadRecoveries() error {
	list, err := collect(v.rows([]byte{finalityRow, 'r'}, []byte{finalityRow, 'r' + 1}, false), math.MaxInt, decodeJSON[chain.Recovery])
	if len(list) > 0 {
		v.rules.Recoveries = map[chain.Hash]chain.Recovery{}
	}
	for _, r := range list {
		v.rules.Recoveries[r.Block] = r
	}
	return err
}

// IsCopy reports whether the store came out of Backup or Restore, and MarkOriginal was not
// called since. The votes that the original has cast since then are missing.
func (f Finality) IsCopy() (bool, error) {
	return read(f.store, func(v view) (bool, error) { return v.has(copiedKey) })
}

// MarkOriginal ends what IsCopy reports.
func (f Finality) MarkOriginal() error {
	return f.write(func(w *pebble.Batch) error { return w.Delete(copiedKey, nil) })
}

// write commits a change and syncs it. It does not block readers.
func (f Finality) write(change func(*pebble.Batch) error) error {
	_, err := read(f.store, func(view) (none struct{}, err error) {
		batch := f.store.db.NewBatch()
		if err := change(batch); err != nil {
			return none, err
		}
		return none, f.store.db.commit(batch, true)
	})
	return err
}

// setDecision writes a decision, and forgets the votes that led to it.
func (w *writer) setDecision(d *chain.Handover, handover bool) error {
	raw, err := canonical.Marshal(d)
	if err != nil {
		return err
	}
	w.set(decisionKey, raw)
	if handover {
		w.set(handoverKey(d.After().Seq), raw)
	}
	w.remove(votesKey)
	return nil
}

// verifyFinality checks that the decisions prove each other, and that their blocks are on the
// best chain. It returns the number of rows.
func (v view) verifyFinality() (rows uint64, err error) {
	last, err := load(v, decisionKey, decodeJSON[chain.Handover])
	if errors.Is(err, ErrNotFound) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	handovers, err := v.handovers(0, math.MaxInt)
	if err != nil {
		return 0, err
	}
	from := chain.ProofStart{Validators: v.rules.Params.Validators}
	for _, h := range append(handovers, last) {
		if h.After().Seq == from.Seq { // the last decision was a handover
			continue
		}
		at := h.Block()
		if best, err := v.requiredHash(numberKey(heightRow, at.Height)); err != nil || best != at.Hash {
			return 0, errors.Join(err, damaged(decisionKey, "final block %d %s is not on the best chain", at.Height, at.Hash))
		}
		if h.Certificate != nil {
			if err := h.Certificate.Verify(v.rules.Genesis().Hash, from.Validators); err != nil {
				return 0, damaged(decisionKey, "decision %d: %v", h.After().Seq, err)
			}
		}
		from = h.After()
	}
	return uint64(len(handovers)) + 1, nil
}

func decodeJSON[T any](key, value []byte) (T, error) {
	var v T
	if err := canonical.Unmarshal(value, &v); err != nil {
		return v, damaged(key, "%v", err)
	}
	return v, nil
}
