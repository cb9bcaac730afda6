package store

import "github.com/lp2pnode/lp2pnode/chain"

// PendingTransaction returns one waiting transaction; ErrNotFound.
func (s *Store) PendingTransaction(id chain.Hash) (Pending, error) {
	return s.read(func(v view) (Pending, error) {
		key := hashKey(pendingRow, id)
		value, err := v.get(key)
		if err != nil {
			return Pending{}, err
		}
		return decodePending(key, value)
	})
}

// EachPending calls f for the waiting transactions in the order of their ids, until it returns an
// error. It holds few of them in memory, and f may use the store.
func (s *Store) EachPending(f func(Pending) error) error {
	const pageSize = 32
	for low := []byte{pendingRow}; ; {
		page, err := s.read(func(v view) ([]Pending, error) {
			return collect(v.rows(low, after(pendingRow), false), pageSize, decodePending)
		})
		if err != nil || len(page) == 0 {
			return err
		}
		for _, p := range page {
			if err := f(p); err != nil {
				return err
			}
		}
		low = append(hashKey(pendingRow, page[len(page)-1].ID), 0)
	}
}
