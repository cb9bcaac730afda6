package ledger

import (
	"errors"
	"fmt"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger/internal/pairs"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

// How much longer a block becomes when its transactions are counted and it is sealed.
const (
	minedBytes  = 32                                // nonce and count
	signedBytes = 16 + len(`,"signature":""`) + 128 // count and signature
)

// draftBytes is the space for transactions in a draft.
const draftBytes = 4 << 10

// A templateKind says for which miner a template is made.
type templateKind int

const (
	ownTemplate      templateKind = iota // for the node's own miner
	ownDraft                             // for that miner before its slot, with only the first few transactions
	externalTemplate                     // for a miner outside the node, so the ledger does not remember it
)

// templates is what the ledger remembers from one block template to the next.
type templates struct {
	ledger  *Ledger
	stale   waits.Signal  // when templates are out of date
	zeroFee zeroFeeBudget // zero until the first template; guarded by ledger.mu
	limits  zeroFeeLimits // guarded by ledger.mu
	pace    pace          // under chain.SlotRules
	pairs   *pairs.Policy // under chain.PairRules; guarded by ledger.mu
	empty   bool          // the last template has no transactions; guarded by ledger.mu
	paced   bool          // the last template waits for Config.Pace; guarded by ledger.mu
}

// Template returns a block on the tip for a miner to seal: every field but nonce, hash and
// signature, with transactions from the pool and the present time (protocol §7). Where
// validators take turns, its timestamp is the beginning of the miner's next turn, and the error
// matches chain.ErrPolicy if the miner has none. The channel is closed
// when the template is out of date: the tip has changed, or the template has no transactions
// and the pool has a new one. A later template can also have transactions without a fee for
// which there was no space before. The error matches chain.ErrFuture if the tip is so far
// ahead of this clock that no other node would accept a block on it. Any other error is this
// node's own fault.
func (l *Ledger) Template(miner chain.Address, note string) (*chain.Block, <-chan struct{}, error) {
	return l.TemplateAt(miner, note, l.now())
}

// TemplateAt is Template for a miner that takes now as the present time. now must not be ahead of
// the ledger's clock.
func (l *Ledger) TemplateAt(miner chain.Address, note string, now time.Time) (*chain.Block, <-chan struct{}, error) {
	return l.template(miner, note, now, ownTemplate)
}

// DraftAt is TemplateAt for a miner that asks for a new template when its slot begins, as miner.Signer
// makes it do. Before that slot, the block has only the first few transactions, which costs much less.
func (l *Ledger) DraftAt(miner chain.Address, note string, now time.Time) (*chain.Block, <-chan struct{}, error) {
	if !l.rules.Params.HasSchedule() {
		return l.template(miner, note, now, ownTemplate)
	}
	return l.template(miner, note, now, ownDraft)
}

// ExternalTemplate is Template for a miner outside the node, on a chain with proof of work. It does not
// change when the templates of the node's own miner become stale.
func (l *Ledger) ExternalTemplate(miner chain.Address, note string) (*chain.Block, error) {
	b, _, err := l.template(miner, note, l.now(), externalTemplate)
	return b, err
}

func (l *Ledger) template(miner chain.Address, note string, now time.Time, kind templateKind) (*chain.Block, <-chan struct{}, error) {
	if miner == "" && !l.rules.Params.HasSchedule() {
		return nil, nil, errors.New("the miner of a template is empty: pass the address that gets the reward, such as the node's id")
	}
	if err := l.templates.initZeroFeeBudget(); err != nil {
		return nil, nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.refuseBlocks(); err != nil {
		return nil, nil, err
	}
	tip := l.Tip()
	least := tip.Tip.Timestamp + 1
	if l.rules.Params.HasSchedule() { // The signer waits for its timestamp, whereas an error would pause it for a second.
		least = tip.Tip.Timestamp
	}
	if l.verifier.checkClock(&chain.Header{Timestamp: least}) != nil {
		return nil, nil, fmt.Errorf("%w: the tip, block %d, has the timestamp %s", chain.ErrFuture, tip.Tip.Height, time.UnixMilli(int64(tip.Tip.Timestamp)).UTC().Format(time.RFC3339))
	}
	plan, err := l.templates.planBlock(miner, &tip.Tip, uint64(now.UnixMilli()))
	if err != nil {
		return nil, nil, err
	}
	h := tip.NextHeader(miner, note, plan.Timestamp)
	if plan.Empty {
		return chain.NewBlock(h, nil), l.templates.stale.Next(), nil
	}
	space := int(l.rules.Params.MaxBlockBytes) - len(chain.NewBlock(h, nil).Raw()) - minedBytes
	if l.rules.Params.HasSchedule() {
		space += minedBytes - signedBytes
	}
	var txs []*chain.Transaction
	if kind == ownDraft && plan.Timestamp > uint64(now.UnixMilli()) {
		txs, err = l.templates.choose(&h, min(space, draftBytes))
	}
	if len(txs) == 0 { // an empty draft would make the miner rest, although a larger transaction may wait
		txs, err = l.templates.choose(&h, space)
	}
	if errors.Is(err, chain.ErrInvalidState) && kind != externalTemplate {
		return nil, nil, fmt.Errorf("%w: send coins away from that account, or mine for another one (--miner-address)", err)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("choose transactions: %w", err)
	}
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	if kind != externalTemplate {
		l.templates.empty = len(txs) == 0
	}
	return chain.NewBlock(h, txs), l.templates.stale.Next(), nil
}

// choose returns the transactions for a block with so many bytes of space. With mu held.
func (t *templates) choose(h *chain.Header, space int) ([]*chain.Transaction, error) {
	l := t.ledger
	if isLast, err := l.awaitsLastBlock(); isLast || err != nil {
		return nil, err // A receipt needs a certificate above its block, so the last block has to be empty.
	}
	limits := mempool.TemplateLimits{
		Bytes:          uint64(max(space, 0)),
		ZeroFeeBytes:   t.zeroFee.at(h.Timestamp),
		OnlyOrdersPass: t.limits.limitsRecords(),
		Miner:          h.Miner,
		Reward:         l.rules.Params.RewardAt(h.Height),
	}
	for {
		txs, err := l.txs.pool.Select(l.rules.NewOverlay(l.accounts.get, h.Height), limits)
		if err != nil {
			return nil, err
		}
		hasDropped, err := l.txs.dropRefused(txs, h.Height)
		if !hasDropped || err != nil {
			return txs, err
		}
	}
}

// planBlock plans a miner's next block on the tip. With mu held.
func (t *templates) planBlock(miner chain.Address, tip *chain.Header, now uint64) (pairs.Plan, error) {
	p := &t.ledger.rules.Params
	if !p.HasSchedule() {
		return pairs.Plan{Timestamp: max(now, tip.Timestamp+1)}, nil
	}
	after, err := t.ledger.finality.scheduleAfterLocked(tip.Cursor())
	if err != nil {
		return pairs.Plan{}, err
	}
	var next pairs.Plan
	var ok bool
	if after.version == chain.PairRules {
		next, ok, err = t.planPairBlock(after.validators, miner, tip, now)
	} else {
		next.Timestamp, ok = p.NextSlot(after.validators, miner, t.pace.earliest(p, after.validators, tip, miner, now, t.ledger.now()))
	}
	if err == nil && !ok {
		err = noSlotError{miner}
	}
	return next, err
}

// noSlotError matches chain.ErrPolicy. Users read its text as the reason why a node makes no blocks.
type noSlotError struct{ miner chain.Address }

func (e noSlotError) Error() string {
	return fmt.Sprintf("only validators make blocks on this chain, and %s is not one", e.miner)
}

func (noSlotError) Unwrap() error { return chain.ErrPolicy }
