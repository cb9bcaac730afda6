package clockpath

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/peerstream"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const (
	protocolID = "/lp2p/clocks/1"
	maxAnswer  = 16 << 10        // bytes
	askEvery   = 5 * time.Second // which also limits a stream
	maxAsked   = 8               // peers
	wantedFor  = time.Minute     // after a request, a node without a vote keeps its own paths current
	reuseFor   = time.Second     // an answer, so that many requests cost little
)

// Config is what a Finder needs beside its host and network.
type Config struct {
	Validators func() chain.Validators
	Configured func(peer.ID) bool // the operator has named this peer; an identity alone costs nothing
	MaxAhead   time.Duration      // how far a block may be ahead of a clock
}

// Finder keeps the paths of a node, and reports them to peers. It is safe for concurrent use.
type Finder struct {
	host host.Host
	net  *p2p.Network
	cfg  Config

	mu       sync.Mutex // guards all below
	reported map[peer.ID]paths
	answer   []byte
	answered time.Time // when answer was made
}

// New returns a Finder, which answers requests on the host from now on.
func New(h host.Host, net *p2p.Network, cfg Config) *Finder {
	f := &Finder{host: h, net: net, cfg: cfg, reported: map[peer.ID]paths{}}
	h.SetStreamHandler(protocolID, f.serve)
	return f
}

// Lags returns how far a producer has to stay behind its own clock, so that its blocks are due on arrival.
func (f *Finder) Lags() Lags {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.paths().lags(addressOf(f.host.ID()), f.cfg.Validators())
}

func addressOf(id peer.ID) chain.Address { return chain.Address(id.String()) }

// paths returns this node's paths. The caller holds mu.
func (f *Finder) paths() paths {
	var neighbours []neighbour
	clocks := f.net.Clocks()
	for _, p := range f.net.Peers() {
		if ahead, measured := clocks[p.ID]; measured {
			neighbours = append(neighbours, neighbour{addressOf(p.ID), ahead, p.Latency, f.reported[p.ID]})
		}
	}
	return shortestPaths(addressOf(f.host.ID()), neighbours, f.cfg.Validators(), f.cfg.MaxAhead)
}

func (f *Finder) serve(st network.Stream) {
	peerstream.Reply(st, f.currentAnswer())
}

func (f *Finder) currentAnswer() []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	if time.Since(f.answered) >= reuseFor {
		line, _ := canonical.Marshal(f.paths()) // addresses and small numbers cannot fail
		f.answer, f.answered = append(line, '\n'), time.Now()
	}
	return f.answer
}

// Run asks peers for their paths until ctx ends.
func (f *Finder) Run(ctx context.Context) {
	for tick := time.Tick(askEvery); ; {
		select {
		case <-ctx.Done():
			return
		case <-tick:
		}
		peers := f.peersToAsk()
		f.mu.Lock()
		maps.DeleteFunc(f.reported, func(id peer.ID, _ paths) bool { return !slices.Contains(peers, id) })
		f.mu.Unlock()
		var asking sync.WaitGroup
		for _, id := range peers {
			asking.Go(func() {
				theirs := f.ask(ctx, id)
				f.mu.Lock()
				defer f.mu.Unlock()
				f.reported[id] = theirs
			})
		}
		asking.Wait()
	}
}

// peersToAsk returns nil if nobody needs this node's paths, or if it is connected to all validators. A validator
// that is connected to a quorum asks nobody either, so that no peer without a vote can delay its blocks.
func (f *Finder) peersToAsk() []peer.ID {
	all := f.cfg.Validators()
	me, distant := addressOf(f.host.ID()), maps.Clone(all)
	f.mu.Lock()
	wanted := distant[me] > 0 || time.Since(f.answered) < wantedFor
	f.mu.Unlock()
	if !wanted {
		return nil
	}
	peers := f.net.Nodes()
	delete(distant, me)
	for _, id := range peers {
		delete(distant, addressOf(id))
	}
	if len(distant) == 0 || all[me] > 0 && all.HasQuorum(all.Total()-distant.Total()) {
		return nil
	}
	peers = slices.DeleteFunc(peers, func(id peer.ID) bool { return !f.cfg.Configured(id) })
	slices.Sort(peers)
	return peers[:min(len(peers), maxAsked)]
}

// ask returns the paths of a peer, or nil. The protocol is optional, so nobody is blamed.
func (f *Finder) ask(ctx context.Context, id peer.ID) paths {
	ctx, cancel := context.WithTimeout(ctx, askEvery)
	defer cancel()
	st, err := peerstream.Open(ctx, f.host, id, protocolID)
	if err != nil {
		return nil
	}
	line, err := peerstream.Fetch(ctx, st, nil, maxAnswer)
	if err != nil {
		return nil
	}
	return parsePaths(line)
}

// parsePaths returns nil if an answer is not valid.
func parsePaths(line []byte) (all paths) {
	if canonical.Unmarshal(bytes.TrimSuffix(line, []byte("\n")), &all) != nil {
		return nil
	}
	for _, p := range all {
		if p.Hops == 0 || p.Hops > maxHops || p.Behind > uint64(MaxLag.Milliseconds()) {
			return nil
		}
	}
	return all
}
