package store

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
)

// Most keys are hashes, so in a large store, looking up a row takes a read of the disk. The first pass of a verification
// therefore only adds up the rows that a block should have, and countRows, which reads the store in order, adds up those
// that are there. Each row counts with a weight that depends on a random secret. Whoever has supplied the store cannot
// know that secret, so equal sums mean equal rows, except with a probability of 2^-64. That holds only for what a scan
// shows, so countRows reads with checkedRows, whose lookups are cheap because the keys come in order.
//
// A sum only ever accepts. If one differs, a second pass without a secret looks up each row, decides, and names the row.

var errSumsDiffer = errors.New("the sums of the rows differ")

// sums reports whether the rows of a kind are checked by their weights instead of lookups.
func (r *replay) sums(kind byte) bool {
	if r.secret == "" {
		return false
	}
	switch kind {
	case pendingRow, reorgRow, finalityRow: // These do not follow from the chain.
		return false
	case siblingRow, headerRow, bodyRow: // A side branch can arrive behind a step, and recountBlocks knows only their number.
		return !r.resumed
	case heightRow, nodeRow: // resumeReplay takes the next step's state from them, long before the sums are compared.
		return !r.resumed
	}
	return true
}

// weight returns what a row adds to the count of its bucket.
func (r *replay) weight(of row) uint64 {
	if !r.sums(of.key[0]) {
		return 1
	}
	var buffer [sha256.BlockSize]byte
	h := sha256.New()
	h.Write(binary.AppendUvarint(append(buffer[:0], r.secret...), uint64(len(of.key))))
	h.Write(of.key)
	h.Write(of.value)
	return binary.BigEndian.Uint64(h.Sum(buffer[:0]))
}

func (s *Store) logSecondPass() {
	s.db.log.Info("the verification begins again and checks each row, because some are wrong or were written by an earlier release")
}
