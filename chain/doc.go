// Package chain has the data types of the ledger and its rules, as pure functions over values. It
// implements §1 to §7, §9 and the blocks, votes and certificates of §12 of docs/protocol.md, and has no
// I/O, clock, goroutine or log. It reads random numbers only to verify signatures in batches.
//
// [ParseParams] reads a genesis file, and [NewRules] makes the [Rules] of that chain. Most other
// calls start from them:
//
//   - [Rules.Sign] signs a [Transaction] for this chain. Its sender is an [Address].
//   - [Rules.DecodeTransaction] and [Rules.DecodeBlock] read canonical JSON, and apply the rules that
//     need no state. If a rule is broken, the error matches [ErrInvalid].
//   - [Rules.GenesisState] returns the first [State], which verifies the next [Header].
//     [Rules.Execute] returns what a [Block] does to the accounts.
//
// A State stays usable after Extend and Execute, so forks, header sync and templates share one code.
//
// A [Receipt] proves that a block has a transaction. Package chain/record gives the verdict on it,
// and package api/client sends transactions to a node.
package chain
