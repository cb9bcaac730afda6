package record

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
)

const dateLayout = "2 Jan 2006 15:04:05 UTC"

// checkDate rejects a receipt with a block that is not younger than its chain.
func (v *verifier) checkDate() bool {
	for _, h := range []*chain.Header{&v.Receipt.Header, &v.Receipt.Tip} {
		if v.rules != nil && h.Timestamp <= v.rules.Params.Timestamp {
			v.conclude(NotValid, CodeBeforeGenesis, "block %d of the receipt is dated before chain %s began", h.Height, v.rules.Params.ChainID)
			v.explain("The block has the time %s, and the genesis file %s. No node accepts such a block.", roundUp(h.Timestamp).Format(dateLayout), roundUp(v.rules.Params.Timestamp).Format(dateLayout))
			return false
		}
	}
	return true
}

// accept makes the verdict valid, with the date that the last block proves.
//
// One validator can make blocks in its past slots, which become final below a fresh block. So on a
// chain with validators, only a block with its own certificate proves a date.
func (v *verifier) accept() {
	r := v.Receipt
	switch {
	case v.certified:
		behind := v.rules.Params.MaxBehindMS()
		v.Final = true
		v.acceptDated(r.Tip.Timestamp + behind)
		v.explain("The time is that of block %d plus %g s, because validators vote for no older block.", r.Tip.Height, float64(behind)/1000)
	case v.hasValidators():
		v.acceptUndated(&r.Tip)
		v.explain("The record existed when the hash of that block became known. Its producer dated the block %s.", roundUp(r.Tip.Timestamp).Format(dateLayout))
		v.askForCertificate()
	default:
		v.acceptDated(r.Tip.Timestamp)
		v.explain("The time is that of block %d. It holds if at least one miner of blocks %d to %[1]d had the right time.", r.Tip.Height, r.Header.Height)
		if v.rules == nil {
			v.explain("It also assumes a chain without validators, which the receipt does not show. To check that, add --genesis FILE.")
		}
	}
}

func (v *verifier) acceptDated(timestampMS uint64) {
	v.Date = roundUp(timestampMS)
	v.Result, v.Code, v.onRecord = Valid, CodeValid, "on record by "+v.Date.Format(dateLayout)
}

func (v *verifier) acceptUndated(by *chain.Header) {
	v.Result, v.Code, v.onRecord = Valid, CodeValid, fmt.Sprint("on record by block ", by.Height)
}

// askForCertificate says how to get a date for which validators vouch.
func (v *verifier) askForCertificate() {
	switch {
	case v.untrusted != nil:
		v.explainRecovery()
		v.explain("To prove a date, pass%s", v.recoveryFlags())
	case v.Receipt.Finality != nil:
		v.explain("To prove a date, add --genesis FILE.")
	default:
		v.explain("To prove a date, get the receipt that validators have signed: lp2pnode receipt %s", v.Receipt.Transaction.ID())
	}
}

// hasValidators reports whether the genesis file, or else the receipt, shows a chain with validators.
// Only such a chain has checkpoints.
func (v *verifier) hasValidators() bool {
	if v.rules != nil {
		return v.rules.Params.Validators != nil
	}
	// The hash of a block does not cover its signature. With difficulty 1 and nonce 0, a block
	// by turns whose signature was removed would pass as proof of work.
	tip := &v.Receipt.Tip
	return v.Receipt.Finality != nil || v.Policy != nil || tip.Difficulty == 1 && tip.Nonce == 0
}

// roundUp returns the first whole second that is not before a timestamp.
func roundUp(timestampMS uint64) time.Time {
	return time.Unix(int64((timestampMS+999)/1000), 0).UTC()
}
