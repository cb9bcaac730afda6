package chain

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/internal/decoded"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

// Hash is a SHA-256 hash, in text 64 lowercase hex digits (protocol §1).
type Hash [32]byte

// ParseHash reads 64 lowercase hex digits.
func ParseHash(s string) (Hash, error) {
	var h Hash
	err := h.UnmarshalText([]byte(s))
	return h, err
}

func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// Compare orders hashes as big-endian numbers. It returns −1, 0 or 1.
func (h Hash) Compare(o Hash) int { return bytes.Compare(h[:], o[:]) }

// Short returns the first twelve digits, for logs.
func (h Hash) Short() string { return hex.EncodeToString(h[:6]) }

// MarshalText implements encoding.TextMarshaler.
func (h Hash) MarshalText() ([]byte, error) { return []byte(h.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (h *Hash) UnmarshalText(text []byte) error { return readHex(h[:], text) }

func readHex(to, text []byte) error {
	if len(text) != 2*len(to) {
		return fmt.Errorf("want %d hex digits, got %d", 2*len(to), len(text))
	}
	if bytes.ContainsAny(text, "ABCDEF") {
		return fmt.Errorf("want lowercase hex, got %q", text)
	}
	_, err := hex.Decode(to, text)
	return err
}

// Block is a header and its transactions in order of execution (protocol §4).
// It does not change after NewBlock or a decoder returned it, except that
// VerifyTransactions marks its signatures.
type Block struct {
	Header
	Transactions []*Transaction

	raw []byte

	decodedMark `json:"-"`
}

// NewBlock returns a block with its canonical bytes. It does not change h:
// TxCount and TxRoot come from TxSummary.
func NewBlock(h Header, txs []*Transaction) *Block {
	empty := JoinBlock(h.Canonical(), []byte("[]"))
	end, size := bytes.LastIndex(empty, afterList)-len("]"), len(empty)
	for _, t := range txs {
		size += len(t.raw) + len(",")
	}
	raw := append(make([]byte, 0, size), empty[:end]...)
	for i, t := range txs {
		if i > 0 {
			raw = append(raw, ',')
		}
		raw = append(raw, t.raw...)
	}
	return &Block{Header: h, Transactions: txs, raw: append(raw, empty[end:]...), decodedMark: decoded.None()}
}

// Origin is how a block or transaction reached this node.
type Origin string

// The origins.
const (
	FromGossip Origin = "gossip"
	FromSync   Origin = "sync"
	FromMiner  Origin = "miner"
	FromAPI    Origin = "api"
	FromImport Origin = "import"
	// FromFinality is the origin of a change to the chain of a final block.
	FromFinality Origin = "finality"
)

// Source is where a block or transaction first came from.
type Source struct {
	Origin Origin `json:"origin"`
	Peer   string `json:"peer,omitzero"` // peer id; "" is this node
}

// Raw returns the canonical JSON; the caller must not change it.
func (b *Block) Raw() []byte { return b.raw }

// TxSummary returns the tx_count and tx_root of a list of transactions.
func TxSummary(txs []*Transaction) (uint64, Hash) {
	return uint64(len(txs)), merkle.Root(rawTransactions(txs))
}

func rawTransactions(txs []*Transaction) [][]byte {
	entries := make([][]byte, len(txs))
	for i, t := range txs {
		entries[i] = t.raw
	}
	return entries
}

// A canonical block is its canonical header with one more field. These marks
// cannot occur inside a string, because a quote there is escaped.
var (
	beforeList = []byte(`,"transactions":`)
	afterList  = []byte(`,"tx_count":`)
	betweenTxs = []byte(`},{"amount":`)
)

// SplitBlock returns the bytes of a canonical block's header and those of its
// array of transactions, which may share memory with raw. For other bytes, the
// parts are not canonical either.
func SplitBlock(raw []byte) (header, txs []byte, err error) {
	from := bytes.Index(raw, beforeList)
	to := bytes.LastIndex(raw, afterList)
	if from < 0 || to < from+len(beforeList) {
		return nil, nil, errors.New(`no "transactions" before "tx_count"`)
	}
	header = make([]byte, 0, from+len(raw)-to)
	header = append(append(header, raw[:from]...), raw[to:]...)
	return header, raw[from+len(beforeList) : to], nil
}

// JoinBlock is the inverse of SplitBlock for canonical bytes.
func JoinBlock(header, txs []byte) []byte {
	at := bytes.LastIndex(header, afterList)
	raw := make([]byte, 0, len(header)+len(beforeList)+len(txs))
	raw = append(append(raw, header[:at]...), beforeList...)
	return append(append(raw, txs...), header[at:]...)
}

// RawTransactions iterates over the bytes of each transaction of a canonical array, which
// SplitBlock returns.
func RawTransactions(txs []byte) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		if len(txs) <= len("[]") {
			return
		}
		rest := txs[1 : len(txs)-1]
		for i := uint64(0); ; i++ {
			end := bytes.Index(rest, betweenTxs)
			if end < 0 {
				yield(i, rest)
				return
			}
			if !yield(i, rest[:end+1]) {
				return
			}
			rest = rest[end+len("},"):]
		}
	}
}

// DecodeBlock reads one canonical block and applies the rules that need neither
// state nor signatures, cheapest first (protocol §4). Its errors match
// ErrInvalid. It keeps raw. Check the header on its parent next, then call
// VerifyTransactions (protocol §8).
func (r *Rules) DecodeBlock(raw []byte) (*Block, error) {
	return r.DecodeBlockWithCache(raw, noCache)
}

func noCache(Hash) *Transaction { return nil }

