// Package p2p connects a node to its peers: gossip of blocks and transactions, exchange of
// statuses, and answers to sync requests (protocol §8), over any libp2p host.
//
// Package sync catches up with peers that have a better chain. Package reputation remembers
// how peers behave and bans them. Package bootstrap finds peers to connect to.
//
// A node calls NewHost, New, Listen, Run and Close, in this order.
package p2p

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/p2p/reputation"
	chainsync "github.com/lp2pnode/lp2pnode/p2p/sync"
)

// Ledger is what the network needs of the ledger. It is safe for concurrent use. Errors of
// CheckBlock and the Add methods match one of the errors of package chain; everything else,
// here and from the readers, is this node's own fault.
type Ledger interface {
	chainsync.Ledger

	// Changed is closed at the next change of the tip, or of what DueBlock and
	// UnblockedTransactions return.
	Changed() <-chan struct{}
	// CheckHeader returns nil if a block from gossip can be relayed as far as its header shows.
	CheckHeader(h *chain.Header) error
	// FillBlock puts the transactions of a block that the pool has in their places. It does not
	// wait for a change that is under way.
	FillBlock(b *chain.CompactBlock) error
	// CheckBlock returns nil if a block from gossip can be relayed.
	CheckBlock(src chain.Source, b *chain.Block) error
	// DueBlock removes and returns a block that came too early and can be added now. If
	// there is none, next says when the next one is due (zero: none is kept).
	DueBlock() (b *chain.Block, src chain.Source, next time.Time)
	// UnblockedTransactions removes and returns transactions that can be published now: an
	// earlier one of their sender was missing, or their block was reverted.
	UnblockedTransactions() []*chain.Transaction

	// Final returns the last final block.
	Final() chain.Final
	// RawBlock returns the canonical bytes of any stored block.
	RawBlock(hash chain.Hash) ([]byte, error)
	// RawHeadersAfter returns at most limit headers of the best chain after the first
	// locator hash on it, or after genesis, ascending.
	RawHeadersAfter(locator []chain.Hash, limit int) ([][]byte, error)
	// RawTransactions returns the canonical bytes of the transactions with these ids that
	// are in the pool, in the order of ids.
	RawTransactions(ids []chain.Hash) [][]byte
}

// Config is what a Network needs beside its host and ledger.
type Config struct {
	Rules      *chain.Rules
	Agent      string                // name and version for the peers, at most 64 bytes of UTF-8
	Reputation *reputation.Tracker   // the same as the host's; nil is a new one
	Logger     *slog.Logger          // nil is none
	Now        func() time.Time      // nil is time.Now
	Reach      bool                  // as in HostConfig
	Registerer prometheus.Registerer // as in HostConfig
	Ahead      int                   // most bytes of blocks that sync fetches before they are added to the ledger; 0 is 32 MiB
	// Observe receives how long the stages of each block from gossip took. nil ignores it.
	// It must be quick.
	Observe  func(stage string, d time.Duration)
	Finality Finality // needed if the chain has validators
	// Configured reports whether the user named this peer; nil means that the user
	// named none. It must not call methods of the Network.
	Configured func(peer.ID) bool
}

// timing are the periods of the network. Tests shorten them.
type timing struct {
	status  time.Duration // between status exchanges, which also show that a peer is alive
	retry   time.Duration // after a failed exchange
	silence time.Duration // after which a stream fails (protocol §8)
	parts   time.Duration // the same, if other peers can answer too
	request time.Duration // for a request and its answer
}

var defaultTiming = timing{status: 10 * time.Second, retry: time.Second, silence: 10 * time.Second, parts: 2 * time.Second, request: time.Minute}

// Network is a node's part of the network. It is safe for concurrent use.
type Network struct {
	peerList
	ledger  Ledger
	agent   string
	timing  timing // not changed after Run
	observe func(stage string, d time.Duration)

	finality    Finality // nil on a chain without validators
	sync        *chainsync.Syncer
	gossip      *gossip
	links       *links
	slots       *slots
	compression *compression
	handlers    sync.RWMutex   // read-locked by each handler of a stream
	panics      rate.Sometimes // those that are logged
	notifiee    *network.NotifyBundle
	identified  event.Subscription    // to what peers say about themselves and this node
	stop        context.CancelFunc    // ends gossip and the handlers
	reach       bool                  // use relays, and be one
	registerer  prometheus.Registerer // for libp2p's metrics; nil is none
	reachable   atomic.Bool           // peers in other networks can dial this node
}

