package ledger

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// maxDecisionBytes limits a line. A handover between two full sets of validators has 26 kB.
const maxDecisionBytes = 64 << 10

// maxHeld is how many certificates are stored together. Making each final by itself would undo all
// stored blocks above it.
const maxHeld = 1000

// ErrUntrustedRecovery means that an export has a recovery which the operator has not accepted.
var ErrUntrustedRecovery = errors.New("nobody signs a recovery, so you have to trust it")

// decisionReader applies the finality of an export while its blocks arrive. It verifies each decision
// with the validators that the ledger knows, so keys of former validators cannot cause a conflict.
type decisionReader struct {
	ledger  *Ledger
	trusted []chain.Hash         // recoveries
	lines   *input.Scanner       // nil if the export has no finality
	seq     uint64               // of the last decision read
	next    *chain.Handover      // verified, and waits for its block; nil at the end
	held    []*chain.Certificate // verified, no handovers, and their blocks are stored
}

func newDecisionReader(l *Ledger, opts ImportOptions) (*decisionReader, error) {
	r := &decisionReader{ledger: l, trusted: slices.Clone(opts.Recoveries)}
	if opts.Finality == nil {
		return r, nil
	}
	for _, adopted := range l.rules.Recoveries {
		r.trusted = append(r.trusted, adopted.Hash())
	}
	r.lines = input.NewScanner(opts.Finality, layoutFactor*maxDecisionBytes)
	var header finalityHeader
	switch err, genesis := r.decode(&header), l.rules.Genesis().Hash; {
	case err != nil:
		return nil, r.atLine(fmt.Errorf("not a file that lp2pnode chain export wrote: %w", err))
	case header.Finality != finalityVersion:
		return nil, r.atLine(fmt.Errorf("want version %d, got %d: use a newer lp2pnode", finalityVersion, header.Finality))
	case header.Genesis != genesis:
		return nil, r.atLine(fmt.Errorf("want genesis %s, got %s: use the files of this chain", genesis, header.Genesis))
	}
	return r, r.atLine(r.advance())
}

func (r *decisionReader) atLine(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("finality, line %d: %w", r.lines.Line(), err)
}

// decode reads a line. It returns io.EOF after the last one.
func (r *decisionReader) decode(v any) error {
	if !r.lines.Scan() {
		return cmp.Or(r.lines.Err(), io.EOF)
	}
	if _, err := canonical.FromJSON(r.lines.Bytes(), v); err != nil {
		return chain.Invalid(chain.RuleForm, "the JSON of an export", err.Error())
	}
	return nil
}

// advance reads the next decision.
func (r *decisionReader) advance() error {
	r.next = nil
	var d chain.Handover
	if err := r.decode(&d); errors.Is(err, io.EOF) {
		return nil
	} else if err != nil {
		return err
	}
	if err := r.verify(&d); err != nil {
		return err
	}
	final, at := r.ledger.Final(), d.Block()
	if r.seq = d.After().Seq; r.seq <= final.Seq {
		if on, err := r.ledger.store.OnBestChain(at); err != nil || !on || at.Height > final.Height {
			return cmp.Or(err, fmt.Errorf("decision %d is for block %d %s, which is not final here: ask who made this file", r.seq, at.Height, at.Hash))
		}
	}
	r.next = &d
	return nil
}

// verify checks everything of a decision that needs neither its block nor the operator's trust.
func (r *decisionReader) verify(d *chain.Handover) error {
	if d.Certificate == nil && d.Recovery == nil || d.After().Seq <= r.seq {
		return chain.Invalid(chain.RuleForm, fmt.Sprintf("a certificate or recovery with a seq above %d", r.seq), "none")
	}
	genesis := r.ledger.rules.Genesis().Hash
	from, err := r.ledger.store.Finality().ProofStart(d.After().Seq)
	switch {
	case err != nil:
	case len(from.Validators) == 0:
		err = chain.Invalid(chain.RuleForm, "no decision on a chain without validators", "one")
	case d.Recovery != nil:
		_, err = d.Verify(genesis, from, d.Recovery.Hash())
	case d.Validators == nil && d.Certificate.Next == from.Validators.Hash():
		err = d.Certificate.Verify(genesis, from.Validators)
	default:
		_, err = d.Verify(genesis, from)
	}
	return err
}

// upToNext returns the blocks up to that of the next decision. After a recovery, the blocks
// above it are valid only once it is applied.
func (r *decisionReader) upToNext(blocks []*chain.Block) []*chain.Block {
	for i, b := range blocks {
		if r.next != nil && b.Hash == r.next.Block().Hash {
			return blocks[:i+1]
		}
	}
	return blocks
}

// applyDue applies decisions as far as their blocks are stored.
func (r *decisionReader) applyDue(ctx context.Context) (err error) {
	defer func() { err = cmp.Or(err, r.atLine(r.storeHeld(ctx))) }()
	for r.next != nil {
		if stored, err := r.ledger.store.Has(r.next.Block().Hash); err != nil || !stored {
			return err
		}
		err := r.apply(ctx, r.next)
		if err == nil {
			err = r.advance()
		}
		if err != nil {
			return r.atLine(err)
		}
	}
	return nil
}

func (r *decisionReader) apply(ctx context.Context, d *chain.Handover) error {
	handover := d.After().Validators != nil
	if handover || len(r.held) == maxHeld {
		if err := r.storeHeld(ctx); err != nil {
			return err
		}
	}
	switch {
	case !handover:
		r.held = append(r.held, d.Certificate)
		return nil
	case d.After().Seq <= r.ledger.Final().Seq:
		return nil
	case d.Recovery == nil:
		return r.ledger.Finality().Finalize(*d)
	}
	return r.adopt(d.Recovery)
}

// adopt adopts a recovery of the export, if the operator trusts it.
func (r *decisionReader) adopt(recovery *chain.Recovery) error {
	if !slices.Contains(r.trusted, recovery.Hash()) {
		return fmt.Errorf("recovery %s replaces the validators after block %d: %w", recovery.Hash(), recovery.Height, ErrUntrustedRecovery)
	}
	return r.ledger.Finality().Recover(*recovery)
}

// storeHeld makes the block of the last held certificate final, and fills the store's gaps with the others.
func (r *decisionReader) storeHeld(ctx context.Context) error {
	if len(r.held) == 0 {
		return nil
	}
	first, last := r.held[0], r.held[len(r.held)-1]
	isNew, err := last.Seq > r.ledger.Final().Seq, r.ledger.WritesPaused()
	if isNew && err == nil {
		err = r.ledger.Finality().Finalize(chain.Handover{Certificate: last})
	}
	var gaps []store.Gap
	if err == nil && (first != last || !isNew) {
		gaps, err = r.ledger.store.Finality().Gaps(math.MaxInt)
	}
	for _, g := range gaps {
		if err == nil && g.After < last.Seq && g.Before > first.Seq {
			_, err = r.ledger.store.Finality().FillGap(ctx, g, r.held)
		}
	}
	if err == nil {
		r.held = nil
	}
	return err
}
