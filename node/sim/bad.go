package sim

import (
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/bootstrap"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/p2p"
)

// Behaviour describes how a bad peer differs from a node.
type Behaviour struct {
	Name           string
	Ledger         func(*Bad) p2p.Ledger             // ledger that the peer's network uses; nil: the real one
	Pool           func(*Bad) p2p.Pool               // likewise
	Finality       func(*Bad) p2p.Finality           // makes the peer a validator, which votes like this; nil: it is none
	Streams        func(*Bad)                        // replaces stream handlers of the peer's host; may be nil
	Run            func(ctx context.Context, b *Bad) // runs until ctx ends; may be nil
	DialsFirstNode bool                              // the peer dials only the first node
	Unlisted       bool                              // the peer is in no node's bootstrap list
	Ahead          time.Duration                     // how far the peer's clock is ahead
	Up             float64                           // bandwidth in bits per second; 0: that of DSL50
}

// firstBad is the number of the first bad peer's identity.
const firstBad = 1 << 32

// Bad is a bad peer. It has the same parts as a node, except for those that its behaviour
// replaces. It mines only if its behaviour does.
type Bad struct {
	Number  int
	Machine *simnet.Machine

	behaviour Behaviour
	sim       *Sim
	id        peer.ID
	address   chain.Address
	seed      []byte // of its key
	disk      *vfs.MemFS
	rng       *rand.Rand   // for Run
	ahead     atomic.Int64 // of the clock that it shows, in nanoseconds

	host      host.Host
	net       *p2p.Network
	ledger    *ledger.Ledger
	shown     p2p.Ledger // the ledger that the network uses
	pool      p2p.Pool   // likewise
	connector *bootstrap.Connector
	open      []io.Closer // closed in reverse order
	cancel    context.CancelFunc
	done      chan error
	stops     chan struct{} // closed by stop
}

// addBad adds a bad peer without starting it.
func (s *Sim) addBad(behaviour Behaviour) {
	s.t.Helper()
	bandwidth := DSL50(0)
	if behaviour.Up > 0 {
		bandwidth.Up = behaviour.Up
	}
	b := &Bad{
		Number: len(s.Bad), Machine: s.addMachine(bandwidth), behaviour: behaviour, sim: s, disk: vfs.NewMem(),
		rng: rand.New(rand.NewPCG(s.cfg.Seed, 4<<32+uint64(len(s.Bad)))),
	}
	key, id, err := identity(s.cfg.Seed, firstBad+int64(b.Number))
	if err != nil {
		s.t.Fatal(err)
	}
	if b.seed, err = key.Raw(); err != nil {
		s.t.Fatal(err)
	}
	b.id, b.address = id, chain.Address(id.String())
	s.Bad = append(s.Bad, b)
}

// startBad opens all bad peers, waits for their hosts, and runs them.
func (s *Sim) startBad() {
	s.t.Helper()
	for _, b := range s.Bad {
		nodes := s.Nodes[:1]
		if !b.behaviour.DialsFirstNode {
			nodes = nil
			for _, i := range s.rng.Perm(len(s.Nodes))[:min(s.cfg.Dials, len(s.Nodes))] {
				nodes = append(nodes, s.Nodes[i])
			}
		}
		if err := b.assemble(addrsOf(nodes)); err != nil {
			s.t.Fatalf("open %s: %v", b, err)
		}
	}
	synctest.Wait()
	for _, b := range s.Bad {
		ctx, cancel := context.WithCancel(context.Background())
		b.cancel, b.done, b.stops = cancel, make(chan error, 1), make(chan struct{})
		go func() { b.done <- b.run(ctx) }()
	}
}

// String names the peer in logs.
func (b *Bad) String() string { return fmt.Sprintf("bad peer %d", b.Number) }

// Addr is the multiaddr of the peer.
func (b *Bad) Addr() string { return addrOf(b.Machine, b.id) }

