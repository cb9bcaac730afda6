package store

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/sigbatch"
)

// The store keeps the first certificate after each block with transactions, so that a receipt
// has the same date whenever it is made (protocol §12.8).

// maxCommitScan is how many headers a commit reads to find out that it need not keep a certificate.
const maxCommitScan = 64

var keepingKey = []byte{finalityRow, 's'}

func certificateKey(seq uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{finalityRow, 'k'}, seq)
}

func decodeKept(key, value []byte) (chain.Handover, error) {
	c, err := decodeJSON[chain.Certificate](key, value)
	if err == nil && !slices.Equal(key, certificateKey(c.Seq)) {
		err = damaged(key, "has decision %d", c.Seq)
	}
	return chain.Handover{Certificate: &c}, err
}

func bySeq(a, b chain.Handover) int { return cmp.Compare(a.After().Seq, b.After().Seq) }

// decisions is Finality.Decisions.
func (v view) decisions(seq uint64, limit int) ([]chain.Handover, error) {
	last, err := v.load(decisionKey, decodeJSON[chain.Handover])
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	handovers, handoversErr := v.handovers(seq, limit)
	kept, keptErr := collect(v.rows(certificateKey(seq), []byte{finalityRow, 'k' + 1}, false), limit, decodeKept)
	if err := cmp.Or(err, handoversErr, keptErr); err != nil {
		return nil, err
	}
	list := append(handovers, kept...)
	if last.Certificate != nil && last.Certificate.Seq >= seq {
		list = append(list, chain.Handover{Certificate: last.Certificate})
	}
	slices.SortStableFunc(list, bySeq)
	list = slices.CompactFunc(list, func(a, b chain.Handover) bool { return a.After().Seq == b.After().Seq })
	return list[:min(len(list), max(limit, 0))], nil
}

// proofFrom is Snapshot.ProofFrom. Heights grow with seq, so it bisects the decisions.
func (v view) proofFrom(height uint64) (*chain.Proof, error) {
	last, err := v.load(decisionKey, decodeJSON[chain.Handover])
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	if err != nil || last.Block().Height < height {
		return nil, err
	}
	first, high := last, last.After().Seq
	for low := high - min(high, last.Block().Height-height); low < high; { // each decision takes a block
		middle := low + (high-low)/2
		next, err := v.decisions(middle, 1)
		if len(next) == 0 {
			return nil, err
		}
		if next[0].Block().Height >= height {
			first, high = next[0], middle
		} else {
			low = next[0].After().Seq + 1
		}
	}
	if first.Certificate == nil { // a recovery
		return v.proofFrom(first.Block().Height + 1)
	}
	return v.proofOf(first.Certificate)
}

// keepCertificates keeps what receipts need of a new decision, of the last one, and of those between the two.
func (w *writer) keepCertificates(d *chain.Handover, handover bool, earlier []*chain.Certificate) error {
	last, err := w.disk.load(decisionKey, decodeJSON[chain.Handover])
	if errors.Is(err, ErrNotFound) {
		last, err = noDecision(), nil
	}
	if err != nil {
		return err
	}
	if err := w.startKeeping(&last); err != nil {
		return err
	}
	depth, err := w.disk.deepestRecord(&last, d.Block())
	if err == nil && depth > 0 && !handover {
		err = w.keep(d)
	}
	if err != nil || depth < 2 {
		return err
	}
	// The last certificate shows other nodes that no decision between the two gives an earlier date.
	list := []chain.Handover{last}
	skipped := Gap{last.After().Seq, d.After().Seq}
	for _, c := range earlier {
		if skipped.After < c.Seq && c.Seq < skipped.Before {
			list = append(list, chain.Handover{Certificate: c})
		}
	}
	if len(list) == 1 { // The blocks may not be on the best chain yet, so FillGap finds out later whether they are empty.
		return w.keepWithGaps(list, []Gap{skipped})
	}
	gaps, err := w.disk.gapsBetween(context.Background(), append(list, *d))
	if err != nil {
		return err
	}
	return w.keepWithGaps(list, gaps)
}

// noDecision stands for genesis, the final block before decision 1.
func noDecision() chain.Handover { return chain.Handover{Certificate: &chain.Certificate{}} }

// startKeeping notes once that an earlier release has kept no certificate before its last one.
func (w *writer) startKeeping(last *chain.Handover) error {
	if has, err := w.disk.has(keepingKey); has || err != nil {
		return err
	}
	w.set(keepingKey, nil)
	return errors.Join(w.keep(last), w.setGap(Gap{0, last.After().Seq}))
}

