// Package rollcall finds out whether a quorum of the validators is in reach, and whether one of
// them knows a later final block than this node (protocol §12.7, "Roll call").
//
// Nobody votes on a resting chain, so silence shows nothing. The node asks when it needs to know.
// Connected validators answer with their status. The others sign an answer, which peers relay.
package rollcall

import (
	"context"
	"crypto/rand"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/lru"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	// maxAge is how long the answers count, unless the peers change.
	maxAge = time.Second
	// timeout limits a roll call.
	timeout = 3 * time.Second
	// relayAfter is how long the node relies on connected validators that have a quorum.
	relayAfter = 500 * time.Millisecond
	// minPause is the mean time between two roll calls, however often the peers change. It keeps
	// the node below its peers' limits.
	minPause = 250 * time.Millisecond
)

// Ledger is what a Caller needs of the ledger.
type Ledger interface {
	Final() chain.Final
	Changed() <-chan struct{}
}

// Network is what a Caller needs of p2p.Network.
type Network interface {
	Nodes() []peer.ID
	AskFinalHeight(ctx context.Context, id peer.ID) (uint64, error)
}

// Caller makes roll calls, and answers and relays those of peers. It is safe for concurrent use.
type Caller struct {
	host    host.Host
	ledger  Ledger
	net     Network
	genesis chain.Hash
	sign    SignFunc

	relayed  lru.Cache[chain.Hash, struct{}]   // nonces that this node has sent to all peers
	requests lru.Cache[peer.ID, *rate.Limiter] // of each peer, that this node relays
	relays   chan struct{}                     // holds one for each request that is being relayed

	calls *rate.Limiter
	turn  chan struct{} // holds one during Check, and guards the fields below
	peers []peer.ID     // at the start of the last roll call, ascending
	heard heights       // in it
	ended time.Time
}

// SignFunc signs with the host's key.
type SignFunc func(ctx context.Context, message []byte) (chain.Signature, error)

// New returns a Caller, and lets the host answer roll calls.
func New(h host.Host, sign SignFunc, genesis chain.Hash, l Ledger, n Network) *Caller {
	c := &Caller{
		host: h, ledger: l, net: n, genesis: genesis, sign: sign,
		relays: make(chan struct{}, maxRelays), calls: rate.NewLimiter(rate.Every(minPause), 8), turn: make(chan struct{}, 1),
	}
	c.relayed, _ = lru.New[chain.Hash, struct{}](1024) // the sizes are valid
	c.requests, _ = lru.New[peer.ID, *rate.Limiter](1024)
	h.SetStreamHandler(protocolID, c.serve)
	return c
}

// Result is what the validators have answered.
type Result struct {
	Current    bool   // a quorum has answered without a later final block than this node's
	Later      uint64 // if a quorum has answered but Current is false: a final height that this node lacks
	Answered   int    // validators, with this node if it is one
	Validators int
}

// heights has the height of the last final block of each validator that has answered.
type heights map[chain.Address]uint64

// judge compares the answers with this node's last final block. Any two quorums share an honest
// validator, so a quorum knows of each final block.
func (h heights) judge(final chain.Final) Result {
	r := Result{Validators: len(final.Validators)}
	var answered, current, later uint64
	for a, height := range h {
		power := final.Validators[a]
		if power == 0 {
			continue
		}
		r.Answered, answered = r.Answered+1, answered+power
		if height <= final.Height {
			current += power
		} else if later == 0 || height < later { // a liar would name the highest
			later = height
		}
	}
	if r.Current = final.Validators.HasQuorum(current); !r.Current && final.Validators.HasQuorum(answered) {
		r.Later = later
	}
	return r
}

// Check returns the result of a roll call that has ended within the last second, or makes one.
// That takes a round trip, and at most three seconds. Concurrent calls share it.
func (c *Caller) Check(ctx context.Context) Result {
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return heights{}.judge(c.ledger.Final())
	}
	peers := slices.Sorted(slices.Values(c.net.Nodes()))
	if time.Since(c.ended) > maxAge || !slices.Equal(peers, c.peers) {
		c.heard, c.peers, c.ended = c.call(ctx, peers), peers, time.Now()
		if ctx.Err() != nil {
			c.ended = time.Time{} // the next caller has more time
		}
	}
	return c.heard.judge(c.ledger.Final())
}

// call collects answers until they suffice, no more can come, or the time is over.
func (c *Caller) call(ctx context.Context, peers []peer.ID) heights {
	heard := c.ownHeight()
	if heard.judge(c.ledger.Final()).Current || len(peers) == 0 || c.calls.Wait(ctx) != nil {
		return heard
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for answers := c.askAll(ctx, peers); ; {
		changed := c.ledger.Changed()
		r := heard.judge(c.ledger.Final())
		if r.Current || answers == nil && r.Later == 0 { // on a busy chain, a later block is on its way
			return heard
		}
		select {
		case a, more := <-answers:
			if _, known := heard[a.From]; !more {
				answers = nil
			} else if !known {
				heard[a.From] = a.Final
			}
		case <-changed:
		case <-ctx.Done():
			return heard
		}
	}
}

func (c *Caller) ownHeight() heights { return heights{addressOf(c.host.ID()): c.ledger.Final().Height} }

// askAll asks the connected validators for their status, which every node sends. If they
// do not suffice, it asks all peers to relay. The channel is closed after the last answer.
func (c *Caller) askAll(ctx context.Context, peers []peer.ID) <-chan answer {
	validators, suffice := c.validatorsAmong(peers)
	answers := make(chan answer)
	var asking sync.WaitGroup
	for _, id := range validators {
		asking.Go(func() {
			if height, err := c.net.AskFinalHeight(ctx, id); err == nil {
				send(ctx, answers, answer{Final: height, From: addressOf(id)})
			}
		})
	}
	asking.Go(func() {
		if suffice {
			if !waits.Sleep(ctx, relayAfter) {
				return
			}
		}
		r := request{Hops: maxHops}
		_, _ = rand.Read(r.Nonce[:]) // never fails
		c.relayed.Add(r.Nonce, struct{}{})
		for a := range c.askPeers(ctx, peers, r) {
			send(ctx, answers, a)
		}
	})
	go func() { asking.Wait(); close(answers) }()
	return answers
}

// validatorsAmong returns the peers that are validators, and whether they and this node have a quorum.
func (c *Caller) validatorsAmong(peers []peer.ID) (ids []peer.ID, quorum bool) {
	validators := c.ledger.Final().Validators
	power := validators[addressOf(c.host.ID())]
	for _, id := range peers {
		if p := validators[addressOf(id)]; p > 0 {
			ids, power = append(ids, id), power+p
		}
	}
	return ids, validators.HasQuorum(power)
}

func addressOf(id peer.ID) chain.Address { return chain.Address(id.String()) }

func send(ctx context.Context, to chan<- answer, a answer) {
	select {
	case to <- a:
	case <-ctx.Done():
	}
}
