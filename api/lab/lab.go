// Package lab runs several real nodes in one process, on a simulated network, to show what happens
// when a network is split, slow or attacked. It is for classes and figures, not for records: the
// chain is in memory.
//
// The API of this package may change in any release.
package lab

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/pelletier/go-toml/v2"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/internal/waits"
	"github.com/lp2pnode/lp2pnode/node"
)

const (
	// MaxNodes is the largest number of nodes.
	MaxNodes = 24

	hashPower = 100                                // hashes per second of each node
	payerSeed = "the coins of this key are a toy!" // of the account that actions pay from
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
	Seed       uint64        // decides when miners find blocks; 0 is random
}

// Lab is a network of nodes. It is safe for concurrent use.
type Lab struct {
	cfg    Config
	net    *simnet.Network
	params chain.Params
	payer  chain.Address

	// mu guards these fields and those of the hosts. Only the running action changes hosts, so it
	// may read them without mu.
	mu      sync.Mutex
	hosts   []*host
	events  []Event
	running string // name of the running action
}

// host is a machine that runs one node. Its disk and key stay when the node is stopped.
type host struct {
	name    string
	address chain.Address
	machine *simnet.Machine
	power   *simnet.Power
	config  node.Config

	node        *node.Node   // closed while stop is nil
	stop        func() error // ends Run and closes the node
	partitioned bool         // in the second part of a split network
	slow        bool
	rejected    bool // it has dropped the forged block of the latest action
}

func (h *host) ledger() *ledger.Ledger { return h.node.Ledger() }
func (h *host) tip() chain.Cursor      { return h.head().Tip }

func (h *host) head() chain.Head {
	state := h.ledger().Tip()
	return state.Head()
}

// status returns the status of a transaction.
func (h *host) status(id chain.Hash) ledger.TxStatus {
	s, _ := h.ledger().Transactions().Status(id) // a disk in memory does not fail
	return s
}

// has reports whether a block is on the node's best chain.
func (h *host) has(block chain.Cursor) bool {
	on, _ := h.ledger().Store().OnBestChain(block) // a disk in memory does not fail
	return on
}

// workUpTo returns the work of the chain that ends in one of the node's blocks.
func (h *host) workUpTo(block chain.Cursor) chain.Work {
	info, _ := h.ledger().Store().BlockInfo(block.Hash) // a disk in memory does not fail
	return info.Work
}

// New prepares the nodes of a lab. Open starts them.
func New(cfg Config) (*Lab, error) {
	if cfg.Nodes < 2 || cfg.Nodes > MaxNodes {
		return nil, fmt.Errorf("nodes: want 2 to %d, got %d", MaxNodes, cfg.Nodes)
	}
	if cfg.Interval < 500*time.Millisecond {
		return nil, fmt.Errorf("interval: want at least 500ms, got %s", cfg.Interval)
	}
	cfg.Seed = cmp.Or(cfg.Seed, rand.Uint64())
	l := &Lab{cfg: cfg, net: simnet.NewNetwork(simnet.OneLAN(), cfg.Seed)}
	for range cfg.Nodes {
		if _, err := l.addHost(); err != nil {
			return nil, err
		}
	}
	l.payer = chain.AddressOf(ed25519.NewKeyFromSeed([]byte(payerSeed)).Public().(ed25519.PublicKey))
	perBlock := hashPower * float64(cfg.Nodes) * cfg.Interval.Seconds()
	l.params = chain.Params{
		Allocations:       map[chain.Address]uint64{l.payer: 1000},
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
		for _, n := range l.hosts {
			l.params.Validators[n.address] = 1
		}
	}
	return l, nil
}

// addHost adds a machine with an empty disk and a key.
func (l *Lab) addHost() (*host, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.hosts) == MaxNodes {
		return nil, fmt.Errorf("want at most %d nodes", MaxNodes)
	}
	h, err := l.newHost(names[len(l.hosts)])
	if err != nil {
		return nil, err
	}
	l.hosts = append(l.hosts, h)
	return h, nil
}