// keep keeps the certificate of a decision, unless it is a stored handover.
func (w *writer) keep(d *chain.Handover) error {
	seq := d.After().Seq
	if has, err := w.disk.has(handoverKey(seq)); has || err != nil || seq == 0 || d.Certificate == nil {
		return err
	}
	return w.setJSON(certificateKey(seq), d.Certificate)
}

// deepestRecord returns how far below a block the lowest transaction is that has no certificate
// above it after the last decision, or 0. If that takes too long to find out, it returns the most.
func (v view) deepestRecord(last *chain.Handover, block chain.Cursor) (deepest uint64, err error) {
	most := block.Height - last.Block().Height
	if last.Recovery != nil || most > maxCommitScan {
		return most, nil
	}
	hash := block.Hash // it may not be on the best chain yet
	for depth := range most + 1 {
		info, err := v.info(hash)
		if errors.Is(err, ErrNotFound) { // it is in the same batch
			return most, nil
		}
		if err != nil {
			return 0, err
		}
		if hash = info.Header.PrevHash; info.Header.TxCount > 0 {
			deepest = depth
		}
	}
	return deepest, nil
}

// votersOf checks a certificate that is no handover against the best chain, and returns the validators of its decision.
// The error matches chain.ErrInvalid, or is one of the disk.
func (v view) votersOf(c *chain.Certificate) (chain.Validators, error) {
	from, err := v.proofStart(c.Seq)
	if err != nil {
		return nil, err
	}
	if on, err := v.onBestChain(chain.Cursor{Height: c.Height, Hash: c.Block}); err != nil || !on {
		return nil, cmp.Or[error](err, chain.Invalid(chain.RuleProof, "a block of the best chain", c.Block))
	}
	if c.Next != from.Validators.Hash() {
		return nil, chain.Invalid(chain.RuleProof, "the same validators after the block", c.Next)
	}
	return from.Validators, nil
}

// checkCertificates checks certificates that are no handovers, each with the validators of its own decision. It
// returns the first one that fails, with an error like that of votersOf.
func (v view) checkCertificates(certificates []*chain.Certificate) (*chain.Certificate, error) {
	var decisions []sigbatch.Decision
	var err error
	for _, c := range certificates {
		var voters chain.Validators
		if voters, err = v.votersOf(c); err != nil {
			break
		}
		decisions = append(decisions, sigbatch.Decision{Certificate: c, Voters: voters})
	}
	valid, signatureErr := sigbatch.CheckDecisions(v.rules.Genesis().Hash, decisions)
	if valid == len(certificates) {
		return nil, nil
	}
	return certificates[valid], cmp.Or(signatureErr, err)
}

// verifyCertificatesFrom checks the kept certificates from a seq on, until their signatures have used up
// a budget. It returns the seq at which to continue, and what is left of the budget.
func (v view) verifyCertificatesFrom(ctx context.Context, seq uint64, budget int) (next uint64, left int, err error) {
	for budget > 0 {
		certificates, signatures, err := v.nextCertificates(seq, min(budget, sigbatch.Size))
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return 0, 0, err
		}
		if len(certificates) == 0 {
			return seq, budget, nil
		}
		if bad, err := v.checkCertificates(certificates); err != nil {
			return 0, 0, cmp.Or(onlyDamage(err), damaged(certificateKey(bad.Seq), "%v", err))
		}
		seq = certificates[len(certificates)-1].Seq + 1
		budget -= signatures
	}
	return seq, 0, nil
}

// nextCertificates returns the kept certificates from a seq on until they have enough signatures, and the number of those.
func (v view) nextCertificates(seq uint64, enough int) (certificates []*chain.Certificate, signatures int, err error) {
	for r, err := range v.checkedRows(certificateKey(seq), []byte{finalityRow, 'k' + 1}) {
		if err != nil {
			return nil, 0, err
		}
		d, err := decodeKept(r.key, r.value)
		if err != nil {
			return nil, 0, err
		}
		certificates = append(certificates, d.Certificate)
		signatures += len(d.Certificate.Signatures)
		if signatures >= enough {
			break
		}
	}
	return certificates, signatures, nil
}

// verifyCertificates checks the kept certificates from a seq on, and the gaps. It returns the number of
// rows that describe the gaps.
func (v view) verifyCertificates(ctx context.Context, seq uint64) (rows uint64, err error) {
	if _, _, err := v.verifyCertificatesFrom(ctx, seq, math.MaxInt); err != nil {
		return 0, err
	}
	keeping, keepingErr := v.has(keepingKey)
	if keeping {
		rows++
	}
	gaps, err := v.gaps(math.MaxInt)
	return rows + uint64(len(gaps)), cmp.Or(err, keepingErr)
}