// assemble does what node.Open does.
func (b *Bad) assemble(entries []string) error {
	rules := b.sim.rules
	lock, err := store.LockDir(dataDir, b.disk)
	if err != nil {
		return err
	}
	b.open = append(b.open, lock)
	st, err := store.Open(lock, rules, store.Options{CacheBytes: cacheBytes})
	if err != nil {
		return err
	}
	b.open = append(b.open, st)
	if b.ledger, err = ledger.Open(st, rules, ledger.Config{}); err != nil {
		return err
	}
	b.shown, b.pool = b.ledger, b.ledger.Transactions()
	if b.behaviour.Pool != nil {
		b.pool = b.behaviour.Pool(b)
	}
	if b.behaviour.Ledger != nil {
		b.shown = b.behaviour.Ledger(b)
	}
	key, _, err := identity(b.sim.cfg.Seed, firstBad+int64(b.Number))
	if err != nil {
		return err
	}
	listen := []ma.Multiaddr{ma.StringCast(listenAddr(b.Machine))}
	if b.host, err = p2p.NewHost(p2p.HostConfig{Key: key, Agent: "lp2pnode", Listen: listen, Options: b.hostOptions()}); err != nil {
		return err
	}
	b.open = append(b.open, b.host)
	b.ahead.Store(int64(b.behaviour.Ahead))
	now := func() time.Time { return time.Now().Add(time.Duration(b.ahead.Load())) }
	config := p2p.Config{Rules: rules, Agent: "lp2pnode", Now: now}
	if b.behaviour.Finality != nil {
		config.Finality = b.behaviour.Finality(b)
	}
	if b.net, err = p2p.New(b.host, b.shown, b.pool, config); err != nil {
		return err
	}
	b.open = append(b.open, b.net)
	parsed, err := bootstrap.ParseEntries(entries)
	if err != nil {
		return err
	}
	if b.connector, err = bootstrap.New(b.host, bootstrap.Config{Entries: parsed, Network: b.net}); err != nil {
		return err
	}
	if b.behaviour.Streams != nil {
		b.behaviour.Streams(b)
	}
	return nil
}

func (b *Bad) hostOptions() []libp2p.Option {
	options := b.sim.hostOptions(b.Machine)
	if !b.sim.cfg.BadApart {
		return options
	}
	var machines []*simnet.Machine
	for _, other := range b.sim.Bad {
		machines = append(machines, other.Machine)
	}
	return append(options, neverDialling(machines...))
}

// run does what node.Run does.
func (b *Bad) run(ctx context.Context) error {
	listen := p2p.Address{Addr: ma.StringCast(listenAddr(b.Machine)), Named: true}
	if err := p2p.Listen(b.host, []p2p.Address{listen}, b.sim.log.named(b.String())); err != nil {
		return err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return b.net.Run(ctx) })
	g.Go(func() error { return b.connector.Run(ctx) })
	if b.behaviour.Run != nil {
		g.Go(func() error {
			b.behaviour.Run(ctx, b)
			return nil
		})
	}
	if err := g.Wait(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

func (b *Bad) stop() error {
	b.cancel()
	close(b.stops)
	err := <-b.done
	for _, part := range slices.Backward(b.open) {
		err = errors.Join(err, part.Close())
	}
	return err
}

// every calls f repeatedly until ctx ends, with pauses.
func every(ctx context.Context, pause time.Duration, f func()) {
	for waits.Sleep(ctx, pause) {
		f()
	}
}

// publish gossips a block.
func (b *Bad) publish(ctx context.Context, block *chain.Block) {
	if err := b.net.PublishBlock(ctx, block); err != nil && ctx.Err() == nil {
		b.sim.t.Errorf("%s: %v", b, err)
	}
}

// write opens a stream to a connected peer and writes text. It reads nothing.
func (b *Bad) write(ctx context.Context, p peer.ID, id protocol.ID, text string) {
	ctx, cancel := context.WithTimeout(network.WithNoDial(ctx, "bad"), time.Second)
	defer cancel()
	st, err := b.host.NewStream(ctx, p, id)
	if err != nil {
		return // refused
	}
	_ = st.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = st.Write([]byte(text))
}

// record returns an unsigned record of a new sender, and its key.
func (b *Bad) record(data string) (chain.Transaction, ed25519.PrivateKey) {
	return unsignedRecord(b.rng.Uint64(), data)
}

// randomHash returns a hash that matches no block.
func (b *Bad) randomHash() chain.Hash {
	var h chain.Hash
	for i := range h {
		h[i] = byte(b.rng.Uint32())
	}
	return h
}

// header returns the header of an empty block on the peer's tip, without a proof.
func (b *Bad) header(note string) chain.Header { return b.headerOn(b.ledger.Tip(), note) }

func (b *Bad) headerOn(s chain.State, note string) chain.Header {
	return s.NextHeader(b.address, note, max(uint64(time.Now().UnixMilli()), s.Tip.Timestamp+1))
}
