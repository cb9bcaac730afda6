package nodetest

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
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
	Stop func() // ends the node before the test does, so that another can use its directory
}

// Start opens and runs a node. It stops when the test ends.
func Start(t testing.TB, cfg node.Config) *Node {
	t.Helper()
	return Run(t, Open(t, cfg))
}

// Run runs an open node until the test ends.
func Run(t testing.TB, n *node.Node) *Node {
	t.Helper()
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
	return &Node{Node: n, Stop: stop}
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

// State implements Member.
func (n *Node) State() State {
	tip := n.Ledger().Tip().Tip
	return State{Height: tip.Height, Tip: tip.Hash, Peers: len(n.Network().NodesAndReaders())}
}

// State is the part of a node that tests wait for.
type State struct {
	Height uint64
	Tip    chain.Hash
	Peers  int
}

// Member is a node of a network: a Node or a Process.
type Member interface{ State() State }

// Await polls cond until it holds. It gives up after ten minutes, or when the test has no more
// time. A test polls less often as it waits longer, but a benchmark keeps the shortest pause.
func Await(t testing.TB, what string, cond func() bool) {
	t.Helper()
	testenv.Await(t, what, cond)
}

// AwaitHeight waits until each node has a block of this height.
func AwaitHeight(t testing.TB, height uint64, nodes ...Member) {
	t.Helper()
	awaitEach(t, fmt.Sprintf("height %d", height), nodes, func(s State) bool { return s.Height >= height })
}

// AwaitPeers waits until each node has at least count peers.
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

// Process is `lp2pnode run` with a data directory that it keeps over restarts.
type Process struct {
	Program []string // lp2pnode, behind a command that runs it if there is one
	Args    []string // flags of `lp2pnode run`
	Dir     string   // data directory; Start makes one if it is empty
	API     *client.Client

	t      testing.TB
	cmd    *exec.Cmd
	log    string        // file
	exited chan struct{} // closed when the process has ended
	status error         // of its end
}

// Build compiles lp2pnode for this test, and returns its path.
func Build(t testing.TB) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "lp2pnode")
	const module = "github.com/lp2pnode/lp2pnode"
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", path, module+"/cmd/lp2pnode")
	// The go.sum of your module lacks what only the command needs, so it is built in its own module if that is at hand.
	if dir, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", module).Output(); err == nil {
		build.Dir = strings.TrimSpace(string(dir))
	}
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build lp2pnode: %v\n%s", err, out)
	}
	return path
}

// StartProcess starts a program with these flags of `lp2pnode run`, and waits until
// its API answers. It is killed when the test ends.
func StartProcess(t testing.TB, program string, args ...string) *Process {
	t.Helper()
	p := &Process{Program: []string{program}, Args: args}
	p.Start(t)
	return p
}

// Start runs the process, again after Stop or Kill, and waits until its API answers.
func (p *Process) Start(t testing.TB) {
	t.Helper()
	if p.Dir == "" {
		p.Dir = t.TempDir()
	}
	p.t, p.log = t, filepath.Join(t.TempDir(), "log")
	log, err := os.Create(p.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	line := slices.Concat(p.Program, []string{"run", "--data-dir", p.Dir, "--api", "127.0.0.1:0", "--mdns=false"}, p.Args)
	if !slices.Contains(p.Args, "--listen") {
		line = append(line, "--listen", "/ip4/127.0.0.1/tcp/0")
	}
	_ = os.Remove(p.holderFile()) // of a process that was killed
	p.cmd = exec.Command(line[0], line[1:]...)
	p.cmd.Env = append(os.Environ(), "XDG_DATA_HOME="+t.TempDir()) // so that the user's machine does not remember the node
	p.cmd.Stdout, p.cmd.Stderr = log, log
	if err := p.cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", line, err)
	}
	p.exited = make(chan struct{})
	go func() {
		p.status = p.cmd.Wait()
		close(p.exited)
	}()
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			t.Logf("%s ended with:\n%s", strings.Join(line, " "), p.logTail())
		}
	})
	Await(t, "the API of a new process", func() bool {
		select {
		case <-p.exited:
			t.Fatalf("%s: %v\n%s", line, p.status, p.logTail())
		default:
		}
		var holder struct{ API string }
		raw, err := os.ReadFile(p.holderFile())
		if err != nil || json.Unmarshal(raw, &holder) != nil || holder.API == "" {
			return false
		}
		p.API = client.New(holder.API).UseLocalToken(p.Dir)
		status, err := p.API.Status(t.Context())
		return err == nil && len(status.Addresses) > 0
	})
}

// holderFile is where a running node writes the URL of its API.
func (p *Process) holderFile() string { return filepath.Join(p.Dir, "node.json") }

// Kill ends the process without notice, like a power cut.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have ended
	<-p.exited
}

// Stop asks the process to end, and fails the test if it does not exit with status 0.
func (p *Process) Stop() {
	p.t.Helper()
	err := p.cmd.Process.Signal(os.Interrupt)
	<-p.exited
	if err := errors.Join(err, p.status); err != nil {
		p.t.Fatalf("stop the node: %v\n%s", err, p.logTail())
	}
}

// Signal sends a signal to the process.
func (p *Process) Signal(signal os.Signal) error { return p.cmd.Process.Signal(signal) }

// Wait waits until the process has ended, and returns an *exec.ExitError if it failed.
func (p *Process) Wait() error {
	<-p.exited
	return p.status
}

// PID returns the id of the process.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Log returns what the process has printed since Start.
func (p *Process) Log() string {
	raw, err := os.ReadFile(p.log)
	if err != nil {
		p.t.Error(err)
	}
	return string(raw)
}

// logTail returns the last lines of Log.
func (p *Process) logTail() string {
	const most = 40
	lines := strings.Split(strings.TrimSpace(p.Log()), "\n")
	return strings.Join(lines[max(0, len(lines)-most):], "\n")
}

// Status returns what the process reports, and fails the test if it does not answer.
func (p *Process) Status() *client.Status {
	p.t.Helper()
	status, err := p.API.Status(p.t.Context())
	if err != nil {
		p.t.Fatalf("%v\n%s", err, p.logTail())
	}
	return status
}

// State implements Member.
func (p *Process) State() State {
	p.t.Helper()
	s := p.Status()
	return State{Height: s.Height, Tip: s.Tip, Peers: s.Peers}
}

// Addr returns the multiaddr at which other nodes on this machine reach the process.
func (p *Process) Addr() string {
	p.t.Helper()
	addrs := p.Status().Addresses
	i := slices.IndexFunc(addrs, func(a string) bool { return strings.HasPrefix(a, "/ip4/127.") })
	if i < 0 {
		p.t.Fatalf("no loopback address among %v", addrs)
	}
	return addrs[i]
}
