// Package app runs your own rules over the final transactions of a chain. You write one function,
// [Config.Apply]. The package keeps its ordered key-value state, applies each transaction exactly
// once, and reports the outcome to the sender.
//
//   - [Open] opens the state, and [App.Run] follows the chain.
//   - [App.Sync] waits until the instance has caught up. Call it before the first read.
//   - [App.Submit] signs a transaction, submits it, and waits for its [Outcome].
//   - [App.Read] and [App.Wait] give you a [View] of the state.
//   - [App.Serve] serves outcomes and the state over HTTP, for clients in any language.
//   - [App.Hash] and [App.Compare] find instances that have drifted apart.
//
// Your function must be deterministic, and change nothing but its [State]. If it returns an error,
// the transaction is refused, and its writes are discarded. [ApplyToMap] tests it without a node.
//
// An application reaches its node through a [client.Client], so it runs in the node's process or
// beside it. It needs a chain with validators, and cannot fork or stop that chain.
// docs/applications.md is the manual.
package app
