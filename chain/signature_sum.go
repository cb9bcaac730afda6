package chain

import (
	"crypto/rand"

	"github.com/lp2pnode/lp2pnode/internal/sigsum"
)

// validBySender reports whether the transactions have at most half as many senders, and valid signatures.
func (r *Rules) validBySender(txs []*Transaction) bool {
	senders := map[Address]struct{}{}
	for _, t := range txs {
		if senders[t.From] = (struct{}{}); 2*len(senders) > len(txs) {
			return false
		}
	}
	sum := sigsum.New[Address](len(txs), len(senders), rand.Reader)
	var signed []byte
	for _, t := range txs {
		if signed = t.appendJSON(signed[:0], &r.genesis.Hash); !sum.Add(t.From, (*[64]byte)(&t.Signature), signed) {
			return false
		}
	}
	return sum.IsZero()
}
