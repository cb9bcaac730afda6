// Package p2p connects a node to its peers. It gossips blocks and transactions, exchanges statuses,
// and answers sync requests (protocol §8), over any libp2p host.
//
// A node calls [NewHost], [New], [Listen], [Network.Run] and [Network.Close], in this order.
//
// # The way of a block
//
// [NewHost] creates the libp2p host, which connects to peers over TCP, with QUIC as the fallback. Package
// bootstrap finds those peers, by mDNS and from the addresses of --bootstrap. [New] starts GossipSub on
// the host, joins the topic "blocks", and registers gossip.validate as the topic validator.
//
// When the node's miner has found a block, [Network.AddAndPublish] has the ledger verify and execute it. While
// the ledger syncs the block to its disk, [Network.PublishBlock] sends it to the topic as JSON. A large block
// travels in a compact form, with only the IDs of its transactions.
//
// At each peer, GossipSub passes the message to gossip.validate before it relays or delivers it. That calls
// gossip.checkBlock, which decodes the block with [chain.Rules.DecodeBlock], and asks [Ledger.CheckHeader] and
// [Ledger.CheckBlock] about it. Together they check every rule that needs no accounts, including the proof of
// work and the signatures. gossip.recordResult then chooses one of three results:
//
//   - A block that breaks such a rule is rejected. It is neither relayed nor stored, and its sender is penalized.
//   - A block that cannot be judged yet, as when its parent is unknown, is ignored without a penalty. So is
//     one that the node has already, or one on a side branch that is too old or too cheap (protocol §8).
//   - Any other block is accepted. GossipSub relays it, and gossip.addLoop hands it to the ledger's AddBlocks.
//
// AddBlocks executes the transactions, and so checks the balances and nonces, before it stores a block in the
// best chain. With proof of work, a block on a side branch is stored at once, and is executed only if that branch
// takes the lead. Where validators take turns, such a block is executed at once too. A block that overspends is
// therefore relayed, but never enters the best chain. Relaying first keeps the time for executing and storing a
// block out of each hop.
//
// A libp2p program that knows only the topics is a guest. It stays out of GossipSub's router, and gets the blocks of
// the best chain from package guests.
//
// Package sync catches up with peers that have a better chain. Package reputation remembers how peers
// behave, and bans them.
//
// The API of this package may change in any release.
package p2p