// New adds the protocols to a host, which should not listen yet. Only GossipSub starts
// goroutines before Run.
func New(h host.Host, l Ledger, cfg Config) (*Network, error) {
	if len(cfg.Agent) > maxAgent {
		return nil, fmt.Errorf("agent %q has %d bytes, more than %d", cfg.Agent, len(cfg.Agent), maxAgent)
	}
	n := &Network{
		peerList: peerList{
			host: h, rules: cfg.Rules, log: cfg.Logger, now: cfg.Now, reputation: cfg.Reputation, configured: cfg.Configured,
			arrived: make(chan struct{}, 1), changed: make(chan struct{}), remotes: map[peer.ID]*remote{},
		},
		ledger: l, agent: cfg.Agent, finality: cfg.Finality, reach: cfg.Reach, registerer: cfg.Registerer, timing: defaultTiming, observe: cfg.Observe,
		slots: newSlots(), compression: newCompression(), panics: rate.Sometimes{First: 3, Interval: time.Minute},
	}
	n.links = newLinks(n)
	if n.log == nil {
		n.log = slog.New(slog.DiscardHandler)
	}
	if n.now == nil {
		n.now = time.Now
	}
	if n.observe == nil {
		n.observe = func(string, time.Duration) {}
	}
	if n.configured == nil {
		n.configured = func(peer.ID) bool { return false }
	}
	if n.reputation == nil {
		n.reputation = reputation.New(reputation.Config{BlockInterval: cfg.Rules.Params.BlockInterval(), Logger: n.log, Now: n.now})
	}
	n.sync = chainsync.New(l, client{n}, chainsync.Config{
		Rules: n.rules, Reputation: n.reputation, Logger: n.log, Now: func() time.Time { return n.now() }, MaxBytes: cfg.Ahead, OnChange: n.notify, Safely: n.safely,
	})
	ctx, stop := context.WithCancel(context.Background())
	n.stop = stop
	if err := n.register(ctx); err != nil {
		stop()
		return nil, err
	}
	return n, nil
}

// register starts gossip and registers the handlers of the host.
func (n *Network) register(ctx context.Context) (err error) {
	if n.gossip, err = n.newGossip(ctx); err != nil {
		return fmt.Errorf("start gossip: %w", err)
	}
	if n.identified, err = n.host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted)); err != nil {
		return errors.Join(fmt.Errorf("subscribe to events of the host: %w", err), n.gossip.close())
	}
	n.reputation.OnChange(n.reputationChanged)
	if p, ours := n.host.ConnManager().(*pruner); ours {
		onPrune := func(id peer.ID) {
			if r := n.remote(id); r != nil {
				n.setReason(r, reputation.ReasonPruned, "this node has too many connections, and others are more useful")
			}
		}
		p.onPrune.Store(&onPrune)
	}
	n.host.SetStreamHandler(statusProtocol, n.handler(ctx, n.serveStatus))
	n.host.SetStreamHandler(syncProtocol, n.handler(ctx, n.serveSync))
	n.host.SetStreamHandler(compressedProtocol, n.handler(ctx, n.serveSync))
	n.host.SetStreamHandler(transactionsProtocol, n.handler(ctx, func(st deadlineStream) error { return n.links.serveTransactions(ctx, st) }))
	if n.finality != nil {
		n.host.SetStreamHandler(finalityProtocol, n.handler(ctx, n.serveSync))
	}
	n.notifiee = &network.NotifyBundle{ConnectedF: n.connected, DisconnectedF: n.disconnected}
	n.host.Network().Notify(n.notifiee)
	for _, c := range n.host.Network().Conns() { // if the host was connected before
		n.connected(n.host.Network(), c)
		if c.IsClosed() {
			n.disconnected(n.host.Network(), c)
		}
	}
	return nil
}

// Run keeps up with the peers until ctx ends.
func (n *Network) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	spawn := func(f func(context.Context)) {
		g.Go(func() error {
			f(ctx)
			return nil
		})
	}
	spawn(func(ctx context.Context) { n.watchPeers(ctx, spawn) })
	spawn(n.sync.Run)
	for range ownLinks {
		spawn(n.links.keepLink)
	}
	spawn(n.gossip.addLoop)
	spawn(n.gossip.publishLoop)
	if n.reach {
		spawn(n.runReach)
	}
	return g.Wait()
}

// Close ends the handlers and gossip. The caller then closes the host.
func (n *Network) Close() error {
	n.host.RemoveStreamHandler(statusProtocol)
	n.host.RemoveStreamHandler(syncProtocol)
	n.host.RemoveStreamHandler(compressedProtocol)
	n.host.RemoveStreamHandler(transactionsProtocol)
	n.host.RemoveStreamHandler(finalityProtocol)
	n.host.Network().StopNotify(n.notifiee)
	err := errors.Join(n.identified.Close(), n.gossip.close())
	n.stop()
	n.handlers.Lock() // waits for the handlers
	defer n.handlers.Unlock()
	return err
}

// Sync returns the state of sync.
func (n *Network) Sync() chainsync.State { return n.sync.State() }