// DecodeBlockWithCache is DecodeBlock for a caller that has many of the block's
// transactions already. cached returns the one with an id, which
// DecodeTransaction has accepted, or nil.
func (r *Rules) DecodeBlockWithCache(raw []byte, cached func(id Hash) *Transaction) (*Block, error) {
	var c checker
	b, _ := r.decodeBlock(&c, raw, cached)
	if c.err != nil {
		return nil, c.err
	}
	b.decodedMark = r.mark()
	return b, nil
}

// decodeBlock returns nil if not even the header can be read. complete reports
// whether the transactions could be read too.
func (r *Rules) decodeBlock(c *checker, raw []byte, cached func(Hash) *Transaction) (b *Block, complete bool) {
	if !c.atMost(RuleSize, uint64(len(raw)), r.Params.MaxBlockBytes, "bytes of block") {
		return nil, false
	}
	header, txs, err := SplitBlock(raw)
	if err != nil {
		c.fail(malformed(raw, "a canonical block", err))
		return nil, false
	}
	b = &Block{raw: raw}
	if !r.decodeHeader(c, &b.Header, header) {
		return nil, false
	}
	if b.Transactions, err = r.decodeList(txs, b.TxCount, cached); err != nil {
		c.fail(err)
		return b, false
	}
	return b, c.equal(RuleTxCount, uint64(len(b.Transactions)), b.TxCount) &&
		c.equal(RuleTxRoot, b.TxRoot, merkle.Root(rawTransactions(b.Transactions)))
}

// decodeList reads a canonical array of at most count transactions. It stops at
// the first bad element, so that junk costs nothing (protocol §1).
func (r *Rules) decodeList(raw []byte, count uint64, cached func(Hash) *Transaction) ([]*Transaction, error) {
	s := canonical.NewScanner(raw)
	s.Literal("[")
	var txs []*Transaction
	for s.Err() == nil && !s.Try("]") {
		if len(txs) > 0 {
			s.Literal(",")
		}
		t, err := r.decodeNext(s, raw, cached)
		if err != nil {
			return nil, fmt.Errorf("transaction %d: %w", len(txs), err)
		}
		if uint64(len(txs)) >= count {
			return nil, Invalid(RuleTxCount, count, "more")
		}
		txs = append(txs, t)
	}
	s.End()
	if err := s.Err(); err != nil {
		return nil, malformed(raw, "an array of transactions", err)
	}
	return txs, nil
}

// decodeNext reads the next transaction of an array: from the cache if it has
// the id, otherwise field by field.
func (r *Rules) decodeNext(s *canonical.Scanner, raw []byte, cached func(Hash) *Transaction) (*Transaction, error) {
	rest := raw[s.Offset():]
	size := bytes.Index(rest, betweenTxs) + 1
	if size == 0 {
		size = max(len(rest)-1, 0) // everything before the end of the array
	}
	id := Hash(sha256.Sum256(rest[:size]))
	if t := cached(id); t != nil && s.Err() == nil {
		s.Skip(size)
		return t, nil
	}
	t := &Transaction{}
	t.scan(s)
	if err := s.Err(); err != nil {
		return nil, malformed(raw, "a canonical transaction", err)
	}
	t.raw = rest[:s.Offset()-(len(raw)-len(rest))]
	if t.id = id; len(t.raw) != size {
		t.id = sha256.Sum256(t.raw)
	}
	var c checker
	if r.verifySize(&c, t.raw) && r.verifyFields(&c, t) {
		t.decodedMark = r.mark()
	}
	return t, c.err
}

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

	decodedMark `json:"-"`
}

// DecodeCompactBlock reads a compact block and applies the rules for its header that need no
// state (protocol §4). Its errors match ErrInvalid. It keeps raw.
func (r *Rules) DecodeCompactBlock(raw []byte) (*CompactBlock, error) {
	var c checker
	if !c.atMost(RuleSize, uint64(len(raw)), r.Params.MaxBlockBytes, "bytes of compact block") {
		return nil, c.err
	}
	from, to := bytes.LastIndex(raw, beforeIDs), bytes.LastIndex(raw, beforeRoot)
	if from < 0 || to < from+len(beforeIDs) {
		return nil, malformed(raw, "a compact block", `no "tx_ids" before "tx_root"`)
	}
	b := &CompactBlock{raw: raw, decodedMark: r.mark()}
	if !r.decodeHeader(&c, &b.Header, bytes.Join([][]byte{raw[:from], raw[to:]}, nil)) {
		return nil, c.err
	}
	text := raw[from+len(beforeIDs) : to]
	if got := (len(text) - len(`""`)) / (2 * len(ShortID{})); !c.equal(RuleTxCount, uint64(max(got, 0)), b.TxCount) {
		return nil, c.err
	}
	ids := make([]byte, b.TxCount*uint64(len(ShortID{})))
	s := canonical.NewScanner(text)
	s.Hex(ids)
	s.End()
	if err := s.Err(); err != nil {
		return nil, malformed(raw, "a canonical compact block", err)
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
	if !c.equal(RuleTxRoot, b.TxRoot, root) {
		return nil, c.err
	}
	whole := NewBlock(b.Header, b.txs)
	if !c.atMost(RuleSize, uint64(len(whole.raw)), r.Params.MaxBlockBytes, "bytes of block") {
		return nil, c.err
	}
	if !bytes.Equal(whole.Compact(), b.raw) {
		return nil, Invalid(RuleForm, "the short ids of the block's transactions", "others")
	}
	if decoded.IsFor(b, r.genesis.Hash) {
		whole.decodedMark = r.mark()
	}
	return whole, nil
}
