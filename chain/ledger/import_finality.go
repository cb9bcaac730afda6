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
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/sigbatch"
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
	line    uint64               // of next, or where the reading has ended
	ahead   []decisionLine       // follow next; only the last one can be a handover or have an error
	held    []*chain.Certificate // verified, no handovers, and their blocks are stored
}

// decisionLine is a verified decision, or the reason why a line has none.
type decisionLine struct {
	number   uint64
	decision chain.Handover
	err      error // io.EOF after the last line
}

// isHandover reports whether a decision names the validators after it, as a recovery does too.
func isHandover(d *chain.Handover) bool { return d.After().Validators != nil }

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
	err := r.decode(&header)
	r.line = r.lines.Line()
	switch genesis := l.rules.Genesis().Hash; {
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
	return fmt.Errorf("finality, line %d: %w", r.line, err)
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

// advance takes the next decision.
func (r *decisionReader) advance() error {
	if len(r.ahead) == 0 {
		r.readAhead()
	}
	first := r.ahead[0]
	r.ahead = r.ahead[1:]
	r.line = first.number
	r.next = nil
	if errors.Is(first.err, io.EOF) {
		return nil
	}
	if first.err != nil {
		return first.err
	}
	final, at := r.ledger.Final(), first.decision.Block()
	if seq := first.decision.After().Seq; seq <= final.Seq {
		if on, err := r.ledger.store.OnBestChain(at); err != nil || !on || at.Height > final.Height {
			return cmp.Or(err, fmt.Errorf("decision %d is for block %d %s, which is not final here: ask who made this file", seq, at.Height, at.Hash))
		}
	}
	r.next = &first.decision
	return nil
}

// readAhead fills r.ahead with at least one line, and checks the signatures of its certificates together. It stops after
// a handover, because the ledger knows who makes the next decision only once that is applied.
func (r *decisionReader) readAhead() {
	var unchecked []sigbatch.Decision
	for size := 0; len(r.ahead) < maxHeld && size < windowBytes; size += len(r.lines.Bytes()) {
		var line decisionLine
		var voters chain.Validators
		line.err = r.decode(&line.decision)
		line.number = r.lines.Line()
		if line.err == nil {
			voters, line.err = r.verify(&line.decision)
		}
		r.ahead = append(r.ahead, line)
		if voters == nil {
			break
		}
		unchecked = append(unchecked, sigbatch.Decision{Certificate: line.decision.Certificate, Voters: voters})
	}
	valid, err := sigbatch.CheckDecisions(r.ledger.rules.Genesis().Hash, unchecked)
	if err != nil {
		r.ahead = r.ahead[:valid+1]
		r.ahead[valid].err = err
	}
}

// verify checks everything of a decision that needs neither its block nor the operator's trust, with one exception. For
// a certificate that is no handover, it returns the validators whose signatures the caller has to check.
func (r *decisionReader) verify(d *chain.Handover) (voters chain.Validators, err error) {
	if d.Certificate == nil && d.Recovery == nil || d.After().Seq <= r.seq {
		return nil, chain.Invalid(chain.RuleForm, fmt.Sprintf("a certificate or recovery with a seq above %d", r.seq), "none")
	}
	r.seq = d.After().Seq
	genesis := r.ledger.rules.Genesis().Hash
	from, err := r.ledger.store.Finality().ProofStart(r.seq)
	switch {
	case err != nil:
	case len(from.Validators) == 0:
		err = chain.Invalid(chain.RuleForm, "no decision on a chain without validators", "one")
	case d.Recovery != nil:
		_, err = d.Verify(genesis, from, d.Recovery.Hash())
	case d.Validators == nil && d.Certificate.Next == from.Validators.Hash():
		return from.Validators, nil
	default:
		_, err = d.Verify(genesis, from)
	}
	return nil, err
}

// applyDue applies decisions as far as their blocks are stored.
func (r *decisionReader) applyDue() (err error) {
	defer func() { err = cmp.Or(err, r.atLine(r.storeHeld())) }()
	for r.next != nil {
		if stored, err := r.ledger.store.Has(r.next.Block().Hash); err != nil || !stored {
			return err
		}
		err := r.apply(r.next)
		if err == nil {
			err = r.advance()
		}
		if err != nil {
			return r.atLine(err)
		}
	}
	return nil
}

func (r *decisionReader) apply(d *chain.Handover) error {
	continues, err := r.continuesHeld(d.Block())
	if err != nil {
		return err
	}
	if isHandover(d) || !continues || len(r.held) == maxHeld {
		if err := r.storeHeld(); err != nil {
			return err
		}
	}
	switch {
	case !isHandover(d):
		r.held = append(r.held, d.Certificate)
		return nil
	case d.After().Seq <= r.ledger.Final().Seq:
		return nil
	case d.Recovery == nil:
		return r.ledger.Finality().Finalize(*d)
	}
	return r.adopt(d.Recovery)
}

// continuesHeld reports whether a block and that of the last held certificate are on the best chain, the block above the
// other. Only then does making it final imply the held decisions. Otherwise it could hide a conflict with them.
func (r *decisionReader) continuesHeld(c chain.Cursor) (bool, error) {
	if len(r.held) == 0 {
		return false, nil
	}
	last := r.held[len(r.held)-1]
	on, err := r.ledger.store.OnBestChain(chain.Cursor{Height: last.Height, Hash: last.Block})
	if err != nil || !on || c.Height <= last.Height {
		return false, err
	}
	return r.ledger.store.OnBestChain(c)
}

// adopt adopts a recovery of the export, if the operator trusts it.
func (r *decisionReader) adopt(recovery *chain.Recovery) error {
	if !slices.Contains(r.trusted, recovery.Hash()) {
		return fmt.Errorf("recovery %s replaces the validators after block %d: %w", recovery.Hash(), recovery.Height, ErrUntrustedRecovery)
	}
	return r.ledger.Finality().Recover(*recovery)
}

// storeHeld makes the block of the last held certificate final, and keeps the others in the same commit. With two
// commits, a crash would leave final blocks without their certificates, and their receipts would get later dates.
func (r *decisionReader) storeHeld() error {
	if len(r.held) == 0 {
		return nil
	}
	if err := r.ledger.WritesPaused(); err != nil {
		return err
	}
	final := r.ledger.Final().Seq
	if last := r.held[len(r.held)-1]; last.Seq > final {
		if err := r.ledger.Finality().finalizeWith(r.held, chain.Handover{Certificate: last}); err != nil {
			return err
		}
	}
	if err := r.fillGapsUpTo(final); err != nil {
		return err
	}
	r.held = nil
	return nil
}

// fillGapsUpTo offers the held certificates to the gaps up to a decision, whose blocks were final before.
func (r *decisionReader) fillGapsUpTo(seq uint64) error {
	first, last := r.held[0].Seq, min(r.held[len(r.held)-1].Seq, seq)
	if first > last {
		return nil
	}
	gaps, err := r.ledger.store.Finality().Gaps(math.MaxInt)
	for _, g := range gaps {
		if err == nil && g.After < last && g.Before > first {
			_, err = r.ledger.store.Finality().FillGap(context.Background(), g, r.held)
		}
	}
	return err
}
