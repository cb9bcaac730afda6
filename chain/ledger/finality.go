package ledger

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/ending"
	"github.com/lp2pnode/lp2pnode/internal/lru"
)

// ErrConflict means that a final block does not descend from the last final one, or that the
// validators after it are others than the certificate says. More than a third of the voting
// power lied.
var ErrConflict = errors.New("decisions of the validators conflict")

// Finality applies the decisions of the validators to a ledger. It is safe for concurrent use.
// Below, mu is the lock of the ledger.
type Finality struct {
	ledger    *Ledger
	schedules lru.Cache[chain.Hash, schedule] // after blocks that were executed, or that cannot change them
	conflict  atomic.Pointer[error]           // of decisions, or nil; written under mu
	decisions []pendingDecision               // ascending; guarded by mu
	// required is a block that the best chain must contain: the last final one, or a later one
	// that a quorum has notarized. Written under mu.
	required atomic.Pointer[chain.Cursor]
	trusted  trustedBlock // guarded by mu
}

// pendingDecision is a valid decision whose block is not final yet.
type pendingDecision struct {
	chain.Handover
	earlier []*chain.Certificate // are stored in the same commit; see store.Batch.Earlier
}

// schedule is what decides who may produce the children of a block.
type schedule struct {
	validators chain.Validators
	version    uint64 // of the rules
}

// Finality returns the part of the ledger that makes blocks final.
func (l *Ledger) Finality() *Finality { return l.finality }

// Required returns the block that the best chain must contain: the last final one, or a later one
// that a quorum has notarized. It never blocks.
func (l *Ledger) Required() chain.Cursor {
	if c := l.finality.required.Load(); c != nil {
		return *c
	}
	return chain.Cursor{}
}

// Conflict returns an error that matches ErrConflict if there was one. The ledger then keeps the
// final blocks that it has, and makes no others final until a recovery.
func (f *Finality) Conflict() error {
	if err := f.conflict.Load(); err != nil {
		return *err
	}
	return nil
}

func (f *Finality) loadFinal() error {
	f.ledger.final.Store(&chain.Final{Validators: f.ledger.rules.Params.Validators})
	last, err := f.ledger.store.Finality().LastDecision()
	if err == nil {
		f.setFinal(&last)
	} else if !errors.Is(err, store.ErrNotFound) {
		return fmt.Errorf("read the last decision: %w", err)
	}
	conflict, err := f.ledger.store.Finality().Conflict()
	if errors.Is(err, store.ErrNotFound) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("read the conflict of decisions: %w", err)
	}
	_ = f.setConflict(&conflict)
	return nil
}

func (f *Finality) setFinal(d *chain.Handover) {
	f.ledger.final.Store(&chain.Final{Cursor: d.Block(), ProofStart: d.After()})
	f.setRequired(d.Block())
}

// Executed reports whether a stored block is a descendant of the last final one, can be
// executed, and leads to the validators that c names. It executes blocks of side branches.
func (f *Finality) Executed(c chain.Candidate) (bool, error) {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	at, final := chain.Cursor{Height: c.Height, Hash: c.Block}, f.ledger.Final().Cursor
	if _, invalid := f.ledger.verifier.invalid.Get(at.Hash); invalid || at.Height <= final.Height {
		return false, nil
	}
	info, err := f.ledger.store.BlockInfo(at.Hash)
	if errors.Is(err, store.ErrNotFound) || err == nil && info.Header.Height != at.Height {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("look for block %s: %w", at.Hash, err)
	}
	if on, err := f.ledger.contains(at, final, nil); err != nil || !on {
		return false, err
	}
	validators, err := f.validatorsAfterLocked(at)
	if invalid := new(branchError); errors.As(err, &invalid) {
		f.ledger.verifier.markBranchInvalid(invalid)
		return false, nil
	}
	return err == nil && validators.Hash() == c.Next, err
}

// Validators returns the validators after the tip.
func (f *Finality) Validators() (chain.Cursor, chain.Validators, error) {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	tip := f.ledger.Tip()
	validators, err := f.validatorsAfterLocked(tip.Tip.Cursor())
	return tip.Tip.Cursor(), validators, err
}

// scheduleAfter returns the schedule after a block. The error matches chain.ErrUnknownParent if
// they are not known because the block is not stored yet. Without mu.
func (f *Finality) scheduleAfter(c chain.Cursor) (schedule, error) {
	if t, ok := f.schedules.Get(c.Hash); ok {
		return t, nil
	}
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	t, err := f.scheduleAfterLocked(c)
	if errors.Is(err, store.ErrNotFound) {
		return t, fmt.Errorf("%w %s", chain.ErrUnknownParent, c.Hash)
	}
	return t, err
}

// validatorsAfterLocked returns the validators after a stored block. With mu held.
func (f *Finality) validatorsAfterLocked(c chain.Cursor) (chain.Validators, error) {
	t, err := f.scheduleAfterLocked(c)
	return t.validators, err
}

