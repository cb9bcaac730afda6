package record

import (
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

// checkDate rejects a receipt with a block that is not younger than its chain.
func (r *report) checkDate() {
	for _, h := range []*chain.Header{&r.receipt.Header, &r.receipt.Tip} {
		if r.rules != nil && h.Timestamp <= r.rules.Params.Timestamp {
			r.add(NotValid, CodeBeforeGenesis, h)
			return
		}
	}
}

// accept notes that the receipt is proved, with the date that its last block proves.
//
// One validator can make blocks in its past slots, which become final below a fresh block. So on a
// chain with validators, only a block with its own certificate proves a date.
func (r *report) accept(by anchor) {
	switch r.anchor = by; {
	case by == byRecordHash:
	case r.certified:
		r.date = roundUp(r.receipt.Tip.Timestamp + r.rules.Params.MaxBehindMS())
	case !r.hasValidators():
		r.date = roundUp(r.receipt.Tip.Timestamp)
	}
}

// hasValidators reports whether the genesis file, or else the receipt, shows a chain with validators.
// Only such a chain has checkpoints.
func (r *report) hasValidators() bool {
	if r.rules != nil {
		return r.rules.Params.Validators != nil
	}
	// The hash of a block does not cover its signature. With difficulty 1 and nonce 0, a block
	// by turns whose signature was removed would pass as proof of work.
	tip := &r.receipt.Tip
	return r.receipt.Finality != nil || r.Policy != nil || tip.Difficulty == 1 && tip.Nonce == 0
}

// roundUp returns the first whole second that is not before a timestamp.
func roundUp(timestampMS uint64) time.Time {
	return time.Unix(int64((timestampMS+999)/1000), 0).UTC()
}
