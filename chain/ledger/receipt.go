package ledger

import (
	"errors"
	"fmt"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// The errors of Receipt and ReceiptAt.
var (
	// ErrNotIncluded means that no block of the best chain holds the transaction.
	ErrNotIncluded = errors.New("not in the chain")
	// ErrNoHistory means that the transaction is in the tip block. The next block completes
	// the receipt (protocol §9).
	ErrNoHistory = errors.New("in the newest block, the receipt is complete with the next one")
	// ErrReceiptHeight means that the chosen block is above the tip, or not after the transaction's.
	ErrReceiptHeight = errors.New("no receipt leads to that block")
	// ErrReceiptTooLarge means that the proof of finality would make the receipt larger than
	// chain.MaxReceiptBytes, because the validators have changed hundreds of times.
	ErrReceiptTooLarge = errors.New("the receipt is too large with its proof of finality")
)

// receiptDepth is how many blocks follow the tip of a receipt, if the chain has them. A short
// reorg removes the newest blocks, and with them the receipts that lead to one of them.
const receiptDepth = 5

// Receipt returns the receipt of a transaction against the first later block whose certificate
// this node has, with the proof that it is final (protocol §12.8). While there is none, the receipt
// leads to a recent block (protocol §9). Errors match ErrNotIncluded, ErrNoHistory or
// ErrReceiptTooLarge, or are this node's own fault. It delays no block.
func (r *Reader) Receipt(id chain.Hash) (*chain.Receipt, error) { return r.receipt(id, nil) }

// ReceiptAt is like Receipt, but the receipt leads to the best chain's block at a height. It has a
// proof of finality only if this node has the certificate of that block, and it fits. Errors match
// ErrNotIncluded or ErrReceiptHeight, or are this node's own fault.
func (r *Reader) ReceiptAt(id chain.Hash, height uint64) (*chain.Receipt, error) {
	return r.receipt(id, &height)
}

func (r *Reader) receipt(id chain.Hash, chosen *uint64) (receipt *chain.Receipt, err error) {
	err = r.store.WithSnapshot(func(s store.Snapshot) error {
		at, err := s.Transaction(id)
		if errors.Is(err, store.ErrNotFound) {
			return fmt.Errorf("transaction %s: %w", id, ErrNotIncluded)
		}
		if err != nil {
			return fmt.Errorf("look for transaction %s: %w", id, err)
		}
		prover, err := r.receipts.prover(s, at)
		if err != nil {
			return err
		}
		height, finality, err := receiptTip(s, at.Height, chosen)
		if err != nil {
			return fmt.Errorf("transaction %s: %w", id, err)
		}
		if receipt, err = proveInclusion(s, prover, at.Index, height); err != nil {
			return err
		}
		if receipt.Writer, err = r.proveWriter(s, prover.Block(), &receipt.Transaction); err != nil || finality == nil {
			return err
		}
		receipt.Finality = finality
		size := len(receipt.Canonical())
		switch {
		case size <= chain.MaxReceiptBytes:
		case chosen != nil: // its reader trusts the chosen block, and needs no proof
			receipt.Finality = nil
		default:
			return fmt.Errorf("transaction %s: %w: %d changes of the validators make it %d bytes, and the limit is %d "+
				"(get a receipt that leads to a chosen final block, and let its readers trust that block's hash)",
				id, ErrReceiptTooLarge, len(finality.Handovers), size, chain.MaxReceiptBytes)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return receipt, nil
}

// receiptTip returns the height that the receipts of a block lead to, and its proof of finality or nil.
func receiptTip(s store.Snapshot, block uint64, chosen *uint64) (uint64, *chain.Proof, error) {
	newest, err := s.Height()
	switch {
	case err != nil:
		return 0, nil, err
	case chosen == nil && block >= newest:
		return 0, nil, ErrNoHistory
	case chosen == nil:
		proof, err := s.ProofFrom(block + 1)
		if proof == nil {
			return max(block+1, newest-min(newest, receiptDepth)), nil, err
		}
		return proof.Certificate.Height, proof, nil
	case *chosen <= block:
		return 0, nil, fmt.Errorf("%w: block %d is not after block %d, which has the transaction (choose a later one)", ErrReceiptHeight, *chosen, block)
	case *chosen > newest:
		return 0, nil, fmt.Errorf("%w: block %d is above the tip, block %d (wait, or choose an earlier one)", ErrReceiptHeight, *chosen, newest)
	}
	proof, err := s.ProofFrom(*chosen)
	if proof != nil && proof.Certificate.Height != *chosen {
		proof = nil
	}
	return *chosen, proof, err
}

// proveInclusion returns the receipt of a transaction against the block at a height.
func proveInclusion(s store.Snapshot, prover *chain.BlockProver, index, height uint64) (*chain.Receipt, error) {
	tip, err := s.HeaderAt(height)
	if err != nil {
		return nil, err
	}
	history, err := proveBlock(s, prover.Block().Height, tip.Height)
	if err != nil {
		return nil, err
	}
	return prover.Receipt(index, tip, history)
}

// proveBlock returns the proof of a block in the history of a later one.
func proveBlock(s store.Snapshot, height, later uint64) ([]merkle.Hash, error) {
	history, err := merkle.Proof(height, later, func(level uint, index uint64) (merkle.Hash, error) {
		hash, err := s.HistoryNode(level, index)
		return hash, err
	})
	if err != nil {
		return nil, fmt.Errorf("prove block %d: %w", height, err)
	}
	return history, nil
}

// proveWriter returns the proof of the sender's organisation for a transaction of b, or nil if its
// receipt has none (protocol §12.12).
func (r *Reader) proveWriter(s store.Snapshot, b *chain.Block, t *chain.Transaction) (*chain.WriterProof, error) {
	w, err := s.Writer(t.From)
	if err != nil || w.Added == 0 || t.To == chain.SystemAddress {
		return nil, err
	}
	proof, err := r.receipts.writerProof(s, w.Added, t.From, b)
	if err != nil || w.Added == b.Height {
		return proof, err
	}
	history, err := proveBlock(s, w.Added, b.Height)
	if err != nil {
		return nil, err
	}
	for _, hash := range history {
		proof.HistoryProof = append(proof.HistoryProof, hash)
	}
	return proof, nil
}

// NeedsBlock reports whether receipts wait for another block, even one without transactions
// (protocol §9, §12.8).
func (l *Ledger) NeedsBlock() bool {
	state := l.Tip()
	tip := &state.Tip
	_, recovered := l.rules.Recoveries[tip.Hash] // it has no certificate
	if tip.TxCount > 0 || recovered || l.isOpen(tip) {
		return true
	}
	if len(l.rules.Params.Validators) > 0 { // they may have got the tip too late
		return tip.Height > state.Final.Height && l.now().UnixMilli() > int64(tip.Timestamp+l.rules.Params.MaxBehindMS())
	}
	for depth := range min(tip.Height, receiptDepth) {
		if h, err := l.store.HeaderAt(tip.Height - 1 - depth); err == nil && h.TxCount > 0 {
			return true
		}
	}
	return false
}

// blockReader is a store or its snapshot.
type blockReader interface {
	Block(hash chain.Hash) (*chain.Block, error)
}

// blockAt returns the block in which the index has found a transaction.
func blockAt(from blockReader, at store.Location) (*chain.Block, error) {
	b, err := from.Block(at.Block)
	if err != nil {
		return nil, fmt.Errorf("read block %s: %w", at.Block, mustExist(err))
	}
	return b, checkLocation(b, at)
}

// checkLocation returns an error if the index points beyond the transactions of a block.
func checkLocation(b *chain.Block, at store.Location) error {
	if at.Index >= uint64(len(b.Transactions)) {
		return fmt.Errorf("read block %s: %w: it has %d transactions, the index points at number %d", at.Block, store.ErrWrongRow, len(b.Transactions), at.Index)
	}
	return nil
}

// findTransaction returns the block of the best chain that holds a transaction, and where. Its
// error matches store.ErrNotFound if there is none.
func findTransaction(from *store.Store, id chain.Hash) (*chain.Block, store.Location, error) {
	at, err := from.Transaction(id)
	if err != nil {
		return nil, at, fmt.Errorf("look for transaction %s: %w", id, err)
	}
	b, err := blockAt(from, at)
	return b, at, err
}

// mustExist is for the error of reading something that another row refers to. If that is missing, the
// store is wrong, and callers must not take the error for "not found". Other errors stay what they are.
func mustExist(err error) error {
	if errors.Is(err, store.ErrNotFound) {
		return fmt.Errorf("%w: %v", store.ErrWrongRow, err)
	}
	return err
}
