// Package nodetest starts nodes for the tests of other packages: in the test's own
// process, or as processes of lp2pnode. All of them listen on loopback only.
package nodetest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
)

// Config returns the settings of a node in memory on a free port. It does not mine,
// and looks for no peers. Its blocks take 1,000 hashes, at a fixed difficulty.
func Config() node.Config {
	cfg := node.DefaultConfig()
	cfg.Listen, cfg.MDNS, cfg.Mine = []string{"/ip4/127.0.0.1/tcp/0"}, false, false
	cfg.Params = node.LANParams()
	cfg.Params.ChainID, cfg.Params.InitialDifficulty, cfg.Params.RetargetWindow = "test", 1000, 0
	cfg.Params.Timestamp = uint64(time.Now().Add(-time.Hour).UnixMilli())
	return cfg
}

// Node is a running node in the test's process.
type Node struct {
	*node.Node
	stop func()
}

// Start opens and runs a node. It stops when the test ends.
func Start(t testing.TB, cfg node.Config) *Node {
	t.Helper()
	n := Open(t, cfg)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	stop := sync.OnceFunc(func() {
		cancel()
		if err := errors.Join(<-ended, n.Close()); err != nil {
			t.Errorf("stop the node: %v", err)
		}
	})
	t.Cleanup(stop)
	select {
	case <-n.Ready():
	case err := <-ended:
		ended <- nil
		t.Fatalf("run the node: %v", err)
	}
	return &Node{Node: n, stop: stop}
}

// Open opens a node that does not run. It is closed when the test ends.
func Open(t testing.TB, cfg node.Config) *node.Node {
	t.Helper()
	n, err := node.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Errorf("close the node: %v", err)
		}
	})
	return n
}

// Stop ends the node before the test does, so that another can use its directory.
func (n *Node) Stop() { n.stop() }

// State implements Member.
func (n *Node) State() State {
	tip := n.Ledger().Tip().Tip
	return State{Height: tip.Height, Tip: tip.Hash, Peers: len(n.Network().Handshaked())}
}

// State is what tests await of a node.
type State struct {
	Height uint64
	Tip    chain.Hash
	Peers  int
}

// Member is a node of a network: a Node or a Process.
type Member interface{ State() State }

// Await polls cond until it holds. It gives up after ten minutes, or when the test has no more
// time.
func Await(t testing.TB, what string, cond func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	if limited, ok := t.(interface{ Deadline() (time.Time, bool) }); ok {
		if deadline, ok := limited.Deadline(); ok {
			ctx, cancel = context.WithDeadline(ctx, deadline.Add(-5*time.Second)) // time to report it
			defer cancel()
		}
	}
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !cond() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			t.Fatalf("%s: waited in vain: %v", what, ctx.Err())
		}
	}
}

// AwaitHeight waits until each node has a block of this height.
func AwaitHeight(t testing.TB, height uint64, nodes ...Member) {
	t.Helper()
	awaitEach(t, fmt.Sprintf("height %d", height), nodes, func(s State) bool { return s.Height >= height })
}

// AwaitPeers waits until each node has at least so many peers.
func AwaitPeers(t testing.TB, count int, nodes ...Member) {
	t.Helper()
	awaitEach(t, fmt.Sprintf("%d peers", count), nodes, func(s State) bool { return s.Peers >= count })
}

// AwaitOneTip waits until all nodes have the same tip, at this height or above.
func AwaitOneTip(t testing.TB, height uint64, nodes ...Member) {
	t.Helper()
	Await(t, fmt.Sprintf("one tip of %d nodes at height %d or above", len(nodes), height), func() bool {
		first := nodes[0].State()
		for _, n := range nodes[1:] {
			if n.State().Tip != first.Tip {
				return false
			}
		}
		return first.Height >= height
	})
}

func awaitEach(t testing.TB, what string, nodes []Member, ok func(State) bool) {
	t.Helper()
	for i, n := range nodes {
		Await(t, fmt.Sprintf("%s of node %d", what, i), func() bool { return ok(n.State()) })
	}
}
