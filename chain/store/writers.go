package store

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
)

// WriterEntry is a key of an organisation.
type WriterEntry struct {
	Key chain.Address
	chain.Writer
	Position TxPos // pass it to Writers for the keys after this one
}

// appendWriterRows appends a row for each key that gets its organisation in a block.
func appendWriterRows(rows []row, k publicKeys, height uint64, diff chain.Diff) ([]row, error) {
	for i, c := range diff {
		if c.Old.Data != "" {
			continue
		}
		if name := c.New.Writer().Organisation; name != "" {
			public, err := k.of(c.Address)
			if err != nil {
				return nil, err
			}
			rows = append(rows, row{txPosKey(writerRow, subjectKey(name), TxPos{height, uint64(i)}), public})
		}
	}
	return rows, nil
}

// Writers returns at most limit keys of an organisation at the tip, the oldest first, after a
// position if there is one.
func (s *Store) Writers(organisation string, from *TxPos, limit int) ([]WriterEntry, error) {
	return s.read(func(v view) ([]WriterEntry, error) {
		return collect(v.rowsAfter(writerRow, subjectKey(organisation), from, false), limit, func(key, value []byte) (e WriterEntry, err error) {
			if e.Position, err = splitTxPos(key); err != nil {
				return e, err
			}
			if len(value) != keySize {
				return e, damaged(key, "want a public key, got %x", value)
			}
			e.Key = chain.AddressOf(value)
			e.Writer, err = v.writer(e.Key)
			return e, err
		})
	})
}

// Writer returns the organisation and state of a key at the tip. On a chain without
// organisations, it reads nothing.
func (s *Store) Writer(key chain.Address) (chain.Writer, error) {
	return s.read(func(v view) (chain.Writer, error) { return v.writer(key) })
}

// Writer is like Store.Writer.
func (s Snapshot) Writer(key chain.Address) (chain.Writer, error) { return s.view.writer(key) }

func (v view) writer(key chain.Address) (chain.Writer, error) {
	if v.rules.Params.Organisations == nil {
		return chain.Writer{}, nil
	}
	account, err := v.account(key)
	if err != nil {
		return chain.Writer{}, fmt.Errorf("read the organisation of %s: %w", key, err)
	}
	return account.Writer(), nil
}

// organisationsIn returns the organisation of each key in a diff that has one.
func organisationsIn(diff chain.Diff) (names map[chain.Address]string) {
	for _, c := range diff {
		if name := c.New.Writer().Organisation; name != "" {
			if names == nil {
				names = map[chain.Address]string{}
			}
			names[c.Address] = name
		}
	}
	return names
}
