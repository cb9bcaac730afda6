package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Gap names two kept decisions. The store has missed those between them, and one of those may give
// a receipt an earlier date. After is 0 for genesis.
type Gap struct {
	After  uint64 `json:"after"`
	Before uint64 `json:"before"`
}

func gapKey(after uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{finalityRow, 'g'}, after)
}

func (w *writer) setGap(g Gap) error {
	if g.Before <= g.After+1 {
		return nil
	}
	return w.setJSON(gapKey(g.After), g)
}

// Gaps returns at most limit gaps, the newest first.
func (f Finality) Gaps(limit int) ([]Gap, error) {
	return f.store.read(func(v view) ([]Gap, error) { return v.gaps(limit) })
}

func (v view) gaps(limit int) ([]Gap, error) {
	return collect(v.rows(gapKey(0), []byte{finalityRow, 'g' + 1}, true), limit, decodeJSON[Gap])
}

// LacksCertificates reports whether a missing certificate may give a receipt an earlier date. Unlike Gaps, it leaves
// out a gap whose blocks are all empty, for which it may have to read their headers.
func (f Finality) LacksCertificates(ctx context.Context) (lacks bool, err error) {
	err = f.store.WithSnapshot(func(s Snapshot) (err error) {
		lacks, err = s.view.lacksCertificates(ctx)
		return err
	})
	return lacks, err
}

func (v view) lacksCertificates(ctx context.Context) (bool, error) {
	isKeeping, keepingErr := v.has(keepingKey)
	gaps, err := v.gaps(math.MaxInt)
	if err := cmp.Or(err, keepingErr); err != nil {
		return false, err
	}
	if !isKeeping { // The store of an early release notes its gap only with the next decision.
		kept, err := v.decisions(0, math.MaxInt)
		if err == nil {
			gaps, err = v.gapsBetween(ctx, slices.Insert(kept, 0, noDecision()))
		}
		return len(gaps) > 0, err
	}
	for _, g := range gaps {
		ends, err := v.mergeGap(g, nil)
		if err != nil {
			return false, err
		}
		if needed, err := v.gapsBetween(ctx, ends); err != nil || len(needed) > 0 {
			return len(needed) > 0, err
		}
	}
	return false, nil
}

// FillGap verifies and keeps those of the certificates that are in a gap, and replaces the gap by
// the parts of it that receipts still need. It reports whether the gap has changed. If a certificate
// does not fit the final chain, the error matches chain.ErrInvalid and nothing changes.
func (f Finality) FillGap(ctx context.Context, g Gap, certificates []*chain.Certificate) (changed bool, err error) {
	f.store.filling.Lock()
	defer f.store.filling.Unlock()
	var list []chain.Handover
	var rest []Gap
	err = f.store.WithSnapshot(func(s Snapshot) (err error) {
		if list, err = s.view.mergeGap(g, certificates); err == nil {
			rest, err = s.view.gapsBetween(ctx, list)
		}
		return err
	})
	if errors.Is(err, ErrNotFound) {
		return true, nil // another call has changed it
	}
	if err != nil || slices.Equal(rest, []Gap{g}) {
		return false, err
	}
	err = f.store.update(true, func(w *writer) error {
		w.remove(gapKey(g.After))
		return w.keepWithGaps(list, rest)
	})
	return err == nil, err
}

// keepWithGaps keeps the certificates of decisions, and notes the gaps that they leave.
func (w *writer) keepWithGaps(list []chain.Handover, gaps []Gap) (err error) {
	for i := range list {
		err = cmp.Or(err, w.keep(&list[i]))
	}
	for _, g := range gaps {
		err = cmp.Or(err, w.setGap(g))
	}
	return err
}

// mergeGap returns the ends of a gap, the handovers in it and the new certificates, ascending;
// ErrNotFound if the store has no such gap.
func (v view) mergeGap(g Gap, certificates []*chain.Certificate) (list []chain.Handover, err error) {
	if stored, err := v.load(gapKey(g.After), decodeJSON[Gap]); err != nil || stored != g {
		return nil, cmp.Or(err, ErrNotFound)
	}
	if g.After == 0 {
		list = append(list, noDecision())
	}
	known := map[uint64]bool{}
	for seq := g.After; seq <= g.Before; seq++ {
		next, err := v.decisions(seq, 1)
		if len(next) == 0 {
			return nil, cmp.Or(err, damaged(gapKey(g.After), "ends after the last decision"))
		}
		list, seq = append(list, next[0]), next[0].After().Seq
		known[seq] = true
	}
	var added []*chain.Certificate
	for _, c := range certificates {
		if c.Seq <= g.After || c.Seq >= g.Before || known[c.Seq] {
			continue
		}
		added = append(added, c)
		list, known[c.Seq] = append(list, chain.Handover{Certificate: c}), true
	}
	if bad, err := v.checkCertificates(added); err != nil {
		return nil, fmt.Errorf("decision %d: %w", bad.Seq, err)
	}
	slices.SortFunc(list, bySeq)
	return list, nil
}

// gapsBetween returns the gaps between ascending decisions. It checks that their heights ascend too,
// which confines the certificates of former validators to the blocks of their own term.
func (v view) gapsBetween(ctx context.Context, list []chain.Handover) (gaps []Gap, err error) {
	for i := 1; i < len(list); i++ {
		a, b := &list[i-1], &list[i]
		g, low, high := Gap{a.After().Seq, b.After().Seq}, a.Block().Height, b.Block().Height
		if least := low + g.Before - g.After; high < least {
			return nil, chain.Invalid(chain.RuleProof, fmt.Sprintf("decision %d at a height of at least %d", g.Before, least), high)
		}
		if g.Before == g.After+1 {
			continue
		}
		needed, err := v.hasTransactions(ctx, low, high-2) // the block right below b has its best date
		if err != nil {
			return nil, err
		}
		if needed || a.Recovery != nil {
			gaps = append(gaps, g)
		}
	}
	return gaps, nil
}

// hasTransactions reports whether a block of the best chain in a range of heights has one.
func (v view) hasTransactions(ctx context.Context, from, to uint64) (bool, error) {
	for height := from; height <= to; height++ {
		hash, err := v.requiredHash(numberKey(heightRow, height))
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return false, err
		}
		value, err := v.header(hash)
		if err != nil || !bytes.Contains(value.header, []byte(`,"tx_count":0,`)) {
			return err == nil, required(hashKey(headerRow, hash), err)
		}
	}
	return false, nil
}
