package chain

import "errors"

// ErrRulePanicked is why the ledger could not judge a block or a transaction by the rules of an embedding program. It
// matches none of the other errors of this package, because no peer is to blame.
var ErrRulePanicked = errors.New("a rule of this program has panicked")

// RulePanicError is ErrRulePanicked with its details.
type RulePanicError struct {
	Rule  string // the field of node.Config, which is CheckHeader, CheckLink or CheckTransaction
	Value string // of the panic; it is meant for the log, and not for clients

	// Block is the block at which the rule has panicked. It is zero if the ledger does not remember that block.
	Block Cursor
}

func (e *RulePanicError) Error() string { return ErrRulePanicked.Error() + ": " + e.Value }

func (e *RulePanicError) Unwrap() error { return ErrRulePanicked }
