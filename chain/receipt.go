package chain

import (
	"fmt"
	"math"

	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

// MaxReceiptBytes limits a receipt: the largest transaction of any chain, with
// space for headers and proofs.
const MaxReceiptBytes = 8_388_608 + 65_536

// Receipt proves to a third party that a transaction is in the chain (protocol §9). The third
// party trusts one block hash, Tip's. With Finality, it needs only the genesis file (§12.8).
type Receipt struct {
	Finality     *Proof      `json:"finality,omitzero"` // that Tip is final
	Header       Header      `json:"header"`
	HistoryProof []Hash      `json:"history_proof"`
	HistorySize  uint64      `json:"history_size"`
	Tip          Header      `json:"tip"`
	Transaction  Transaction `json:"transaction"`
	TxCount      uint64      `json:"tx_count"`
	TxIndex      uint64      `json:"tx_index"`
	TxProof      []Hash      `json:"tx_proof"`

	Writer *WriterProof `json:"writer,omitzero"` // of the sender's organisation; see Rules.Organisation
}

// NewReceipt returns the receipt of transaction index of block b against tip,
// given the inclusion proof of b's hash in tip's history.
func NewReceipt(b *Block, index uint64, tip Header, history []merkle.Hash) (*Receipt, error) {
	return NewBlockProver(b).Receipt(index, tip, history)
}

// BlockProver makes the receipts of one block, whose transactions it hashes only once. It is safe for concurrent use.
type BlockProver struct {
	block *Block
	tree  merkle.Tree
}

// NewBlockProver returns the prover of a block, and keeps the block.
func NewBlockProver(b *Block) *BlockProver {
	leaves := make([]merkle.Hash, len(b.Transactions))
	for i, raw := range rawTransactions(b.Transactions) {
		leaves[i] = merkle.LeafHash(raw)
	}
	return &BlockProver{b, merkle.NewTree(leaves)}
}

// Block returns the prover's block.
func (p *BlockProver) Block() *Block { return p.block }

// Receipt is NewReceipt for the prover's block.
func (p *BlockProver) Receipt(index uint64, tip Header, history []merkle.Hash) (*Receipt, error) {
	b := p.block
	if index >= uint64(len(b.Transactions)) {
		return nil, fmt.Errorf("receipt of transaction %d of block %s: it has only %d", index, b.Hash, len(b.Transactions))
	}
	return &Receipt{
		Header:       b.Header,
		HistoryProof: convert[Hash](history),
		HistorySize:  tip.Height,
		Tip:          tip,
		Transaction:  *b.Transactions[index],
		TxCount:      b.TxCount,
		TxIndex:      index,
		TxProof:      convert[Hash](p.tree.AppendProof(nil, index)),
	}, nil
}

// convert changes the type of hashes.
func convert[To, From ~[32]byte](hashes []From) []To {
	converted := make([]To, len(hashes))
	for i, h := range hashes {
		converted[i] = To(h)
	}
	return converted
}

// Canonical returns the receipt's canonical JSON.
func (r *Receipt) Canonical() []byte { return mustMarshal(r) }

// DecodeReceipt reads a canonical receipt and checks its proofs and the seals of
// its headers. Errors match ErrInvalid. The caller must compare Tip.Hash with a
// hash that it trusts, or call Rules.VerifyFinality.
func DecodeReceipt(raw []byte) (*Receipt, error) { return decodeReceipt(raw, Version) }

// DecodeReceiptOfAnyVersion is DecodeReceipt, but also accepts headers of later versions, whose hashes and seals
// work in the same way (protocol §10). If Receipt.Version is above Version, this program cannot say what the
// receipt proves.
func DecodeReceiptOfAnyVersion(raw []byte) (*Receipt, error) {
	return decodeReceipt(raw, math.MaxUint64)
}

// Version returns the highest version among the receipt's headers.
func (r *Receipt) Version() (version uint64) {
	for _, h := range r.headers() {
		version = max(version, h.Version)
	}
	return version
}

func (r *Receipt) headers() []*Header {
	if r.Writer == nil {
		return []*Header{&r.Header, &r.Tip}
	}
	return []*Header{&r.Header, &r.Tip, &r.Writer.Header}
}

func decodeReceipt(raw []byte, maxVersion uint64) (*Receipt, error) {
	if len(raw) > MaxReceiptBytes {
		return nil, Invalid(RuleSize, fmt.Sprintf("a receipt of at most %d bytes", MaxReceiptBytes), len(raw))
	}
	r := &Receipt{}
	if err := canonical.Unmarshal(raw, r); err != nil {
		return nil, Invalid(RuleForm, "a canonical receipt", err)
	}
	var c checker
	for _, h := range r.headers() {
		consensus := "pow" // a receipt does not name it, and "stake" has the seal of "authority"
		if h.Signature != (Signature{}) {
			consensus = "authority"
		}
		engine, _ := NewEngine(Params{Consensus: consensus})
		nearest := min(max(h.Version, Version), maxVersion)
		if !c.equal(RuleVersion, h.Version, nearest) || !h.verifyContent(&c, h.Seal()) || !verifySeal(&c, engine, h) {
			return nil, fmt.Errorf("header of height %d: %w", h.Height, c.err)
		}
	}
	r.verifyProofs(&c)
	return r, c.err
}

// VerifyFinality checks that validators of this chain made the tip of a receipt final, which
// DecodeReceipt has accepted. The receipt then proves its transaction without another trusted
// hash. Only recoveries whose hashes are trusted count (protocol §12.8). Errors match ErrInvalid.
func (r *Rules) VerifyFinality(receipt *Receipt, trusted ...Hash) error {
	if receipt.Finality == nil {
		return Invalid(RuleProof, "a receipt with the field finality", "none")
	}
	if r.Params.Validators == nil {
		return Invalid(RuleProof, "a chain with validators", r.Params.ChainID)
	}
	for _, h := range []*Header{&receipt.Header, &receipt.Tip} {
		if r.Params.HasSchedule() != (h.Signature != Signature{}) {
			return Invalid(RuleForm, "headers of a chain with consensus "+r.Params.Consensus, h.Signature)
		}
	}
	_, err := receipt.Finality.Verify(r.genesis.Hash, ProofStart{Validators: r.Params.Validators}, trusted...)
	return err
}

func (r *Receipt) verifyProofs(c *checker) bool {
	tx := NewTransaction(r.Transaction)
	return c.holds(RuleProof, r.HistorySize == r.Tip.Height, "history_size = tip.height", r.HistorySize) &&
		c.holds(RuleProof, r.Tip.Height > r.Header.Height, "tip.height > header.height", r.Tip.Height) &&
		c.holds(RuleProof, r.TxCount == r.Header.TxCount, "tx_count = header.tx_count", r.TxCount) &&
		c.holds(RuleProof, r.TxIndex < r.TxCount, "tx_index < tx_count", r.TxIndex) &&
		(r.Finality == nil || c.equal(RuleProof, r.Finality.Block(), r.Tip.Cursor())) &&
		proves(c, "a tx_proof that leads to tx_root", tx.raw, r.TxIndex, r.TxCount, r.TxProof, r.Header.TxRoot) &&
		proves(c, "a history_proof that leads to history_root", r.Header.Hash[:], r.Header.Height, r.HistorySize, r.HistoryProof, r.Tip.HistoryRoot) &&
		(r.Writer == nil || r.Writer.verify(c, r))
}

// proves is the rule that entry is at index in a tree of size entries.
func proves(c *checker, want string, entry []byte, index, size uint64, path []Hash, root Hash) bool {
	err := merkle.Verify(entry, index, size, convert[merkle.Hash](path), root)
	return c.holds(RuleProof, err == nil, want, err)
}
