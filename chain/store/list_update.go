package store

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// listedKey has the hash of the block up to which the list is complete. Commits move it with
// the tip. The list does not change CurrentFormat, so earlier releases still open the store. They
// leave this row and the list as they are.
var listedKey = []byte{metaRow, 'l'}

// listedKeys has the key of each part of the list.
var listedKeys = [][]byte{listedKey, logsListedKey}

// errNotListed also comes from a store of an earlier release that is open for reading only, but no node serves one.
var errNotListed = fmt.Errorf("%w: the list of records is incomplete until the store is repaired", ErrDamaged)

// isListed reports whether the part of the list with a key is complete up to the tip, which has this hash.
func (v view) isListed(part []byte, tip chain.Hash) (bool, error) {
	value, err := v.get(part)
	if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return bytes.Equal(value, listedValue(part, tip)), err
}

// listedValue returns the value of one of listedKeys, if its part is complete up to a block.
func listedValue(part []byte, block chain.Hash) []byte {
	if bytes.Equal(part, logsListedKey) {
		return slices.Concat(logsListedPrefix, block[:])
	}
	return block[:]
}

// partOfList returns the one of listedKeys that vouches for a row, or nil if the row is not of the list.
func partOfList(key []byte) []byte {
	switch {
	case key[0] == listRow && bytes.Compare(key, logsListedKey) >= 0:
		return logsListedKey
	case key[0] == listRow, key[0] == organisationRow, key[0] == termRow, key[0] == timeRow, bytes.Equal(key, listedKey):
		return listedKey
	}
	return nil
}

// listUpdate brings one part of the list to the tip.
type listUpdate struct {
	*writer
	part       []byte // one of listedKeys
	db         *database
	batchBytes int
}

// updateList brings the list to the tip. Each of its batches also writes one of listedKeys, so the next
// call continues an interrupted one. The store is of use without the list, so this neither writes to
// a read-only database nor fails on a damaged file, after which Repair makes the list.
func updateList(db *database, v view) error {
	if db.readOnly {
		return nil
	}
	// Each part has its own mark. A crash between two parts leaves the first complete, and the second at
	// its old mark, where searches refuse to use it until the next call.
	for _, part := range listedKeys {
		u := listUpdate{newWriter(v, db.NewBatch()), part, db, indexBatchBytes}
		err := u.run()
		if errors.Is(err, ErrDamaged) {
			db.log.Warn("cannot index the list of records", "error", err)
			return nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (u *listUpdate) isOfLogs() bool { return bytes.Equal(u.part, logsListedKey) }

func (u *listUpdate) run() error {
	v := u.disk
	tip, err := v.tip()
	if err != nil {
		return err
	}
	listed, err := v.listed(u.part)
	if err != nil {
		return err
	}
	fork, err := v.forkHeight(listed)
	if err != nil {
		return err
	}
	if blocks := tip.Header.Height - fork; blocks > 1000 {
		u.db.log.Info("indexing the list of records", "blocks", blocks, "only_logs", u.isOfLogs())
	}
	if err := u.removeAbove(fork); err != nil {
		return err
	}
	if err := u.addAbove(fork, tip.Header.Height); err != nil {
		return err
	}
	if u.batch.Empty() && listed == tip.Header.Cursor() {
		return nil
	}
	return u.flush(tip.Header.Height, 0)
}

// listed returns the zero value if the store lacks the row, or the block that it names.
func (v view) listed(part []byte) (chain.Cursor, error) {
	hash, err := v.load(part, func(key, value []byte) (chain.Hash, error) {
		if bytes.Equal(key, logsListedKey) {
			value = bytes.TrimPrefix(value, logsListedPrefix)
		}
		return decodeHash(key, value)
	})
	var info BlockInfo
	if err == nil {
		info, err = v.info(hash)
	}
	if errors.Is(err, ErrNotFound) || errors.Is(err, errDamaged) {
		return chain.Cursor{}, nil
	}
	return info.Header.Cursor(), err
}

// flush commits the batch if it has at least so many bytes. The list is complete up to height.
func (u *listUpdate) flush(height uint64, least int) error {
	if u.batch.Len() < least {
		return nil
	}
	hash, err := u.disk.requiredHash(numberKey(heightRow, height))
	if err != nil {
		return err
	}
	u.set(u.part, listedValue(u.part, hash))
	err = u.db.commit(u.batch, true)
	u.batch = u.db.NewBatch()
	return err
}

// removeAbove removes the list above a height. It does not need the blocks, which may be gone.
func (u *listUpdate) removeAbove(height uint64) error {
	if u.isOfLogs() {
		return u.removeLogsAbove(height)
	}
	for list, err := range u.disk.rows(numberKey(listRow, height+1), logsListedKey, false) {
		if err != nil {
			return err
		}
		rows, err := appendListRows(nil, list)
		if err != nil {
			return err
		}
		for _, r := range rows {
			u.remove(r.key)
		}
		if err := u.flush(height, u.batchBytes); err != nil {
			return err
		}
	}
	return nil
}

// addAbove adds the best chain's blocks above a height to the list.
func (u *listUpdate) addAbove(height, tip uint64) error {
	hasTransactions, err := u.disk.heightsWithTransactions(height, tip)
	if err != nil {
		return err
	}
	for at := height + 1; at <= tip; at++ {
		if !hasTransactions(at) {
			continue
		}
		if err := u.add(at); err != nil {
			return err
		}
		if err := u.flush(at, u.batchBytes); err != nil {
			return err
		}
	}
	return nil
}

func (u *listUpdate) add(height uint64) error {
	b, err := u.disk.blockAt(height)
	if err != nil {
		return err
	}
	var entries []byte
	var logs logEntries
	organisations := map[chain.Address]string{}
	for i, t := range b.Transactions {
		if _, known := organisations[t.From]; !known {
			sender, err := u.disk.writer(t.From)
			if err != nil {
				return err
			}
			organisations[t.From] = sender.Organisation
		}
		r, _ := record.ParseWithSubject(t.Data)
		if u.isOfLogs() {
			logs.add(t, r, organisations[t.From], i)
		} else {
			entries = appendListEntry(entries, t, r, organisations[t.From], i)
		}
	}
	rows, err := appendListRows(logs.appendRows(nil, b), newListRow(b, entries))
	for _, r := range rows {
		u.set(r.key, r.value)
	}
	return err
}

// heightsWithTransactions returns a function that is false only for empty blocks above a height.
// For a large part of a chain, reading the rows of all transactions is much faster than reading
// each empty block.
func (v view) heightsWithTransactions(above, tip uint64) (func(uint64) bool, error) {
	if tip-above <= tip/8 {
		return func(uint64) bool { return true }, nil
	}
	has := make([]bool, tip-above)
	for r, err := range v.rows([]byte{txRow}, after(txRow), false) {
		if err != nil {
			return nil, err
		}
		at, err := decodeTxPos(r.key, r.value)
		if err != nil {
			return nil, err
		}
		if above < at.Height && at.Height <= tip {
			has[at.Height-above-1] = true
		}
	}
	return func(height uint64) bool { return has[height-above-1] }, nil
}
