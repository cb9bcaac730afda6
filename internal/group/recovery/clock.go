package recovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/miner"
)

// Producer makes the blocks of a file.
type Producer struct {
	Address chain.Address
	Sealer  miner.Sealer
	Voted   uint64 // the last decision in which the key has voted, or 0
	Now     func() time.Time
	// Waits is called at most once, if the producer has had too few slots so far. until is an estimate.
	Waits func(until time.Time)
}

// ReplaceFuture returns the file that replaces the blocks of a ledger that are ahead of its clock.
// Nobody may change the ledger meanwhile.
//
// Each transaction keeps its height and its place. So a revocation does not overtake the records of
// its key, as it would in the pool, and the heights that orders name keep their meaning.
func ReplaceFuture(ctx context.Context, l *ledger.Ledger, p Producer) (*File, error) {
	due, next, err := l.FutureBlocks().LastDueBlock()
	switch now := p.Now(); {
	case err != nil:
		return nil, err
	case now.Before(timeOf(l.Rules().Params.Timestamp)):
		return nil, fmt.Errorf("this clock shows %s, which is before the chain began: correct the clock", TimeText(now))
	case next == nil:
		return nil, fmt.Errorf("no block is ahead of this clock, which shows %s: if that is right, this node needs no recovery; otherwise correct the clock", TimeText(now))
	}
	b, err := branchAt(l, due.Height)
	if err != nil {
		return nil, err
	}
	// Validators must never sign a number twice. Others may be one decision ahead of this node.
	final, f := l.Final(), &File{}
	f.Seq = max(final.Seq+1, p.Voted) + 1
	for _, earlier := range l.Rules().Recoveries {
		f.Seq = max(f.Seq, earlier.Seq+1)
	}
	// Each decision takes a block (protocol §12.8).
	tip := l.Tip().Tip
	f.Height = max(tip.Height, max(final.Height, due.Height)+f.Seq-final.Seq)
	r := &replacer{branch: b, Producer: p, old: tip, last: f.Height}
	if err := r.chooseSlots(); err != nil {
		return nil, err
	}
	for b.state.Tip.Height < f.Height {
		block, err := r.replaceNext(ctx)
		if err != nil {
			return nil, err
		}
		f.Block, f.Blocks = block.Hash, append(f.Blocks, block.Raw())
	}
	f.Validators, err = r.validators()
	return f, err
}

// replacer makes the blocks of a new branch.
type replacer struct {
	*branch
	Producer
	old   chain.Header // the last block whose transactions are repeated
	last  uint64       // the height of the last new block
	after uint64       // where validators take turns, the new blocks begin after this time, in Unix ms
}

// chooseSlots takes the producer's latest slots, so that the timestamps are close to the truth.
func (r *replacer) chooseSlots() error {
	params, parent := &r.rules.Params, &r.state.Tip
	if !params.HasSchedule() {
		return nil
	}
	validators, err := chain.ReadValidators(r.account)
	if err != nil {
		return err
	}
	if validators[r.Address] == 0 {
		return r.noValidator()
	}
	if version, err := r.rules.ReadRulesVersion(r.account); err != nil {
		return err
	} else if version == chain.PairRules {
		r.choosePairs(validators)
		return nil
	}
	now, missing := r.Now(), r.last-parent.Height
	slot := params.Slot(uint64(now.UnixMilli()))
	for ; missing > 0 && slot > params.Slot(parent.Timestamp); slot-- {
		if validators.Owner(slot) == r.Address {
			missing--
		}
	}
	if r.after = params.SlotStart(slot); missing == 0 {
		return nil
	}
	r.Waits(SlotsUntil(params, validators, r.Address, now, missing))
	return nil
}

// choosePairs is chooseSlots under chain.PairRules, where the producer has two blocks in each of its slots, and its own pairs besides.
func (r *replacer) choosePairs(validators chain.Validators) {
	params, parent, now := &r.rules.Params, &r.state.Tip, r.Now()
	height, at := r.last, uint64(now.UnixMilli())
	for height > parent.Height && at > parent.Timestamp {
		slot := params.Slot(at)
		switch start := params.SlotStart(slot); {
		case validators.PairOwner(height) == r.Address, at <= start+1 && validators.Owner(slot) == r.Address:
			height--
			at--
		case at > start+1:
			at = start + 1
		default:
			at = start - min(start, 1)
		}
	}
	r.after = at
	if missing := height - parent.Height; missing > 0 {
		r.Waits(SlotsUntil(params, validators, r.Address, now, (missing+1)/2))
	}
}

