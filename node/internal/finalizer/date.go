package finalizer

import (
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/node/internal/health"
)

// A validator vouches for the date of a block that it notarizes (protocol §12.4, "Dates").

// warnLateEvery is how long a decision has late blocks before each warning. A single one is normal after a start.
const warnLateEvery = time.Minute

// lateness returns how long after its timestamp this node had a block, and whether that is too late.
// Arrival times from before this run do not count, because the store may be another member's backup.
func (f *Finalizer) lateness(b *store.BlockInfo) (_ time.Duration, tooLate bool) {
	had := min(max(b.Seen.UnixMilli(), f.opened.UnixMilli()), f.cfg.Now().UnixMilli()) // the clock may have been ahead
	ms := had - int64(b.Header.Timestamp)
	return time.Duration(ms) * time.Millisecond, ms > int64(f.ledger.Rules().Params.MaxBehindMS())
}

// isFuture reports whether a block was accepted by a clock that has been set back since, by more than
// a time service does. If that block became final, no block could follow it until its time.
func (f *Finalizer) isFuture(h *chain.Header, now time.Time) bool {
	p := f.ledger.Rules().Params
	return int64(h.Timestamp) > now.UnixMilli()+int64(p.MaxAheadMS()+p.MaxBehindMS())
}

// timely reports whether this node can vouch for the date of a block, and of its records. The caller holds mu.
func (f *Finalizer) timely(c chain.Candidate) bool {
	b, err := f.ledger.Store().BlockInfo(c.Block)
	if err != nil || f.isFuture(&b.Header, f.cfg.Now()) {
		return false // it has not arrived, or should not have
	}
	if b.Header.TxCount > 0 && f.mayBeLast(c) {
		return false // No certificate could follow, so its records would never get receipts (protocol §12.14).
	}
	by, tooLate := f.lateness(&b)
	if now := time.Now(); tooLate && !f.isBehind() && now.After(f.warnLate) {
		if !f.warnLate.IsZero() {
			f.log.Warn("finality waits for a block that arrives in time", "height", b.Header.Height, "miner", b.Header.Miner, "after_timestamp", by, "hint", health.LateFix)
		}
		f.warnLate = now.Add(warnLateEvery)
	}
	return !tooLate
}

// mayBeLast reports whether a decision for a candidate could end the ledger. The caller holds mu.
func (f *Finalizer) mayBeLast(c chain.Candidate) bool {
	if c.Next == f.voters.hash { // No vote is cast before executed has confirmed that.
		return false
	}
	// A faulty leader can name any stored block, and to find the validators after an old one would undo the whole chain.
	return !f.executed(c) || f.ledger.Finality().WouldEnd(chain.Cursor{Height: c.Height, Hash: c.Block})
}

// LateTip returns for people that the tip came too late to become final, or "".
func (f *Finalizer) LateTip() string {
	b, err := f.ledger.Store().BlockInfo(f.ledger.Tip().Tip.Hash)
	if err != nil {
		return ""
	}
	by, tooLate := f.lateness(&b)
	if !tooLate {
		return ""
	}
	return fmt.Sprintf("block %d of %s was already %s old when this node got it or started, and validators accept at most %ds",
		b.Header.Height, b.Header.Miner, by.Round(time.Second), f.ledger.Rules().Params.MaxBehindMS()/1000)
}
