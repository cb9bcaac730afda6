package wiring

import "errors"

// ErrRulePanicked is why the ledger could not judge a block or a transaction by the rules of an embedding program. It
// matches none of the errors of package chain, because no peer is to blame.
var ErrRulePanicked = errors.New("a rule of this program has panicked")