// scheduleAfterLocked returns the schedule after a stored block. With mu held.
func (f *Finality) scheduleAfterLocked(c chain.Cursor) (schedule, error) {
	if t, ok := f.schedules.Get(c.Hash); ok {
		return t, nil
	}
	accounts, err := f.ledger.accountsAfter(c, nil)
	if err != nil {
		return schedule{}, err
	}
	validators, err := chain.ReadValidators(accounts.get)
	version, versionErr := f.ledger.rules.ReadRulesVersion(accounts.get)
	if err := errors.Join(err, versionErr); err != nil {
		return schedule{}, fmt.Errorf("validators after block %d: %w", c.Height, err)
	}
	f.schedules.Add(c.Hash, schedule{validators, version})
	return schedule{validators, version}, nil
}

// Finalize makes the blocks of valid decisions final, in ascending order. It moves to the best
// chain that contains them, however much lighter that is. A block that is not stored yet
// becomes final as soon as sync has fetched it. Of a decision with a certificate, Finalize
// finds the validators itself. The error matches ErrConflict if validators lied.
func (f *Finality) Finalize(decisions ...chain.Handover) error {
	return f.finalizeWith(nil, decisions...)
}

// finalizeWith is Finalize, and keeps verified certificates of earlier blocks of the best chain in the same commit.
func (f *Finality) finalizeWith(earlier []*chain.Certificate, decisions ...chain.Handover) error {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	if err := f.Conflict(); err != nil {
		return err
	}
	last := f.ledger.Final().Seq
	if n := len(f.decisions); n > 0 {
		last = f.decisions[n-1].After().Seq
	}
	for _, d := range decisions {
		if seq := d.After().Seq; seq > last {
			f.decisions = append(f.decisions, pendingDecision{d, earlier})
			last = seq
			certified := d.Block()
			f.ledger.certified.Store(&certified)
			f.ledger.changed.Notify()
		} else if err := f.compareWithFinal(&d); err != nil {
			return err
		}
	}
	if err := f.ledger.WritesPaused(); err != nil {
		return err
	}
	return f.finalize()
}

// RefuseCertified records a conflict, after headers have shown that the missing block of a decision
// does not descend from the last final one. It returns what Conflict returns then.
func (f *Finality) RefuseCertified(c chain.Cursor) error {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	for _, d := range f.decisions {
		if d.Block() == c {
			return f.saveConflict(&d.Handover)
		}
	}
	return f.Conflict()
}

// compareWithFinal checks a decision that is not new against the blocks that are final here.
func (f *Finality) compareWithFinal(d *chain.Handover) error {
	if d.After().Seq > f.ledger.Final().Seq {
		return nil // its block is still missing
	}
	on, err := f.ledger.store.OnBestChain(d.Block())
	final := f.ledger.Final()
	if on && d.After().Seq == final.Seq {
		on = d.Block() == final.Cursor
	}
	if err == nil && !on {
		err = f.saveConflict(d)
	}
	return err
}

// saveConflict keeps a decision that conflicts with the last one, also for the next start.
func (f *Finality) saveConflict(d *chain.Handover) error {
	last, err := f.ledger.store.Finality().LastDecision()
	if errors.Is(err, store.ErrNotFound) {
		last, err = *d, nil // the first one names wrong validators
	}
	if err != nil {
		return fmt.Errorf("read the last decision: %w", err)
	}
	conflict := [2]chain.Handover{last, *d}
	if err := f.ledger.store.Finality().SaveConflict(conflict); err != nil {
		return err
	}
	for _, d := range conflict {
		if proof, err := canonical.Marshal(d); err == nil {
			f.ledger.log.Error("validators made decisions that conflict", "decision", d.After().Seq, "proof", string(proof))
		}
	}
	return f.setConflict(&conflict)
}

func (f *Finality) setConflict(decisions *[2]chain.Handover) error {
	a, b := &decisions[0], &decisions[1]
	err := fmt.Errorf("%w: decision %d made block %d %s final, and decision %d made block %d %s final",
		ErrConflict, b.After().Seq, b.Block().Height, b.Block().Hash, a.After().Seq, a.Block().Height, a.Block().Hash)
	f.conflict.Store(&err)
	f.dropDecisions()
	return err
}

// finalize makes blocks final as far as there are decisions and blocks. With mu held.
func (f *Finality) finalize() error {
	for len(f.decisions) > 0 {
		d := &f.decisions[0]
		if d.After().Seq > f.ledger.Final().Seq {
			stored, err := f.ledger.store.Has(d.Block().Hash)
			if err != nil {
				return fmt.Errorf("look for block %s: %w", d.Block().Hash, err)
			}
			if !stored {
				return nil // sync has to fetch it
			}
			if err := f.finalizeStored(&d.Handover, d.earlier); err != nil {
				return err
			}
		}
		if f.decisions = f.decisions[1:]; len(f.decisions) == 0 {
			f.ledger.certified.Store(nil)
		}
	}
	return nil
}

