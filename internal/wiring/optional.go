// Package wiring connects the parts of a node without adding to their public API, in which every name is
// promised for ever.
//
// The interfaces in this file are optional, so package p2p finds them by a type assertion. An assertion that
// fails turns a feature off without a word. Each implementation is therefore checked by the compiler, with a
// declaration such as
//
//	var _ wiring.TrustAwaiter = (*Finalizer)(nil)
package wiring

import "github.com/lp2pnode/lp2pnode/chain"

// BlockDecoder is a p2p.Pool that decodes blocks, so that the signatures of its transactions need no
// second check.
type BlockDecoder interface {
	DecodeBlock(raw []byte) (*chain.Block, error)
}

// BatchPool is a p2p.Pool that takes less time for many transactions at once.
type BatchPool interface {
	MissingRawTransactions(ids []chain.Hash, raw map[chain.Hash][]byte) ([]chain.Hash, error)
	AddEach(src chain.Source, txs []*chain.Transaction) (ready []bool, errs []error)
}

// VersionedLedger is a p2p.Ledger that can follow later rules than chain.SlotRules.
type VersionedLedger interface {
	RulesVersion() uint64
}

// FinalLedger is a sync.Ledger of a chain that can have validators.
type FinalLedger interface {
	Final() chain.Final
}

// RequiringLedger is a sync.Ledger that knows a block which the best chain must contain.
type RequiringLedger interface {
	Required() chain.Cursor
}

// TrustAwaiter is a p2p.Finality that may still lack the block that its operator trusts.
type TrustAwaiter interface {
	AwaitsTrusted() string
}

// ExternalKey is a host's key in a signer that can fail. libp2p buries such a failure in pages of its internals, or
// only logs it. So between Starting and its result's call, the key keeps the failure to itself.
type ExternalKey interface {
	Starting() (failure func() error)
}
