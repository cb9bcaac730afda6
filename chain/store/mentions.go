package store

import (
	"bytes"
	"context"
	"iter"
	"math"

	"github.com/lp2pnode/lp2pnode/chain"
)

// MentionsFrom iterates over the transactions of one sender that record or mention a hash, the earliest
// first, after a position if there is one. Of each Record, it leaves out the parsed data and the standing.
// It reads only the blocks that have both the hash and that account, and decodes no transaction of others,
// who can mention any hash. The loop runs within WithSnapshot.
func (s *Store) MentionsFrom(ctx context.Context, h chain.Hash, sender chain.Address, from *TxPos) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		wantsMore := true
		err := s.WithSnapshot(func(snapshot Snapshot) error {
			search := &recordSearch{view: snapshot.view, headers: map[uint64]chain.Header{}, writers: map[chain.Address]chain.Writer{}}
			search.RecordQuery = RecordQuery{Hash: h, From: sender, After: from}
			return search.mentions(ctx, func(r Record) bool {
				wantsMore = yield(r, nil)
				return wantsMore
			})
		})
		if err != nil && wantsMore {
			yield(Record{}, err)
		}
	}
}

// mentions passes the mentions of Hash by From to visit, until that returns false.
func (s *recordSearch) mentions(ctx context.Context, visit func(Record) bool) error {
	sender, err := s.sender(s.From)
	if err != nil {
		return err
	}
	field := []byte(`"from":"` + s.From + `"`) // within the data, its quotes would be escaped
	for {
		first, ok, err := s.nextSharedBlock(ctx)
		if !ok {
			return err
		}
		s.After = &TxPos{first.Height, math.MaxUint32}
		for r, err := range s.rows(txPosKey(dataHashRow, s.Hash[:], first), txPosKey(dataHashRow, s.Hash[:], *s.After), false) {
			if err != nil {
				return err
			}
			at, err := splitTxPos(r.key)
			if err != nil {
				return err
			}
			raw, err := s.rawTransactionAt(at)
			if err != nil {
				return err
			}
			if !bytes.Contains(raw, field) {
				continue
			}
			tx, err := s.transactionAt(at)
			if err != nil {
				return err
			}
			where := Location{at.Height, at.Index, s.inBlock.Hash}
			if !visit(Record{Location: where, Transaction: tx, Organisation: sender.Name(), Timestamp: s.inBlock.Timestamp}) {
				return nil
			}
		}
	}
}

// nextSharedBlock finds the next block in which a mention of Hash is not after a transaction that names From,
// and returns the place of that transaction. It leaps between the two indexes, and moves After.
func (s *recordSearch) nextSharedBlock(ctx context.Context) (none TxPos, ok bool, _ error) {
	public, err := s.From.Key()
	if err != nil {
		return none, false, err
	}
	_, end := txPosRange(accountTxRow, public, nil, false)
	for ctx.Err() == nil {
		mention, ok, err := s.firstPosition(txPosRange(dataHashRow, s.Hash[:], s.After, false))
		if !ok {
			return none, false, err
		}
		named, ok, err := s.firstPosition(txPosKey(accountTxRow, public, mention), end)
		if !ok || named.Height == mention.Height {
			return named, ok, err
		}
		s.After = &TxPos{named.Height - 1, math.MaxUint32}
	}
	return none, false, ctx.Err()
}

// firstPosition returns the position of the first index row between two keys.
func (v view) firstPosition(low, high []byte) (at TxPos, ok bool, _ error) {
	for r, err := range v.rows(low, high, false) {
		if err == nil {
			at, err = splitTxPos(r.key)
		}
		return at, err == nil, err
	}
	return at, false, nil
}
