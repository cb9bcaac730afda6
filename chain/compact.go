package chain

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// ShortID stands for a transaction in a compact block. It depends on the block, so that
// nobody can make two transactions that share one before the block exists.
type ShortID [6]byte

func shortID(block, tx Hash) ShortID {
	var both [2 * sha256.Size]byte
	copy(both[:], block[:])
	copy(both[sha256.Size:], tx[:])
	sum := sha256.Sum256(both[:])
	return ShortID(sum[:])
}

// The field that a compact block has more than its header, and the one after it.
var (
	beforeIDs  = []byte(`,"tx_ids":`)
	beforeRoot = []byte(`,"tx_root":`)
)

// Compact returns the compact form of a block: its header with the short ids of its
// transactions (protocol §8).
func (b *Block) Compact() []byte {
	header := b.Header.Canonical()
	at := bytes.LastIndex(header, beforeRoot)
	raw := make([]byte, 0, len(header)+len(beforeIDs)+len(`""`)+len(b.Transactions)*2*len(ShortID{}))
	raw = append(append(append(raw, header[:at]...), beforeIDs...), '"')
	for _, t := range b.Transactions {
		id := shortID(b.Hash, t.id)
		raw = hex.AppendEncode(raw, id[:])
	}
	return append(append(raw, '"'), header[at:]...)
}

// CompactBlock is a block whose transactions are still to be found. RebuildBlock returns the
// whole block.
type CompactBlock struct {
	Header
	raw     []byte
	txs     []*Transaction  // nil where one is missing
	indexes map[ShortID]int // of txs
}

// DecodeCompactBlock reads a compact block and applies the rules for its header that need no
// state (protocol §4). Its errors match ErrInvalid. It keeps raw.
func (r *Rules) DecodeCompactBlock(raw []byte) (*CompactBlock, error) {
	var c checker
	if !atMost(&c, RuleSize, uint64(len(raw)), r.Params.MaxBlockBytes, "bytes of compact block") {
		return nil, c.err
	}
	from, to := bytes.LastIndex(raw, beforeIDs), bytes.LastIndex(raw, beforeRoot)
	if from < 0 || to < from+len(beforeIDs) {
		return nil, Invalid(RuleForm, "a compact block", `no "tx_ids" before "tx_root"`)
	}
	b := &CompactBlock{raw: raw}
	if !r.decodeHeader(&c, &b.Header, bytes.Join([][]byte{raw[:from], raw[to:]}, nil)) {
		return nil, c.err
	}
	text := raw[from+len(beforeIDs) : to]
	if got := (len(text) - len(`""`)) / (2 * len(ShortID{})); !equal(&c, RuleTxCount, uint64(max(got, 0)), b.TxCount) {
		return nil, c.err
	}
	ids := make([]byte, b.TxCount*uint64(len(ShortID{})))
	s := canonical.NewScanner(text)
	s.Hex(ids)
	s.End()
	if err := s.Err(); err != nil {
		return nil, Invalid(RuleForm, "a canonical compact block", err)
	}
	b.txs, b.indexes = make([]*Transaction, b.TxCount), make(map[ShortID]int, b.TxCount)
	for i := range b.txs {
		b.indexes[ShortID(ids[i*len(ShortID{}):])] = i
	}
	return b, nil
}

// Index returns the position of a transaction in the block by its short id, or -1.
func (b *CompactBlock) Index(tx Hash) int {
	if i, ok := b.indexes[shortID(b.Hash, tx)]; ok {
		return i
	}
	return -1
}

// Set puts a transaction at a position, which is below TxCount.
func (b *CompactBlock) Set(index int, t *Transaction) { b.txs[index] = t }

// Clear removes all transactions.
func (b *CompactBlock) Clear() { clear(b.txs) }

// Missing returns the positions without a transaction, ascending.
func (b *CompactBlock) Missing() []int {
	var missing []int
	for i, t := range b.txs {
		if t == nil {
			missing = append(missing, i)
		}
	}
	return missing
}

// RebuildBlock returns the whole block. No transaction may be missing. The error is about
// RuleTxRoot if one of them does not belong to the block, and about RuleForm if the compact
// block has wrong short ids.
func (r *Rules) RebuildBlock(b *CompactBlock) (*Block, error) {
	_, root := TxSummary(b.txs)
	var c checker
	if !equal(&c, RuleTxRoot, b.TxRoot, root) {
		return nil, c.err
	}
	whole := NewBlock(b.Header, b.txs)
	if !atMost(&c, RuleSize, uint64(len(whole.raw)), r.Params.MaxBlockBytes, "bytes of block") {
		return nil, c.err
	}
	if !bytes.Equal(whole.Compact(), b.raw) {
		return nil, Invalid(RuleForm, "the short ids of the block's transactions", "others")
	}
	return whole, nil
}
