// Package lp2pnode is the root of a peer-to-peer blockchain node, in which a block passes through
// four packages. [github.com/lp2pnode/lp2pnode/bootstrap] finds peers by mDNS on a LAN, and through
// bootstrap addresses elsewhere. [github.com/lp2pnode/lp2pnode/p2p] connects to them with a libp2p
// host over TCP, and joins the GossipSub topic "blocks". A goroutine of
// [github.com/lp2pnode/lp2pnode/miner] searches for proof of work, and the node publishes each block
// that it finds on that topic as JSON. At every peer, the topic validator in p2p checks the block
// against the rules of [github.com/lp2pnode/lp2pnode/chain], and drops an invalid one before it
// reaches the ledger. [github.com/lp2pnode/lp2pnode/node] assembles these parts.
//
// This package has no code of its own. The program is in cmd/lp2pnode, and the manual begins at
// docs/README.md.
//
// To write a program, start with the package for your task:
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
// To change the node itself, take the tour of its core in docs/architecture.md.
package lp2pnode
