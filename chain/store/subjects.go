package store

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"iter"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// The index of subjects has two rows for each record with a subject. The rows of data hashes cannot
// serve for it: anybody can add to those of any hash, and so make a lookup as slow as they like.
//
// The rows do not change CurrentFormat, so earlier releases still open the store. Those do not keep
// the rows up to date, so a file names the last block for which this was done.

// indexedName is that file in the database's directory, in the form of lastTipName. It is written
// after each commit and not synced. If it is old or missing, the next start reads more blocks.
const indexedName = "INDEXED"

// indexBatchBytes is the size of a batch while the index is built.
const indexBatchBytes = 4 << 20

func subjectKey(subject string) []byte {
	sum := sha256.Sum256([]byte(subject))
	return sum[:]
}

// issuerKey identifies the records that replace each other. It alone decides who the issuer of a
// record is: the organisation of the key that signed it, or else that key.
func issuerKey(organisation string, from chain.Address, subject string) []byte {
	return subjectKey(cmp.Or(organisation, string(from)) + " " + subject)
}

// appendSubjectRows appends the rows of a transaction, if its record has a subject.
func appendSubjectRows(rows []row, t *chain.Transaction, r record.Record, organisation string, at TxPos) []row {
	if r.Subject == "" {
		return rows
	}
	id, withdrawal := t.ID(), byte(0)
	if r.Withdrawn {
		withdrawal = 1
	}
	value := append(id[:], withdrawal)
	if organisation != "" {
		public, _ := t.From.Key() // the block is valid
		value = append(value, public...)
	}
	return append(rows,
		row{key: txPosKey(subjectRow, subjectKey(r.Subject), at)},
		row{txPosKey(issuerRow, issuerKey(organisation, t.From, r.Subject), at), value})
}

// decodeSuccessor also returns the sender's public key, if the row has one.
func decodeSuccessor(key, value []byte) (_ *record.Successor, public []byte, _ error) {
	at, err := splitTxPos(key)
	if err != nil {
		return nil, nil, err
	}
	if len(value) != hashSize+1 && len(value) != hashSize+1+keySize || value[hashSize] > 1 {
		return nil, nil, damaged(key, "want an id and 0 or 1, got %x", value)
	}
	return &record.Successor{ID: chain.Hash(value), Height: at.Height, Withdrawal: value[hashSize] == 1}, value[hashSize+1:], nil
}

// updateSubjects brings the index of subjects to the tip. If the database is read-only, it returns
// ErrReadOnly only if rows have to change. An interrupted call can be repeated.
func updateSubjects(db *database, v view) error {
	tip, err := v.tip()
	if err != nil {
		return err
	}
	indexed, err := db.readIndexed()
	if err != nil || indexed == tip.Header.Cursor() {
		return err
	}
	fork, err := v.forkHeight(indexed)
	if err != nil {
		return err
	}
	if blocks := tip.Header.Height - fork; blocks > 1000 && !db.readOnly {
		db.log.Info("indexing the subjects of records", "blocks", blocks)
	}
	w := newWriter(v, db.NewBatch())
	flush := func(above int) (err error) {
		if w.batch.Len() > above && !w.batch.Empty() {
			err = db.commit(w.batch, true)
			w.batch = db.NewBatch()
		}
		return err
	}
	if err := w.removeSubjects(fork, flush); err != nil {
		return err
	}
	if err := w.addSubjects(fork, tip.Header.Height, flush); err != nil {
		return err
	}
	if err := flush(0); err != nil || db.readOnly {
		return err
	}
	return db.writeIndexed(tip.Header.Cursor())
}

// forkHeight returns the height at which the branch of a block meets the best chain, or 0 if the
// store does not have the block.
func (v view) forkHeight(c chain.Cursor) (uint64, error) {
	for c.Height > 0 {
		if on, err := v.onBestChain(c); on || err != nil {
			return c.Height, err
		}
		info, err := v.info(c.Hash)
		if errors.Is(err, ErrNotFound) {
			break
		} else if err != nil {
			return 0, err
		}
		c = chain.Cursor{Height: c.Height - 1, Hash: info.Header.PrevHash}
	}
	return 0, nil
}

// removeSubjects removes the rows of the blocks above a height.
func (w *writer) removeSubjects(height uint64, flush func(above int) error) error {
	for r, err := range w.disk.rows([]byte{subjectRow}, after(issuerRow), false) {
		if err != nil {
			return err
		}
		if at, err := splitTxPos(r.key); err != nil || at.Height > height {
			w.remove(r.key)
		}
		if err := flush(indexBatchBytes); err != nil {
			return err
		}
	}
	return nil
}

// addSubjects adds the rows of the best chain's blocks above a height.
func (w *writer) addSubjects(height, tip uint64, flush func(above int) error) error {
	bodies := w.disk.bodiesAbove(height, tip)
	if height <= tip/2 { // reading in the order of the keys is much faster
		bodies = w.disk.rows([]byte{bodyRow}, after(bodyRow), false)
	}
	for body, err := range bodies {
		if err != nil {
			return err
		}
		if len(body.key) != 1+hashSize || !bytes.Contains(body.value, []byte(record.SubjectType)) {
			continue
		}
		b, err := w.disk.block(chain.Hash(body.key[1:]))
		if err != nil {
			return err
		}
		if on, err := w.disk.onBestChain(b.Cursor()); err != nil {
			return err
		} else if !on || b.Height <= height {
			continue
		}
		for i, t := range b.Transactions {
			sender, err := w.disk.writer(t.From)
			if err != nil {
				return err
			}
			parsed, _ := record.ParseWithSubject(t.Data)
			for _, r := range appendSubjectRows(nil, t, parsed, sender.Organisation, TxPos{b.Height, uint64(i)}) {
				w.set(r.key, r.value)
			}
		}
		if err := flush(indexBatchBytes); err != nil {
			return err
		}
	}
	return nil
}

// bodiesAbove iterates over the body rows of the best chain above a height.
func (v view) bodiesAbove(height, tip uint64) iter.Seq2[row, error] {
	return func(yield func(row, error) bool) {
		for at := height + 1; at <= tip; at++ {
			hash, err := v.requiredHash(numberKey(heightRow, at))
			body := row{key: hashKey(bodyRow, hash)}
			if err == nil {
				body.value, err = v.get(body.key)
			}
			if !yield(body, required(body.key, err)) {
				return
			}
		}
	}
}

func (d *database) writeIndexed(c chain.Cursor) error { return d.writeCursor(indexedName, c, false) }

// readIndexed returns the zero value if the file is missing, damaged or in use.
func (d *database) readIndexed() (chain.Cursor, error) {
	c, err := readCursor(d.fs, d.path, indexedName)
	if safefile.InUse(err) {
		return chain.Cursor{}, nil
	}
	return c, err
}
