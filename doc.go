// Package lp2pnode is the root of a module with which a group of machines keeps a tamper-evident
// ledger over libp2p. It has no code of its own. The program is in cmd/lp2pnode, and the manual begins
// at docs/README.md.
//
// Start with the package for your task:
//
//   - To record files and verify receipts as the commands do, use
//     [github.com/lp2pnode/lp2pnode/api/client/job].
//   - To send transactions to a running node, read records or follow its chain, use
//     [github.com/lp2pnode/lp2pnode/api/client].
//   - To verify a receipt offline, use [github.com/lp2pnode/lp2pnode/chain/record].
//   - To run your own rules and state on the ledger, use [github.com/lp2pnode/lp2pnode/node/app].
//   - To run a node inside your program, use [github.com/lp2pnode/lp2pnode/node], and in your tests
//     [github.com/lp2pnode/lp2pnode/node/nodetest].
//
// The directory examples has complete programs, which docs/develop.md, docs/http-api.md and
// docs/applications.md explain.
// Most other packages are the parts of a node, and docs/architecture.md describes them.
package lp2pnode