func (f *Finality) finalizeStored(d *chain.Handover, earlier []*chain.Certificate) error {
	final, c := f.ledger.Final(), d.Block()
	on, err := f.ledger.contains(c, final.Cursor, nil)
	if err != nil {
		return err
	}
	var validators chain.Validators
	if on = on && c.Height > final.Height; on {
		validators, err = f.validatorsAfterLocked(c)
		if err != nil && !errors.Is(err, chain.ErrInvalidState) {
			return err
		}
		on = err == nil && (d.Certificate == nil || validators.Hash() == d.Certificate.Next)
	}
	if on {
		if on, err = f.fitsTrusted(d); err != nil {
			return err
		}
	}
	if !on {
		return f.refuse(d)
	}
	if d.Certificate != nil {
		d.Validators = validators
	}
	return f.moveTo(c, d, earlier...)
}

// Require moves to the best chain that contains a block which a quorum has notarized. The
// ledger stays on it until the next decision, or the next call.
func (f *Finality) Require(c chain.Cursor) error {
	f.ledger.mu.Lock()
	defer f.ledger.mu.Unlock()
	if err := f.ledger.WritesPaused(); err != nil || f.ledger.Required() == c {
		return err
	}
	if _, err := f.ledger.verifier.storedState(c.Hash); err != nil {
		return err
	}
	final := f.ledger.Final().Cursor
	if on, err := f.ledger.contains(c, final, nil); err != nil || !on || c.Height <= final.Height {
		return errors.Join(err, fmt.Errorf("%w: block %d %s does not descend from the last final block %d", chain.ErrPolicy, c.Height, c.Hash, final.Height))
	}
	if err := f.moveTo(c, nil); err != nil {
		return err
	}
	f.setRequired(c)
	return nil
}

// moveTo moves to the best chain that contains a block, and saves a decision if there is
// one, together with the certificates of earlier decisions. With mu held.
func (f *Finality) moveTo(c chain.Cursor, decision *chain.Handover, earlier ...*chain.Certificate) error {
	for {
		best, err := f.tipAfter(c, decision)
		if err != nil {
			return err
		}
		batch, done, err := f.ledger.prepareSwitch(chain.FromFinality, best.Tip.Cursor(), nil)
		defer done()
		var invalid *branchError
		if errors.As(err, &invalid) && !slices.Contains(invalid.branch, c.Hash) {
			f.ledger.verifier.markBranchInvalid(invalid)
			continue
		}
		if err != nil {
			return fmt.Errorf("move to the chain of block %d %s: %w", c.Height, c.Hash, err)
		}
		if decision != nil {
			batch.Decision = decision
			batch.Earlier = earlier
			batch.Handover = decision.Recovery != nil || decision.Certificate.Next != f.ledger.Final().Validators.Hash()
		}
		return f.ledger.commit(chain.Source{Origin: chain.FromFinality}, batch, best)
	}
}

// tipAfter returns where the best chain ends once it has to contain a block. The last decision of a ledger reverts the
// blocks above it in the batch that saves it, so neither a reader nor a crash finds an ended ledger with more. With mu held.
func (f *Finality) tipAfter(c chain.Cursor, decision *chain.Handover) (chain.State, error) {
	if decision != nil && ending.IsLast(decision.After(), f.ledger.rules) {
		return f.ledger.StateAt(c.Hash)
	}
	return f.bestWith(c)
}

// bestWith returns the end of the best stored chain that contains a block. With mu held.
func (f *Finality) bestWith(c chain.Cursor) (chain.State, error) {
	if on, err := f.ledger.store.OnBestChain(c); err != nil || on {
		return f.ledger.Tip(), err
	}
	best, err := f.ledger.StateAt(c.Hash)
	head, parents := best.Head(), map[chain.Hash]bool{c.Hash: true}
	for height := c.Height + 1; len(parents) > 0 && err == nil; height++ {
		blocks, readErr := f.ledger.store.At(height)
		if readErr != nil {
			return best, fmt.Errorf("read blocks of height %d: %w", height, readErr)
		}
		children := map[chain.Hash]bool{}
		for _, b := range blocks {
			h := &b.Header
			if _, invalid := f.ledger.verifier.invalid.Get(h.Hash); invalid || !parents[h.PrevHash] {
				continue
			}
			children[h.Hash] = true
			if b.Head(best.Final).Better(head) {
				head = b.Head(best.Final)
			}
		}
		parents = children
	}
	if err != nil {
		return best, err
	}
	return f.ledger.StateAt(head.Tip.Hash) // only once, because it walks the branch
}
