package sim

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/ledger"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
	"github.com/lp2pnode/lp2pnode/p2p"
)

const (
	dataDir    = "/lp2pnode" // of a node in memory
	cacheBytes = 12 << 20    // of its store; new rows take the first 8 MiB
)

// Node is a node with its machine. The machine, disk, key and hash power stay the same
// when the node restarts.
type Node struct {
	Index   int
	Machine *simnet.Machine
	Power   *simnet.Power

	sim       *Sim
	id        peer.ID
	disk      *vfs.MemFS
	entries   []string           // addresses in the bootstrap list
	waits     bool               // whether it waits for a known peer before it mines
	configure func(*node.Config) // changes the settings before each start, or nil
	ahead     atomic.Int64       // how far its clock is ahead, in nanoseconds

	Node     *node.Node // nil while the node is stopped
	follower *follower
	followed <-chan struct{} // closed when the follower has stopped
	cancel   context.CancelFunc
	done     chan error // the result of Run
}

func newNode(s *Sim, i int, m *simnet.Machine) (*Node, error) {
	n := &Node{
		Index: i, Machine: m, Power: simnet.NewPower(s.cfg.HashPower(i), s.cfg.Seed<<20+uint64(i)),
		sim: s, disk: vfs.NewMem(), follower: newFollower(),
	}
	if !s.cfg.Lean {
		n.disk = vfs.NewCrashableMem()
	}
	n.SetClock(s.cfg.Clock(i))
	key, id, err := identity(s.cfg.Seed, i)
	if err != nil {
		return nil, err
	}
	n.id = id
	return n, errors.Join(writeKey(n.disk, key), finalizer.NoteNewKey(n.disk, dataDir, chain.Address(id.String())))
}

// identity returns the key and peer id of the node with this number.
func identity[N int | int64](seed uint64, i N) (crypto.PrivKey, peer.ID, error) {
	var bytes [ed25519.SeedSize]byte
	binary.BigEndian.PutUint64(bytes[:], seed)
	binary.BigEndian.PutUint64(bytes[8:], uint64(i)+1)
	key, err := crypto.UnmarshalEd25519PrivateKey(ed25519.NewKeyFromSeed(bytes[:]))
	if err != nil {
		return nil, "", fmt.Errorf("make key: %w", err)
	}
	id, err := peer.IDFromPrivateKey(key)
	return key, id, err
}

// writeKey creates a node's data directory with its key.
func writeKey(disk *vfs.MemFS, key crypto.PrivKey) error {
	raw, err := crypto.MarshalPrivateKey(key)
	if err != nil {
		return fmt.Errorf("encode key: %w", err)
	}
	lock, err := store.LockDir(dataDir, disk)
	if err != nil {
		return err
	}
	err = datadir.Replace(disk, dataDir+"/node.key", []byte(base64.StdEncoding.EncodeToString(raw)))
	return errors.Join(err, lock.Close())
}

// String names the node in logs.
func (n *Node) String() string { return fmt.Sprintf("node %d", n.Index) }

// Ledger returns the ledger of a running node.
func (n *Node) Ledger() *ledger.Ledger { return n.Node.Ledger() }

// Network returns the network of a running node.
func (n *Node) Network() *p2p.Network { return n.Node.Network() }

// Addr is the multiaddr of the node.
func (n *Node) Addr() string { return addrOf(n.Machine, n.id) }

func addrOf(m *simnet.Machine, id peer.ID) string { return fmt.Sprintf("%s/p2p/%s", listenAddr(m), id) }

func listenAddr(m *simnet.Machine) string {
	return fmt.Sprintf("/ip4/%s/tcp/%d", m.Addr(), node.DefaultPort)
}

// Now is the time of the node's clock.
func (n *Node) Now() time.Time { return time.Now().Add(time.Duration(n.ahead.Load())) }

// SetClock sets how far the node's clock is ahead. The node may be running.
func (n *Node) SetClock(ahead time.Duration) { n.ahead.Store(int64(ahead)) }

func (n *Node) open() (err error) {
	n.Node, err = node.Open(n.config())
	return err
}

func (n *Node) config() node.Config {
	cfg := node.DefaultConfig()
	cfg.Params = n.sim.cfg.Chain
	cfg.Listen = []string{listenAddr(n.Machine)}
	cfg.Bootstrap = n.entries
	cfg.MDNS = false
	cfg.Mine = n.sim.cfg.HashPower(n.Index) > 0
	cfg.MineAlone = !n.waits // so that each group of a partition mines
	cfg.CacheSize = cacheBytes
	cfg.Logger = n.sim.log.named(n.String())
	cfg.FS = n.disk
	if n.sim.cfg.Lean {
		cfg.FS = leanDisk{n.disk}
	}
	if !cfg.Params.HasSchedule() {
		cfg.Sealer = n.Power
	}
	cfg.Now = n.Now
	cfg.Libp2p = n.sim.hostOptions(n.Machine)
	if n.configure != nil {
		n.configure(&cfg)
	}
	return cfg
}

// hostOptions returns the libp2p options of every host on a machine.
func (s *Sim) hostOptions(m *simnet.Machine) []libp2p.Option {
	options := m.HostOptions()
	if len(s.cfg.Bad) == 0 {
		options = append(options, libp2p.ResourceManager(&network.NullResourceManager{}))
	}
	return options
}

// neverDialling returns an option with which a host cannot dial some machines, even if it knows their addresses.
func neverDialling(machines ...*simnet.Machine) libp2p.Option {
	avoided := map[string]bool{}
	for _, m := range machines {
		avoided[listenAddr(m)] = true
	}
	isAvoided := func(addr ma.Multiaddr) bool { return avoided[addr.String()] }
	return libp2p.SwarmOpts(swarm.WithDialRanker(func(addrs []ma.Multiaddr) []network.AddrDelay {
		return swarm.NoDelayDialRanker(slices.DeleteFunc(slices.Clone(addrs), isAvoided))
	}))
}

// run runs the open node until stop is called.
func (n *Node) run() {
	ctx, cancel := context.WithCancel(context.Background())
	n.cancel, n.done = cancel, make(chan error, 1)
	running, done := n.Node, n.done
	if !n.sim.cfg.Lean {
		n.followed = n.follower.follow(ctx, running.Ledger())
	}
	go func() { done <- running.Run(ctx) }()
}

// stop stops the node like a signal does.
func (n *Node) stop() error {
	n.cancel()
	err := <-n.done
	if n.followed != nil {
		<-n.followed
	}
	err = errors.Join(err, n.Node.Close())
	n.Node = nil
	return err
}
