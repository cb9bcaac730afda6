package store

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Snapshot is the content of a store at one moment. Reading it delays no commit.
type Snapshot struct{ view view }

// WithSnapshot calls f with the present content of the store, and returns its error. f must not
// retain the snapshot. Close waits for f.
func (s *Store) WithSnapshot(f func(Snapshot) error) (err error) {
	if done := s.swapping.Load(); done != nil {
		<-*done
	}
	snapshot, err := s.read(func(view) (*pebble.Snapshot, error) {
		s.copying.Add(1)
		return s.db.NewSnapshot(), nil
	})
	if err != nil {
		return err
	}
	defer s.copying.Done()
	defer func() { err = errors.Join(err, snapshot.Close()) }()
	return f(Snapshot{view{snapshot, s.rules}})
}

// Height returns the height of the best tip.
func (s Snapshot) Height() (uint64, error) {
	tip, err := s.view.tip()
	return tip.Header.Height, err
}

// Block is like Store.Block.
func (s Snapshot) Block(hash chain.Hash) (*chain.Block, error) { return s.view.block(hash) }

// HeaderAt is like Store.HeaderAt.
func (s Snapshot) HeaderAt(height uint64) (chain.Header, error) { return s.view.headerAt(height) }

// Transaction is like Store.Transaction.
func (s Snapshot) Transaction(id chain.Hash) (Location, error) { return s.view.transaction(id) }

// HistoryNode is like Store.HistoryNode.
func (s Snapshot) HistoryNode(level uint, index uint64) (chain.Hash, error) {
	return s.view.node(level, index)
}

// ProofFrom returns the proof of finality of the first block from a height on whose certificate
// the store has, or nil.
func (s Snapshot) ProofFrom(height uint64) (*chain.Proof, error) { return s.view.proofFrom(height) }
