package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/network"

	"github.com/lp2pnode/lp2pnode/api"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/simnet"
	"github.com/lp2pnode/lp2pnode/node"
)

// pipePort is a net.Listener in memory, whose connections seem to be on loopback.
type pipePort struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func newPipePort() *pipePort {
	return &pipePort{conns: make(chan net.Conn), closed: make(chan struct{})}
}

type loopbackPipe struct{ net.Conn }

func (loopbackPipe) LocalAddr() net.Addr  { return (*pipePort)(nil).Addr() }
func (loopbackPipe) RemoteAddr() net.Addr { return (*pipePort)(nil).Addr() }
func (*pipePort) Addr() net.Addr          { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

func (p *pipePort) Accept() (net.Conn, error) {
	select {
	case conn := <-p.conns:
		return conn, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipePort) Close() error {
	p.once.Do(func() { close(p.closed) })
	return nil
}

func (p *pipePort) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	select {
	case p.conns <- loopbackPipe{theirs}:
		return ours, nil
	case <-p.closed:
		return nil, syscall.ECONNREFUSED
	}
}

// pipeService is an HTTP server on a pipePort, and the transport to it.
type pipeService struct {
	*http.Transport
	stop func()
}

func startPipeService(serve func(context.Context, net.Listener) error) *pipeService {
	port := newPipePort()
	ctx, cancel := context.WithCancel(context.Background())
	var serving sync.WaitGroup
	serving.Go(func() { _ = serve(ctx, port) })
	transport := &http.Transport{DialContext: port.dial, MaxIdleConnsPerHost: 8}
	return &pipeService{transport, func() {
		cancel()
		serving.Wait()
		transport.CloseIdleConnections()
	}}
}

// virtualNode is a real node on a simulated machine.
type virtualNode struct {
	*node.Node // nil while it is stopped
	cfg        node.Config
	address    chain.Address
	machine    *simnet.Machine
	stopNode   func()
	api        atomic.Pointer[pipeService] // nil while clients cannot reach it
}

func (n *virtualNode) openAPI() {
	if n.Node != nil && n.api.Load() == nil {
		n.api.Store(startPipeService(api.New(n.Node, api.Config{}).Serve))
	}
}

func (n *virtualNode) closeAPI() {
	if service := n.api.Swap(nil); service != nil {
		service.stop()
	}
}

func (n *virtualNode) stop() {
	n.closeAPI()
	if n.Node != nil {
		n.stopNode()
		n.Node = nil
	}
}

// virtualNetwork is four nodes in virtual time, and the transport to their APIs and to a load balancer before them.
type virtualNetwork struct {
	t     *testing.T
	net   *simnet.Network
	nodes []*virtualNode
	turn  atomic.Int64 // of the balancer
}

const balancerAddress = "127.0.0.1:7000"

func virtualAddress(node int) string { return fmt.Sprint("127.0.0.1:", 7001+node) }

// newVirtualNetwork starts four validators, or else two miners and two other nodes. The miner with more power is drawn.
func newVirtualNetwork(t *testing.T, seed uint64, validators bool, funded []chain.Address) *virtualNetwork {
	v := &virtualNetwork{t: t, net: simnet.NewNetwork(simnet.OneLAN(), seed)}
	p := node.LANParams()
	p.ChainID, p.Timestamp, p.RetargetWindow = "histories", uint64(time.Now().UnixMilli()), 0
	p.InitialDifficulty, p.BlockIntervalMS, p.Allocations = 300, 1000, map[chain.Address]uint64{}
	for _, address := range funded {
		p.Allocations[address] = 1_000_000
	}
	if validators {
		p.Consensus, p.InitialDifficulty, p.BlockIntervalMS, p.Validators = "authority", 1, 500, chain.Validators{}
	}
	var entries []string
	for i := range uint64(4) {
		machine, err := v.net.AddMachine(0, simnet.Bandwidth{Up: 1e8, Down: 1e8})
		v.check(err)
		cfg := node.DefaultConfig()
		cfg.FS, cfg.DataDir, cfg.MDNS, cfg.CacheSize = vfs.NewMem(), "/data", false, 12<<20
		cfg.Listen = []string{fmt.Sprintf("/ip4/%s/tcp/%d", machine.Addr(), node.DefaultPort)}
		cfg.Libp2p = append(machine.HostOptions(), libp2p.ResourceManager(&network.NullResourceManager{}))
		address, err := node.Address(cfg)
		v.check(err)
		cfg.Bootstrap = entries
		entries = append(entries, fmt.Sprintf("%s/p2p/%s", cfg.Listen[0], address))
		if validators {
			p.Validators[address] = 1
			cfg.Mine, cfg.MineEmpty = true, false
		} else {
			cfg.Mine, cfg.MineAlone = i < 2, true
			cfg.Sealer = simnet.NewPower(float64(300+150*((seed/7+i)%2)), seed<<8+i)
		}
		v.nodes = append(v.nodes, &virtualNode{cfg: cfg, address: address, machine: machine})
	}
	for _, n := range v.nodes {
		n.cfg.Params = p
		v.start(n)
	}
	v.awaitOneLedger(v.nodes)
	return v
}

func (v *virtualNetwork) check(err error) {
	v.t.Helper()
	if err != nil {
		v.t.Fatal(err)
	}
}

func (v *virtualNetwork) start(n *virtualNode) {
	opened, err := node.Open(n.cfg)
	v.check(err)
	time.Sleep(time.Millisecond) // libp2p subscribes to events in goroutines.
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = opened.Run(ctx) })
	<-opened.Ready()
	n.Node = opened
	n.stopNode = func() {
		cancel()
		running.Wait()
		v.check(opened.Close())
	}
	n.openAPI()
}

