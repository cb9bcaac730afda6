package ledger

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// How much longer a block becomes when its transactions are counted and it is sealed.
const (
	minedBytes  = 32                                // nonce and count
	signedBytes = 16 + len(`,"signature":""`) + 128 // count and signature
)

// templates is what the ledger remembers from one block template to the next.
type templates struct {
	ledger  *Ledger
	stale   signal        // when templates are out of date
	zeroFee zeroFeeBudget // zero until the first template; guarded by ledger.mu
	empty   bool          // the last template has no transactions; guarded by ledger.mu
}

// Template returns a block on the tip for a miner to seal: every field but nonce, hash and
// signature, with transactions from the pool and the present time (protocol §7). Where
// validators take turns, its timestamp is the beginning of the miner's next slot, and the error
// matches chain.ErrPolicy if the miner has none. The channel is closed
// when the template is out of date: the tip has changed, or the template has no transactions
// and the pool has a new one. A later template can also have transactions without a fee for
// which there was no space before. The error matches chain.ErrFuture if the tip is so far
// ahead of this clock that no other node would accept a block on it. Any other error is this
// node's own fault.
func (l *Ledger) Template(miner chain.Address, note string) (*chain.Block, <-chan struct{}, error) {
	if err := l.templates.initZeroFeeBudget(); err != nil {
		return nil, nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	tip := l.Tip()
	if l.verifier.checkClock(&chain.Header{Timestamp: tip.Tip.Timestamp + 1}) != nil {
		return nil, nil, fmt.Errorf("%w: the tip, block %d, has the timestamp %s", chain.ErrFuture, tip.Tip.Height, time.UnixMilli(int64(tip.Tip.Timestamp)).UTC().Format(time.RFC3339))
	}
	timestamp, err := l.templates.nextTimestamp(miner, &tip.Tip)
	if err != nil {
		return nil, nil, err
	}
	h := tip.NextHeader(miner, note, timestamp)
	space := int(l.rules.Params.MaxBlockBytes) - len(chain.NewBlock(h, nil).Raw()) - minedBytes
	if l.rules.Params.ByTurns() {
		space += minedBytes - signedBytes
	}
	txs, err := l.txs.pool.Select(l.rules.NewOverlay(l.accounts.get, h.Height), mempool.TemplateLimits{
		Bytes:        uint64(max(space, 0)),
		ZeroFeeBytes: l.templates.zeroFee.at(h.Timestamp),
		Miner:        miner,
		Reward:       l.rules.Params.RewardAt(h.Height),
	})
	if errors.Is(err, chain.ErrInvalidState) {
		return nil, nil, fmt.Errorf("%w: send units away from that account, or mine for another one (--miner-address)", err)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("choose transactions: %w", err)
	}
	h.TxCount, h.TxRoot = chain.TxSummary(txs)
	l.templates.empty = len(txs) == 0
	return chain.NewBlock(h, txs), l.templates.stale.wait(), nil
}

// nextTimestamp returns the timestamp of a miner's next block on the tip. With mu held.
func (t *templates) nextTimestamp(miner chain.Address, tip *chain.Header) (uint64, error) {
	now, p := uint64(t.ledger.now().UnixMilli()), &t.ledger.rules.Params
	if !p.ByTurns() {
		return max(now, tip.Timestamp+1), nil
	}
	validators, err := t.ledger.finality.validatorsAfterLocked(tip.Cursor())
	if err != nil {
		return 0, err
	}
	// A slot can still be used until half of it is over.
	next, ok := p.NextTurn(validators, miner, max(now-min(now, p.MaxAheadMS()), tip.Timestamp))
	if !ok {
		return 0, fmt.Errorf("%w: only validators make blocks on this chain, and %s is not one", chain.ErrPolicy, miner)
	}
	return next, nil
}

// Limits of the bytes that transactions without a fee take in the blocks of this
// node. They are policy: other miners may choose others.
const (
	zeroFeePerSecond = 1600     // 138 MB a day
	maxZeroFeeBytes  = 16 << 20 // that can be saved up: about 50,000 small records
	// The budget is first computed from so many blocks, or bytes of blocks: about as
	// many as it takes to save up the most.
	zeroFeeBlocks    = 1000
	zeroFeeReadBytes = 2 * maxZeroFeeBytes
)

// zeroFeeBudget is how many bytes of transactions without a fee may follow the tip.
// It grows with the chain's time, and shrinks by what any miner includes. Its zero
// value means that it is not computed yet.
type zeroFeeBudget struct {
	bytes     uint64
	timestamp uint64 // of the tip
}

// at returns the budget of a block with a later timestamp.
func (z zeroFeeBudget) at(timestamp uint64) uint64 {
	passed := max(timestamp, z.timestamp) - z.timestamp
	return min(z.bytes+passed*zeroFeePerSecond/1000, maxZeroFeeBytes)
}

// apply returns the budget after a block with so many bytes of transactions without
// a fee.
func (z zeroFeeBudget) apply(timestamp, bytes uint64) zeroFeeBudget {
	left := z.at(timestamp)
	return zeroFeeBudget{left - min(left, bytes), timestamp}
}

// update returns the budget after a change of the best chain. A reverted block does not take
// back the growth since the block before it.
func (z zeroFeeBudget) update(steps []mempool.Step) zeroFeeBudget {
	for _, step := range steps {
		if bytes := zeroFeeBytes(step.Block); step.Revert {
			z.bytes = min(z.bytes+bytes, maxZeroFeeBytes)
		} else {
			z = z.apply(step.Block.Timestamp, bytes)
		}
	}
	return z
}

func zeroFeeBytes(b *chain.Block) (sum uint64) {
	for _, t := range b.Transactions {
		if t.Fee == 0 {
			sum += uint64(len(t.Raw()))
		}
	}
	return sum
}

// initZeroFeeBudget computes the budget if it is not known yet. Reading the blocks can
// take seconds, so it does not hold mu meanwhile. If the tip has changed, it reads only the
// new blocks.
func (t *templates) initZeroFeeBudget() error {
	read := map[chain.Hash]blockUsage{}
	for {
		t.ledger.mu.Lock()
		tip, known := t.ledger.Tip().Tip.Hash, t.zeroFee != (zeroFeeBudget{})
		t.ledger.mu.Unlock()
		if known {
			return nil
		}
		z, err := readZeroFeeBudget(t.ledger.store, tip, read)
		if err != nil {
			return err
		}
		t.ledger.mu.Lock()
		if t.ledger.Tip().Tip.Hash == tip {
			t.zeroFee = z
		}
		t.ledger.mu.Unlock()
	}
}

// blockUsage is what the budget needs to know of a block.
type blockUsage struct {
	height, timestamp uint64
	parent            chain.Hash
	size              int    // of the block, or 0 if it has no transactions
	zeroFee           uint64 // bytes of transactions without a fee
}

// readZeroFeeBudget computes the budget after a block from it and those before it. It
// adds the blocks that it reads to read, and does not read those again.
func readZeroFeeBudget(st *store.Store, hash chain.Hash, read map[chain.Hash]blockUsage) (zeroFeeBudget, error) {
	var blocks []blockUsage // the last first
	for size := 0; len(blocks) < zeroFeeBlocks && size < zeroFeeReadBytes; {
		b, ok := read[hash]
		if !ok {
			var err error
			if b, err = readUsage(st, hash); err != nil {
				return zeroFeeBudget{}, err
			}
			read[hash] = b
		}
		size += b.size
		if blocks = append(blocks, b); b.height == 0 {
			break
		}
		hash = b.parent
	}
	z := zeroFeeBudget{bytes: maxZeroFeeBytes}
	for _, b := range slices.Backward(blocks) {
		z = z.apply(b.timestamp, b.zeroFee)
	}
	return z, nil
}

func readUsage(st *store.Store, hash chain.Hash) (blockUsage, error) {
	info, err := st.BlockInfo(hash)
	if err != nil {
		return blockUsage{}, fmt.Errorf("read header of %s: %w", hash, err)
	}
	h := info.Header
	u := blockUsage{height: h.Height, timestamp: h.Timestamp, parent: h.PrevHash}
	if h.TxCount > 0 {
		b, err := st.Block(hash)
		if err != nil {
			return blockUsage{}, fmt.Errorf("read block %s: %w", hash, err)
		}
		u.size, u.zeroFee = len(b.Raw()), zeroFeeBytes(b)
	}
	return u, nil
}
