package client

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// PaymentState is how far a payment of a file is.
type PaymentState string

// The states, from the best to the worst. Only PaymentSettled and PaymentReplaced never change. In every other state, the
// payment may still be made, so it must not be signed again.
const (
	PaymentSettled    PaymentState = "settled"    // its block is final, or has six confirmations on a chain without validators
	PaymentConfirming PaymentState = "confirming" // it is in a newer block
	PaymentPending    PaymentState = "pending"    // it waits in the mempool
	PaymentUnsent     PaymentState = "unsent"     // the node has had no room for it, or has not taken an earlier one
	PaymentStranded   PaymentState = "stranded"   // it waits for an earlier nonce of its key
	PaymentRefused    PaymentState = "refused"    // the node does not take it at present, for example for lack of coins
	PaymentContested  PaymentState = "contested"  // another transaction has its nonce, but is not settled
	PaymentReplaced   PaymentState = "replaced"   // a settled transaction has its nonce
)

// FilePayment is a payment of a file, with its state.
type FilePayment struct {
	Line   uint64        `json:"line"`
	ID     chain.Hash    `json:"id"`
	Nonce  uint64        `json:"nonce"`
	To     chain.Address `json:"to"`
	Amount uint64        `json:"amount"`
	Data   string        `json:"data"`
	State  PaymentState  `json:"state"`
	Detail string        `json:"detail,omitempty"` // the reason for the state, if the node has given one

	// ReplacedBy is the settled transaction that has the nonce of a replaced payment.
	ReplacedBy chain.Hash `json:"replaced_by,omitzero"`
	// PaidByReplacement is set if that transaction has the same receiver, amount and text, as after a raised fee.
	PaidByReplacement bool `json:"paid_by_replacement,omitempty"`

	tx *chain.Transaction
}

func (p *FilePayment) isFinal() bool { return p.State == PaymentSettled || p.State == PaymentReplaced }

// PaymentFileError is about a line that cannot be signed into a file, or cannot be submitted from one. Nothing was written or sent.
type PaymentFileError struct {
	Line uint64 // from 1
	Err  error
}

func (e *PaymentFileError) Error() string { return fmt.Sprintf("line %d: %v", e.Line, e.Err) }
func (e *PaymentFileError) Unwrap() error { return e.Err }

// parsePaymentFile returns the payments of a file. One key has to have signed them for this chain, in the order of their nonces.
func parsePaymentFile(rules *chain.Rules, content []byte) (payments []FilePayment, _ error) {
	lines := input.NewScanner(bytes.NewReader(content), MaxPaymentFile)
	for lines.Scan() {
		tx, err := decodePaymentLine(rules, lines.Bytes())
		if err != nil {
			return nil, &PaymentFileError{lines.Line(), fmt.Errorf("want a signed payment, but the file may be cut or edited: %w", err)}
		}
		if n := len(payments); n > 0 && (tx.From != payments[0].tx.From || tx.Nonce <= payments[n-1].Nonce) {
			return nil, &PaymentFileError{lines.Line(), fmt.Errorf("want the payments of one key in the order of their nonces, got nonce %d of %s: "+
				"submit each signed file by itself", tx.Nonce, tx.From)}
		}
		payments = append(payments, FilePayment{
			Line: lines.Line(), ID: tx.ID(), Nonce: tx.Nonce, To: tx.To, Amount: tx.Amount, Data: tx.Data, State: PaymentUnsent, tx: tx,
		})
	}
	if err := lines.Err(); err != nil {
		return nil, &PaymentFileError{lines.Line(), err}
	}
	if len(payments) == 0 {
		return nil, &PaymentFileError{1, errors.New("want a signed payment, got an empty file")}
	}
	return payments, verifyPayments(rules, payments)
}

func decodePaymentLine(rules *chain.Rules, line []byte) (*chain.Transaction, error) {
	canonical, err := input.JSON(line)
	if err != nil {
		return nil, err
	}
	return rules.DecodeUnverified(canonical)
}

// verifyPayments checks the signatures in batches, and each one by itself only to find the line of a wrong one.
func verifyPayments(rules *chain.Rules, payments []FilePayment) error {
	for batch := range slices.Chunk(payments, maxBatch) {
		var txs []*chain.Transaction
		for _, p := range batch {
			txs = append(txs, p.tx)
		}
		if rules.VerifyTransactions(txs) == nil {
			continue
		}
		for i, p := range batch {
			if rules.VerifyTransactions(txs[i:i+1]) != nil {
				return &PaymentFileError{p.Line, fmt.Errorf("the signature is not valid on this node's chain, genesis %s: "+
					"the payment was changed, or signed for another chain", rules.Genesis().Hash.Short())}
			}
		}
	}
	return nil
}
