// Package lab runs several real nodes in one process, on a simulated network, to show what happens
// when a network is split, slow or attacked. It is for classes and figures, not for records: the
// chain is in memory.
package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/simnet"
)

const (
	// MaxNodes is the largest number of nodes.
	MaxNodes = 24

	hashPower = 100 // hashes per second of each node
	wallet    = 1000
)

// fast and slow are the links of the nodes, in bits per second.
var (
	fast = simnet.Bandwidth{Up: 50e6, Down: 50e6}
	slow = simnet.Bandwidth{Up: 20e3, Down: 20e3}
)

// names of the nodes, in their order.
var names = []string{
	"ann", "ben", "chloe", "dmitri", "emre", "fatima", "george", "hana", "ines", "jakub", "kofi", "lena",
	"marco", "nadia", "omar", "priya", "quinn", "rosa", "sven", "tomoko", "uma", "viktor", "wei", "yusuf",
}

// Config configures a Lab.
type Config struct {
	Nodes      int           // 2 to MaxNodes
	Validators bool          // the nodes make blocks final, except those that are added later
	Interval   time.Duration // between two blocks
	Seed       uint64        // decides the luck of the miners; 0 is another one each time
	Logger     *slog.Logger  // nil discards
}

// Lab is a network of nodes. It is safe for concurrent use.
type Lab struct {
	cfg    Config
	net    *simnet.Network
	params chain.Params
	payer  *payer

	mu      sync.Mutex
	nodes   []*Node // guarded by mu
	events  []Event // guarded by mu
	running string  // action under way; guarded by mu
}

// Node is one node of a lab. Its disk, key and machine stay when it is stopped.
type Node struct {
	Name    string
	machine *simnet.Machine
	power   *simnet.Power
	disk    *vfs.MemFS
	address chain.Address

	// Guarded by the lab's mu.
	*node.Node               // nil while it is stopped
	config      node.Config  // of the last start
	stop        func() error // ends Run and closes the node
	partitioned bool         // in the second part of a split network
	slow        bool
}

// New prepares the nodes of a lab. Open starts them.
func New(cfg Config) (*Lab, error) {
	if cfg.Nodes < 2 || cfg.Nodes > MaxNodes {
		return nil, fmt.Errorf("nodes: want 2 to %d, got %d", MaxNodes, cfg.Nodes)
	}
	if cfg.Interval < 500*time.Millisecond {
		return nil, fmt.Errorf("interval: want at least 500ms, got %s", cfg.Interval)
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	cfg.Seed = cmp.Or(cfg.Seed, rand.Uint64())
	l := &Lab{cfg: cfg, net: simnet.NewNetwork(simnet.OneLAN(), cfg.Seed)}
	for range cfg.Nodes {
		if _, err := l.prepare(); err != nil {
			return nil, err
		}
	}
	l.payer = newPayer()
	perBlock := hashPower * float64(cfg.Nodes) * cfg.Interval.Seconds()
	l.params = chain.Params{
		Allocations:       map[chain.Address]uint64{l.payer.address: wallet},
		BlockIntervalMS:   uint64(cfg.Interval.Milliseconds()),
		ChainID:           "lab",
		Consensus:         "pow",
		InitialDifficulty: uint64(perBlock),
		MaxBlockBytes:     200_000,
		MaxDataBytes:      10_000,
		RetargetWindow:    45,
		Reward:            50,
		Timestamp:         uint64(time.Now().UnixMilli()),
	}
	if cfg.Validators {
		l.params.Validators = chain.Validators{}
		for _, n := range l.nodes {
			l.params.Validators[n.address] = 1
		}
	}
	return l, nil
}

// prepare adds a machine with an empty disk and a key.
func (l *Lab) prepare() (*Node, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.nodes) == MaxNodes {
		return nil, fmt.Errorf("want at most %d nodes", MaxNodes)
	}
	m, err := l.net.AddMachine(0, fast)
	if err != nil {
		return nil, err
	}
	n := &Node{Name: names[len(l.nodes)], machine: m, disk: vfs.NewMem(), power: simnet.NewPower(hashPower, l.cfg.Seed+uint64(len(l.nodes)))}
	if err := n.disk.MkdirAll("/lp2pnode", 0o700); err != nil {
		return nil, err
	}
	if n.address, err = node.Address(node.Config{FS: n.disk}); err != nil {
		return nil, err
	}
	l.nodes = append(l.nodes, n)
	return n, nil
}

// addr returns the multiaddr of a node.
func (n *Node) addr() string {
	return fmt.Sprintf("/ip4/%s/tcp/%d/p2p/%s", n.machine.Addr(), node.DefaultPort, n.address)
}

// start opens and runs a node.
func (l *Lab) start(n *Node) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	cfg := node.DefaultConfig()
	cfg.Params, cfg.FS, cfg.Sealer, cfg.MDNS, cfg.MineAlone = l.params, n.disk, n.power, false, true
	cfg.Listen = []string{fmt.Sprintf("/ip4/%s/tcp/%d", n.machine.Addr(), node.DefaultPort)}
	cfg.Agent, cfg.BlockData = "lp2pnode/lab "+n.Name, n.Name
	cfg.Logger = l.cfg.Logger.With("node", n.Name)
	cfg.CacheSize = 1 << 20
	cfg.Libp2p = append(n.machine.HostOptions(), libp2p.ResourceManager(&network.NullResourceManager{}))
	for _, other := range l.nodes {
		if other != n {
			cfg.Bootstrap = append(cfg.Bootstrap, other.addr())
		}
	}
	opened, err := node.Open(cfg)
	if err != nil {
		return fmt.Errorf("open node %s: %w", n.Name, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- opened.Run(ctx) }()
	n.Node, n.config = opened, cfg
	n.stop = func() error {
		cancel()
		return errors.Join(<-done, opened.Close())
	}
	return nil
}

// halt stops a node. Its disk stays.
func (l *Lab) halt(n *Node) error {
	l.mu.Lock()
	stop := n.stop
	n.Node, n.stop = nil, nil
	l.mu.Unlock()
	if stop == nil {
		return nil
	}
	return stop()
}

// Open starts the nodes. Call Close even if it fails.
func (l *Lab) Open() error {
	for _, n := range l.Nodes() {
		if err := l.start(n); err != nil {
			return err
		}
	}
	return nil
}

// Close stops all nodes.
func (l *Lab) Close() error {
	var g errgroup.Group
	for _, n := range l.Nodes() {
		g.Go(func() error { return l.halt(n) })
	}
	return g.Wait()
}

// Nodes returns all nodes, stopped ones included.
func (l *Lab) Nodes() []*Node {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.nodes)
}

// alive returns the nodes that run, as they are now.
func (l *Lab) alive() []Node {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []Node
	for _, n := range l.nodes {
		if n.Node != nil {
			all = append(all, *n)
		}
	}
	return all
}
