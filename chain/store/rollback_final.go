package store

import (
	"cmp"
	"errors"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Abandon is SaveRecovery for a recovery on a branch that leaves the best chain after a height. In the
// same batch it deletes all decisions about higher blocks, so that those are not final any more. It
// deletes no block.
func (f Finality) Abandon(r chain.Recovery, height uint64) error {
	return f.saveRecovery(r, func(w *writer) error {
		last, err := w.disk.load(decisionKey, decodeJSON[chain.Handover])
		if errors.Is(err, ErrNotFound) {
			return nil
		}
		if err != nil || last.Block().Height <= height {
			return err
		}
		return w.deleteDecisionsAbove(height)
	})
}

// deleteDecisionsAbove makes the newest kept decision up to a height the last one.
func (w *writer) deleteDecisionsAbove(height uint64) error {
	last, keptErr := w.deleteRowsAbove(height, certificateKey(0), decodeKept)
	handover, handoverErr := w.deleteRowsAbove(height, handoverKey(0), decodeJSON[chain.Handover])
	if err := cmp.Or(keptErr, handoverErr); err != nil {
		return err
	}
	switch {
	case handover.After().Seq >= last.After().Seq:
		last = handover
	case handover.After().Seq > 0:
		last.Validators = handover.After().Validators
	default:
		last.Validators = w.disk.rules.Params.Validators
	}
	if err := w.cutGaps(last.After().Seq); err != nil {
		return err
	}
	w.remove(votesKey)
	if last.After().Seq == 0 {
		w.remove(decisionKey)
		return nil
	}
	return w.setJSON(decisionKey, last)
}

// deleteRowsAbove deletes the decisions above a height from the rows that begin at a key. It returns
// the newest one that stays, or noDecision.
func (w *writer) deleteRowsAbove(height uint64, first []byte, decode func(key, value []byte) (chain.Handover, error)) (chain.Handover, error) {
	for r, err := range w.disk.rows(first, []byte{first[0], first[1] + 1}, true) {
		if err != nil {
			return noDecision(), err
		}
		d, err := decode(r.key, r.value)
		if err != nil || d.Block().Height <= height {
			return d, err
		}
		w.remove(r.key)
		if d.Recovery != nil {
			w.remove(recoveryKey(d.Recovery.Block))
		}
	}
	return noDecision(), nil
}

// cutGaps lets all gaps end at the last decision.
func (w *writer) cutGaps(last uint64) error {
	for r, err := range w.disk.rows(gapKey(0), []byte{finalityRow, 'g' + 1}, true) {
		if err != nil {
			return err
		}
		g, err := decodeJSON[Gap](r.key, r.value)
		if err != nil || g.Before <= last {
			return err
		}
		w.remove(r.key)
		if err := w.setGap(Gap{g.After, last}); err != nil {
			return err
		}
	}
	return nil
}