// newHost returns a machine on the lab's network that is not one of its hosts yet.
func (l *Lab) newHost(name string) (*host, error) {
	machine, err := l.net.AddMachine(0, fast)
	if err != nil {
		return nil, err
	}
	power := simnet.NewPower(hashPower, l.cfg.Seed+uint64(len(l.hosts)))
	cfg := node.DefaultConfig()
	cfg.FS, cfg.Sealer, cfg.MDNS, cfg.MineAlone = vfs.NewMem(), power, false, true
	cfg.Listen = []string{fmt.Sprintf("/ip4/%s/tcp/%d", machine.Addr(), node.DefaultPort)}
	cfg.Agent, cfg.BlockData = "lp2pnode/lab "+name, name
	cfg.CacheSize = 1 << 20
	cfg.Libp2p = append(machine.HostOptions(), libp2p.ResourceManager(&network.NullResourceManager{}))
	if err := cfg.FS.MkdirAll("/lp2pnode", 0o700); err != nil {
		return nil, err
	}
	address, err := node.Address(cfg)
	if err != nil {
		return nil, err
	}
	return &host{name: name, address: address, machine: machine, power: power, config: cfg}, nil
}

// start opens and runs the node of a host.
func (l *Lab) start(h *host) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	h.config.Params, h.config.Bootstrap = l.params, nil
	for _, other := range l.hosts {
		if other != h {
			h.config.Bootstrap = append(h.config.Bootstrap, other.config.Listen[0]+"/p2p/"+string(other.address))
		}
	}
	n, err := node.Open(h.config)
	if err != nil {
		return fmt.Errorf("open node %s: %w", h.name, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	h.node = n
	h.stop = func() error {
		cancel()
		return errors.Join(<-done, n.Close())
	}
	return nil
}

// stop stops the running node of a host.
func (l *Lab) stop(h *host) error {
	l.mu.Lock()
	stop := h.stop
	h.stop = nil
	l.mu.Unlock()
	return stop()
}

// Open starts the nodes. Call Close even if it fails.
func (l *Lab) Open() error {
	for _, h := range l.hosts {
		if err := l.start(h); err != nil {
			return err
		}
	}
	return nil
}

// Close stops all nodes. No action may be running.
func (l *Lab) Close() error {
	var g errgroup.Group
	for _, h := range l.online() {
		g.Go(func() error { return l.stop(h) })
	}
	return g.Wait()
}

// online returns the hosts whose nodes run. The first host is always among them.
func (l *Lab) online() []*host {
	return slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return h.stop == nil })
}

// Step is one step of a scenario.
type Step struct {
	Wait time.Duration // before the action
	Do   string        // name of an Action
	Node string        // "" is the last one
}

// scenario is the form of a scenario's file. go-toml prints its name in the error for a value of the wrong type.
type scenario struct {
	Nodes      int
	Validators bool
	Interval   string
	Seed       uint64
	Step       []scenarioStep
}

type scenarioStep struct{ Wait, Do, Node string }

// ParseScenario reads a lab and its steps in TOML. Settings that are missing stay as in cfg.
func ParseScenario(raw []byte, cfg Config) (_ Config, steps []Step, err error) {
	file := scenario{Nodes: cfg.Nodes, Validators: cfg.Validators, Interval: cfg.Interval.String(), Seed: cfg.Seed}
	if err := toml.NewDecoder(bytes.NewReader(input.Text(raw))).DisallowUnknownFields().Decode(&file); err != nil {
		if strict, ok := errors.AsType[*toml.StrictMissingError](err); ok {
			err = fmt.Errorf("unknown field:\n%s", strict.String())
		}
		return cfg, nil, err
	}
	cfg.Nodes, cfg.Validators, cfg.Seed = file.Nodes, file.Validators, file.Seed
	if cfg.Interval, err = input.Duration(file.Interval); err != nil {
		return cfg, nil, fmt.Errorf("interval: %w", err)
	}
	if len(file.Step) == 0 {
		return cfg, nil, errors.New(`there are no steps: add a [[step]] with do = "split", for example`)
	}
	for i, step := range file.Step {
		wait, err := input.Duration(cmp.Or(step.Wait, "0"))
		if err != nil {
			return cfg, nil, fmt.Errorf("step %d: wait: %w", i+1, err)
		}
		if _, err := findAction(step.Do); err != nil {
			return cfg, nil, fmt.Errorf("step %d: %w", i+1, err)
		}
		steps = append(steps, Step{wait, step.Do, step.Node})
	}
	return cfg, steps, nil
}

// Play does the steps one after the other, and reports what happened.
func (l *Lab) Play(ctx context.Context, steps []Step, report func(Event)) error {
	for _, step := range steps {
		if !waits.Sleep(ctx, step.Wait) {
			return ctx.Err()
		}
		e, err := l.Do(ctx, step.Do, step.Node)
		if err != nil {
			return fmt.Errorf("%s: %w", step.Do, err)
		}
		report(e)
	}
	return nil
}
