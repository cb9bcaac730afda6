package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/mempool"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// Limits of the bytes that transactions without a fee take in the blocks of this
// node. They are policy: other miners may choose others.
const (
	zeroFeePerSecond = 1600     // the default: 138 MB a day
	maxZeroFeeRate   = 1 << 30  // more than any chain's blocks take
	maxZeroFeeBytes  = 16 << 20 // that can be saved up: about 50,000 small records
	// The budget is first computed from so many blocks, or bytes of blocks: about as
	// many as it takes to save up the most.
	zeroFeeBlocks    = 1000
	zeroFeeReadBytes = 2 * maxZeroFeeBytes
)

// zeroFeeLimits is how fast the budget grows, in bytes per second, and how far.
type zeroFeeLimits struct {
	rate, most uint64
	records    bool // fees count for nothing, so the budget is for all transactions except orders
}

// newZeroFeeLimits lets a rate below the default save up less, but enough for any transaction.
func newZeroFeeLimits(freeRate, recordRate uint64, p *chain.Params) zeroFeeLimits {
	rate, records := cmp.Or(freeRate, zeroFeePerSecond), p.Organisations != nil
	if records {
		rate = cmp.Or(recordRate, maxZeroFeeRate)
	}
	rate = min(rate, maxZeroFeeRate)
	return zeroFeeLimits{rate, min(max(rate*maxZeroFeeBytes/zeroFeePerSecond, p.MaxBlockBytes), maxZeroFeeBytes), records}
}

// limitsRecords reports whether Config.RecordRate is in force.
func (z zeroFeeLimits) limitsRecords() bool { return z.records && z.rate < maxZeroFeeRate }

// usedBy returns the bytes of a block that count against the budget.
func (z zeroFeeLimits) usedBy(b *chain.Block) (sum uint64) {
	for _, t := range b.Transactions {
		if z.records && t.To != chain.SystemAddress || !z.records && t.Fee == 0 {
			sum += uint64(len(t.Raw()))
		}
	}
	return sum
}

// SetRecordRate changes Config.RecordRate. What is saved up stays, as far as the new rate allows.
func (l *Ledger) SetRecordRate(rate uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := &l.templates
	limits := newZeroFeeLimits(0, rate, &l.rules.Params)
	if !limits.records || limits == t.limits {
		return
	}
	t.limits = limits
	if t.zeroFee != (zeroFeeBudget{}) {
		t.zeroFee.zeroFeeLimits, t.zeroFee.bytes = limits, min(t.zeroFee.bytes, limits.most)
	}
	t.stale.Notify()
}

// FreeBudget returns how many bytes of transactions without a fee this node would put into blocks
// now, and by how many that grows each second. On a chain with organisations, it is the budget of
// Config.RecordRate. The first call may read blocks for some seconds.
func (l *Ledger) FreeBudget() (bytes, rate uint64, err error) {
	if err := l.templates.initZeroFeeBudget(); err != nil {
		return 0, 0, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.templates.zeroFee.at(uint64(l.now().UnixMilli())), l.templates.limits.rate, nil
}

// zeroFeeBudget is how many bytes of transactions without a fee may follow the tip.
// It grows with the chain's time, and shrinks by what any miner includes. Its zero
// value means that it is not computed yet.
type zeroFeeBudget struct {
	zeroFeeLimits
	bytes     uint64
	fraction  uint64 // thousandths of a byte, beyond bytes
	timestamp uint64 // of the tip
}

// at returns the budget of a block with a later timestamp.
func (z zeroFeeBudget) at(timestamp uint64) uint64 { return z.thousandthsAt(timestamp) / 1000 }

func (z zeroFeeBudget) thousandthsAt(timestamp uint64) uint64 {
	passed := min(max(timestamp, z.timestamp)-z.timestamp, z.most*1000/z.rate+1) // more would overflow
	return min(z.bytes*1000+z.fraction+passed*z.rate, z.most*1000)
}

// apply returns the budget after a block with so many bytes of transactions without
// a fee.
func (z zeroFeeBudget) apply(timestamp, bytes uint64) zeroFeeBudget {
	left := z.thousandthsAt(timestamp)
	left -= min(left, bytes*1000)
	return zeroFeeBudget{z.zeroFeeLimits, left / 1000, left % 1000, timestamp}
}

// update returns the budget after a change of the best chain. A reverted block does not take
// back the growth since the block before it.
func (z zeroFeeBudget) update(steps []mempool.Step) zeroFeeBudget {
	for _, step := range steps {
		if bytes := z.usedBy(step.Block); step.Revert {
			z.bytes = min(z.bytes+bytes, z.most)
		} else {
			z = z.apply(step.Block.Timestamp, bytes)
		}
	}
	return z
}

// initZeroFeeBudget computes the budget if it is not known yet. Reading the blocks can
// take seconds, so it does not hold mu meanwhile. If the tip has changed, it reads only the
// new blocks.
func (t *templates) initZeroFeeBudget() error {
	read := map[chain.Hash]blockUsage{}
	for {
		t.ledger.mu.Lock()
		tip, limits, known := t.ledger.Tip().Tip.Hash, t.limits, t.zeroFee != (zeroFeeBudget{})
		t.ledger.mu.Unlock()
		if known {
			return nil
		}
		z, err := readZeroFeeBudget(t.ledger.store, limits, tip, read)
		if err != nil {
			return err
		}
		t.ledger.mu.Lock()
		if t.ledger.Tip().Tip.Hash == tip && t.limits == limits {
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
	zeroFee           uint64 // bytes that count against the budget
}

// readZeroFeeBudget computes the budget after a block from it and those before it. It
// adds the blocks that it reads to read, and does not read those again.
func readZeroFeeBudget(st *store.Store, limits zeroFeeLimits, hash chain.Hash, read map[chain.Hash]blockUsage) (zeroFeeBudget, error) {
	if limits.records && !limits.limitsRecords() { // it is always full
		info, err := st.BlockInfo(hash)
		return zeroFeeBudget{zeroFeeLimits: limits, bytes: limits.most, timestamp: info.Header.Timestamp}, err
	}
	var blocks []blockUsage // the last first
	for size := 0; len(blocks) < zeroFeeBlocks && size < zeroFeeReadBytes; {
		b, ok := read[hash]
		if !ok {
			var err error
			if b, err = readUsage(st, limits, hash); errors.Is(err, store.ErrDamaged) && len(blocks) > 0 {
				break // the newer blocks have to do
			} else if err != nil {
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
	z := zeroFeeBudget{zeroFeeLimits: limits, bytes: limits.most}
	for _, b := range slices.Backward(blocks) {
		z = z.apply(b.timestamp, b.zeroFee)
	}
	return z, nil
}

func readUsage(st *store.Store, limits zeroFeeLimits, hash chain.Hash) (blockUsage, error) {
	info, err := st.BlockInfo(hash)
	if err != nil {
		return blockUsage{}, fmt.Errorf("read header of %s: %w", hash, err)
	}
	h := info.Header
	u := blockUsage{height: h.Height, timestamp: h.Timestamp, parent: h.PrevHash}
	if h.TxCount > 0 {
		b, err := st.Block(hash)
		if errors.Is(err, store.ErrDamaged) {
			return u, nil // the budget is only policy
		}
		if err != nil {
			return blockUsage{}, fmt.Errorf("read block %s: %w", hash, err)
		}
		u.size, u.zeroFee = len(b.Raw()), limits.usedBy(b)
	}
	return u, nil
}