// SlotsUntil estimates when a validator has had so many slots after a time.
func SlotsUntil(params *chain.Params, validators chain.Validators, me chain.Address, after time.Time, slots uint64) time.Time {
	wait := float64(slots) * float64(params.BlockIntervalMS) * float64(validators.Total()) / float64(validators[me])
	return time.UnixMilli(after.UnixMilli() + int64(min(wait, 1<<53)))
}

func (r *replacer) noValidator() error {
	return fmt.Errorf("this node, %s, is no validator after block %d: make the file on a node that is one", r.Address, r.state.Tip.Height)
}

// replaceNext adds the next block to the branch.
func (r *replacer) replaceNext(ctx context.Context) (*chain.Block, error) {
	timestamp, timeErr := r.nextTimestamp()
	txs, err := r.nextTransactions()
	if err := errors.Join(timeErr, err, ctx.Err()); err != nil {
		return nil, err
	}
	h := r.state.NextHeader(r.Address, "", timestamp)
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	sealed, err := r.Sealer.Seal(ctx, h)
	for errors.Is(err, miner.ErrRenew) { // it has waited for the slot
		sealed, err = r.Sealer.Seal(ctx, h)
	}
	if err != nil {
		return nil, fmt.Errorf("seal block %d: %w", h.Height, err)
	}
	block := chain.NewBlock(sealed, txs)
	return block, r.add(block)
}

func (r *replacer) nextTimestamp() (uint64, error) {
	params, parent := &r.rules.Params, &r.state.Tip
	if !params.HasSchedule() {
		now, left := max(uint64(r.Now().UnixMilli()), parent.Timestamp), r.last-parent.Height
		step := min(params.BlockIntervalMS, (now-parent.Timestamp)/left)
		return max(parent.Timestamp+1, now-(left-1)*step), nil
	}
	validators, err := chain.ReadValidators(r.account)
	if err != nil {
		return 0, err
	}
	version, err := r.rules.ReadRulesVersion(r.account)
	if err != nil {
		return 0, err
	}
	after := max(r.after, parent.Timestamp)
	if r.rules.VerifySchedule(version, validators, &chain.Header{Miner: r.Address, Height: parent.Height + 1, Timestamp: after + 1}) == nil {
		return after + 1, nil
	}
	timestamp, ok := params.NextSlot(validators, r.Address, after)
	if !ok {
		return 0, r.noValidator()
	}
	return timestamp, nil
}

// nextTransactions returns those of the old block at the next height. It leaves out any that cannot be
// executed, such as a payment from a reward that now goes to another producer. It also leaves out a vote
// that would remove the producer: the recovery has the validators that followed from it.
func (r *replacer) nextTransactions() ([]*chain.Transaction, error) {
	height := r.state.Tip.Height + 1
	if height > r.old.Height {
		return nil, nil
	}
	old, err := r.store.BlockWithUndoData(height)
	if err != nil {
		return nil, fmt.Errorf("read block %d: %w", height, err)
	}
	for candidates := slices.Clone(old.Block.Transactions); ; {
		txs, removal, err := r.execute(height, candidates)
		if removal < 0 || err != nil {
			return txs, err
		}
		candidates = slices.Delete(candidates, removal, removal+1)
	}
}

// execute returns the candidates that can be executed, or the index of one that takes the producer's slots.
func (r *replacer) execute(height uint64, candidates []*chain.Transaction) (txs []*chain.Transaction, removal int, err error) {
	overlay := r.rules.NewOverlay(r.account, height)
	for i, t := range candidates {
		if err := overlay.Apply(t); errors.Is(err, chain.ErrInvalidState) {
			continue
		} else if err != nil {
			return nil, -1, err
		}
		if t.To == chain.SystemAddress && r.rules.Params.HasSchedule() {
			if validators, err := chain.ReadValidators(overlay.Get); err != nil || validators[r.Address] == 0 {
				return nil, i, err
			}
		}
		txs = append(txs, t)
	}
	return txs, -1, nil
}

// validators returns those after the old tip. With stake, their powers are their bonds (protocol §12.9).
func (r *replacer) validators() (chain.Validators, error) {
	validators, err := chain.ReadValidators(r.store.Account)
	if err != nil || r.rules.Params.Consensus != "stake" {
		return validators, err
	}
	system, err := chain.ReadSystemAccount(r.account)
	if err != nil {
		return nil, err
	}
	bonded := chain.Validators{}
	for a := range validators {
		if bond := system.Bonds[a]; bond > 0 {
			bonded[a] = bond
		}
	}
	return bonded, bonded.Check()
}

func timeOf(timestamp uint64) time.Time { return time.UnixMilli(int64(timestamp)) }

// TimeText returns a time as messages about clocks show it.
func TimeText(t time.Time) string { return t.UTC().Format(time.DateTime + " MST") }
