package serve

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// The records that a request key has lost are kept like finished keys, so they need no format of their own.
// The nth is under lostKey, in the field Digest. Its field ID only has to be unique, and repeats that key.

// lostKey returns where the nth lost record of a request is kept. No client can choose it as a request key.
func lostKey(request entry, n int) chain.Hash {
	name := slices.Concat([]byte("lost\x00"), request.Request[:], request.Digest[:])
	return sha256.Sum256(binary.BigEndian.AppendUint32(name, uint32(n)))
}

// lostBy returns the records that an open request key has lost, the earliest first. Most have none.
func (j *journal) lostBy(key chain.Hash) ([]chain.Hash, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.lostRecords(j.open[key])
}

// lostRecords is lostBy for the entry of a key. The caller holds mu.
func (j *journal) lostRecords(open entry) (ids []chain.Hash, _ error) {
	if open.Lost == (chain.Hash{}) {
		return nil, nil
	}
	for {
		r, err := j.latest(lostKey(open, len(ids)))
		if err != nil {
			return nil, err
		}
		if r.ID == (chain.Hash{}) {
			break
		}
		ids = append(ids, r.Digest)
	}
	if !slices.Contains(ids, open.Lost) {
		ids = append(ids, open.Lost)
	}
	return ids, nil
}

// lostEntries returns the entries that keep the lost records of an open key for as long as its new record,
// which is made now. The caller holds mu.
func (j *journal) lostEntries(key chain.Hash, now int64) (entries []entry, _ error) {
	open := j.open[key]
	ids, err := j.lostRecords(open)
	for n, id := range ids {
		at := lostKey(open, n)
		entries = append(entries, entry{Request: at, Digest: id, ID: at, Time: now})
	}
	return entries, err
}