func (v *virtualNetwork) close() {
	for _, n := range v.nodes {
		n.stop()
	}
	synctest.Sleep(time.Minute) // The last probes of the clients end.
}

// adopt restarts a node with a recovery.
func (v *virtualNetwork) adopt(n *virtualNode, r chain.Recovery) {
	n.stop()
	dir, err := node.OpenDirectory(n.cfg, node.ReadWrite)
	v.check(err)
	v.check(dir.Recover(r))
	v.check(dir.Close())
	n.cfg.MineAlone = len(r.Validators) == 1
	v.start(n)
}

// cut separates some nodes from the others. Without any, it joins all again.
func (v *virtualNetwork) cut(nodes ...int) {
	var machines []*simnet.Machine
	for _, i := range nodes {
		machines = append(machines, v.nodes[i].machine)
	}
	v.net.Partition(machines)
}

func (v *virtualNetwork) await(what string, holds func() bool) {
	v.t.Helper()
	for end := time.Now().Add(10 * time.Minute); !holds(); time.Sleep(250 * time.Millisecond) {
		if time.Now().After(end) {
			v.t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// awaitOneLedger waits until nodes have the same tip, and each says that it is up to date.
func (v *virtualNetwork) awaitOneLedger(nodes []*virtualNode) {
	v.t.Helper()
	v.await("one ledger", func() bool {
		for _, n := range nodes {
			code, _ := n.Behind(v.t.Context())
			if code != "" || len(n.Network().NodesAndReaders()) < len(nodes)-1 || n.Ledger().Tip().Tip.Hash != nodes[0].Ledger().Tip().Tip.Hash {
				return false
			}
		}
		return true
	})
}

// RoundTrip passes a request to its node. The balancer takes the next node that it can reach, at each request.
func (v *virtualNetwork) RoundTrip(r *http.Request) (*http.Response, error) {
	for i := range v.nodes {
		if r.URL.Host == balancerAddress {
			i = int(v.turn.Add(1)) % len(v.nodes)
		} else if r.URL.Host != virtualAddress(i) {
			continue
		}
		if service := v.nodes[i].api.Load(); service != nil {
			return service.RoundTrip(r)
		}
	}
	return nil, syscall.ECONNREFUSED
}
