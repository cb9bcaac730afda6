// Package sim runs many real nodes in one process and in virtual time. It replaces the
// network, the disk and the search for proofs of work. Everything else is the shipped
// code, so a failure in a simulation is a failure of the node. Only tests use it.
//
// All of it must run in a testing/synctest bubble, where a virtual hour passes as fast as
// the processor allows. New returns a Sim. Its methods change the network (Partition,
// Join, Leave, Crash) and check it (RequireOneTip, CheckAll).
//
// # What is simulated
//
//   - Each machine sends and receives at its own bandwidth, one chunk after another, with 40 bytes
//     of headers for every 1,460 bytes of data. The queue before a downlink holds half a second, and
//     connections that find it full take turns.
//   - The one-way latency is 5 to 130 ms among five regions, or 0.5 ms on a LAN.
//   - TCP takes one round trip to connect. It has slow start from ten segments, congestion
//     avoidance, and a restart after idling (RFC 5681 and 6928). Bytes arrive in order, and a slow
//     reader slows the writer.
//   - A given share of segments is lost. Each loss costs a round trip or a retransmission
//     timeout, and halves the window.
//   - During a partition, dials fail and data is retransmitted at doubling timeouts. Connections
//     that survive continue afterwards.
//   - Closing a connection sends a reset after the data, like libp2p's linger of 0. A partition
//     loses that reset. ResetConnections resets both ends, as the restart of a router does.
//   - In a power cut, a machine stops without closing its connections, and its disk keeps only what
//     was synced. Peers notice by their timeouts, or by a reset once the machine is back.
//   - A miner sleeps for an exponentially distributed time whose mean is the difficulty divided by
//     its hash power. It then finds a real proof, which is cheap because difficulties are small.
//   - Each node has its own clock offset, which a test can change while the node runs.
//
// # What is not simulated
//
// Computing takes no virtual time, whereas a real node needs some milliseconds per hop to check a
// block of 100 kB. Acknowledgements take no bandwidth, only access links have queues, loss never
// comes in bursts, a full queue drops nothing, and a chunk of up to 16 kB, or of 50 ms on a slow link, arrives at once.
//
// There is no IPv6, NAT, DNS or mDNS. All addresses are in 10.0.0.0/8, which nodes treat as a LAN,
// so attackers meet the limits per peer but not those per address or subnet. Package bootstrap
// tests the limits per subnet.
//
// A run is not deterministic. The seed decides keys, locations, bootstrap lists and the luck of
// miners, but not the order of goroutines or the choices inside GossipSub. Distributions vary by
// about 10 %, so tests check bounds and never exact times.
//
// # Malicious peers
//
// [Config.Bad] adds one malicious peer for each [Behaviour]. Such a peer runs the code of a node
// with one part replaced, so that it sends invalid data, withholds what it has announced, holds
// streams open, floods, or misleads the network. It dials honest nodes and is in their bootstrap
// lists. Mining costs it nothing, so it can do more harm than a real attacker.
//
// [Sim.Attack] runs the network under attack, lets a new node join, and returns a report. The tests
// require that all nodes reach one tip within two block intervals, that blocks keep coming, that
// memory stays bounded and the rate limits hold, and that no honest node penalizes another or loses
// a bootstrap peer. [Sim.CheckAll] then replays each node's store from the genesis, and
// [Sim.RequireOnce] checks that each accepted record is on the best chain exactly once.
//
// The API of this package may change in any release.
package sim
