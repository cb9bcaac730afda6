package chain

import (
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

// WriterProof proves that the order which gave a key its organisation comes before the transaction
// of a receipt (protocol §12.12). It leads to Receipt.Header, so it holds whatever the tip is.
type WriterProof struct {
	Header       Header      `json:"header"`
	HistoryProof []Hash      `json:"history_proof"`
	Transaction  Transaction `json:"transaction"`
	TxIndex      uint64      `json:"tx_index"`
	TxProof      []Hash      `json:"tx_proof"`
}

// NewWriterProof returns the proof of the first order of b that names a key, given the inclusion
// proof of b's hash in the history of the receipt's header.
func NewWriterProof(b *Block, key Address, history []merkle.Hash) (*WriterProof, error) {
	index := slices.IndexFunc(b.Transactions, func(t *Transaction) bool {
		q, ok := requestIn(t)
		return ok && q.Key == key
	})
	if index < 0 {
		return nil, fmt.Errorf("block %s has no governance transaction that names %s", b.Hash, key)
	}
	path, err := merkle.EntryProof(rawTransactions(b.Transactions), uint64(index))
	if err != nil {
		return nil, fmt.Errorf("prove transaction %d of block %s: %w", index, b.Hash, err)
	}
	return &WriterProof{b.Header, convert[Hash](history), *b.Transactions[index], uint64(index), convert[Hash](path)}, nil
}

// verify checks the proof against the other parts of its receipt.
func (p *WriterProof) verify(c *checker, r *Receipt) bool {
	order := NewTransaction(p.Transaction)
	q, named := requestIn(order)
	ok := c.holds(RuleProof, r.Transaction.To != SystemAddress, "no writer in the receipt of a governance transaction", r.Transaction.To) &&
		c.holds(RuleProof, named && q.Key == r.Transaction.From, "a governance transaction that names the sender as writer.transaction", order.Data) &&
		c.holds(RuleProof, p.TxIndex < p.Header.TxCount, "writer.tx_index < writer.header.tx_count", p.TxIndex) &&
		proves(c, "a writer.tx_proof that leads to tx_root", order.raw, p.TxIndex, p.Header.TxCount, p.TxProof, p.Header.TxRoot)
	if p.Header.Height == r.Header.Height {
		return ok && c.holds(RuleProof, p.Header == r.Header && p.TxIndex < r.TxIndex && len(p.HistoryProof) == 0, "a governance transaction earlier in the same block", p.TxIndex)
	}
	return ok && c.holds(RuleProof, p.Header.Height < r.Header.Height, "writer.header.height ≤ header.height", p.Header.Height) &&
		proves(c, "a writer.history_proof that leads to history_root", p.Header.Hash[:], p.Header.Height, r.Header.Height, p.HistoryProof, r.Header.HistoryRoot)
}

// Organisation returns the name that a receipt of DecodeReceipt shows for its sender, or "" if it
// shows none. The name is proved if the receipt is, and if its sender has signed for this chain.
// Errors match ErrInvalid.
func (r *Rules) Organisation(receipt *Receipt) (string, error) {
	from := receipt.Transaction.From
	if receipt.Writer == nil {
		for name, administrator := range r.Params.Organisations {
			if administrator == from && receipt.Transaction.To != SystemAddress {
				return name, nil
			}
		}
		return "", nil
	}
	if r.Params.Organisations == nil { // there, anybody can record the text of an order
		return "", Invalid(RuleProof, "a chain with organisations", r.Params.ChainID)
	}
	if r.Params.HasSchedule() != (receipt.Writer.Header.Signature != Signature{}) {
		return "", Invalid(RuleForm, "headers of a chain with consensus "+r.Params.Consensus, receipt.Writer.Header.Signature)
	}
	q, _ := requestIn(&receipt.Writer.Transaction)
	if err := q.Verify(r.genesis.Hash); err != nil {
		return "", Invalid(RuleSignature, "the sender's signature in the governance transaction that admits it", err)
	}
	return q.Organisation, nil
}
