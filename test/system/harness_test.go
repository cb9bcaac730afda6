package system_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// process is a node that runs as a process.
type process struct {
	*nodetest.Process
	t    testing.TB
	name string
}

// start runs a new node with these flags, and waits until its API answers.
func start(t testing.TB, name string, args ...string) *process {
	t.Helper()
	p := newProcess(t, name, t.TempDir(), args...)
	p.run()
	return p
}

// newProcess returns a node that does not run yet.
func newProcess(t testing.TB, name, dir string, args ...string) *process {
	return &process{&nodetest.Process{Program: []string{"lp2pnode"}, Args: args, Dir: dir}, t, name}
}

// run starts the process. It can be called again after Stop or Kill.
func (p *process) run() {
	p.t.Helper()
	// Some tests keep a node's addresses for its restart, so the system must not hand them out meanwhile.
	given := p.Args
	p.Args = append([]string{"--api", testenv.FreeAddress()}, given...)
	if !slices.Contains(given, "--listen") {
		p.Args = append(p.Args, "--listen", "/ip4/127.0.0.1/tcp/"+testenv.FreePort())
	}
	p.Start(p.t)
	p.Args = given
}

// stopAndVerify stops the node and verifies its chain.
func (p *process) stopAndVerify(genesis string) {
	p.t.Helper()
	p.Stop()
	requireVerified(p.t, p.Dir, genesis)
}

func requireVerified(t testing.TB, dir, genesis string) {
	t.Helper()
	if out, err := exec.Command("lp2pnode", "chain", "verify", "--data-dir", dir, "--genesis", genesis).CombinedOutput(); err != nil {
		t.Fatalf("verify the chain in %s: %v\n%s", dir, err, out)
	}
}

// await waits for a condition, and returns the time until it was true.
func (p *process) await(what string, ok func() bool) time.Duration {
	p.t.Helper()
	begin := time.Now()
	nodetest.Await(p.t, p.name+": "+what, ok)
	return time.Since(begin)
}

// get reads JSON from the node's API into v, unless v is nil.
func (p *process) get(path string, v any) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, p.API.URL()+path, nil)
	if err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", path, resp.Status)
	}
	if v == nil {
		_, err = io.Copy(io.Discard, resp.Body)
		return err
	}
	return json.NewDecoder(resp.Body).Decode(v)
}

// status is the part of /v1/status that these tests read.
type status struct {
	Genesis string `json:"genesis"`
	Height  uint64 `json:"height"`
	Tip     string `json:"tip"`
	PeerID  string `json:"peer_id"`
	Peers   int    `json:"peers"`
}

func (p *process) status() status {
	p.t.Helper()
	s := p.Status()
	return status{s.Genesis.String(), s.Height, s.Tip.String(), s.PeerID, s.Peers}
}

// reorgs returns how many reorgs the node has logged.
func (p *process) reorgs() int { return strings.Count(p.Log(), "msg=reorg ") }

// awaitSameTip waits until all nodes have the same tip, at this height or above.
func awaitSameTip(height uint64, nodes ...*process) (time.Duration, status) {
	nodes[0].t.Helper()
	begin := time.Now()
	members := make([]nodetest.Member, len(nodes))
	for i, n := range nodes {
		members[i] = n
	}
	nodetest.AwaitOneTip(nodes[0].t, height, members...)
	return time.Since(begin), nodes[0].status()
}

// exitCode returns the exit status of a process from the error of Wait.
func exitCode(err error) int {
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		return exit.ExitCode()
	}
	return 0
}

// lockedBuffer collects the output of a program while a test reads it.
type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer // guarded by mu
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func tail(s string, lines int) string {
	all := strings.Split(strings.TrimRight(s, "\n"), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// fastGenesis writes the genesis file of a chain with a block per second and little work.
func fastGenesis(t testing.TB, change map[string]any) string {
	t.Helper()
	params := map[string]any{
		"allocations": map[string]any{}, "block_interval_ms": 1000, "chain_id": "test", "consensus": "pow",
		"halving_interval": 0, "initial_difficulty": 20000, "max_block_bytes": 200000, "max_data_bytes": 4096,
		"retarget_window": 20, "reward": 50, "timestamp": time.Now().Add(-time.Minute).UnixMilli(),
	}
	maps.Copy(params, change)
	raw, err := json.Marshal(params)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "genesis.json")
	if err := os.WriteFile(path, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// rulesOf returns the rules of the chain of a genesis file.
func rulesOf(t testing.TB, genesis string) *chain.Rules {
	t.Helper()
	raw, err := os.ReadFile(genesis)
	if err != nil {
		t.Fatal(err)
	}
	params, err := chain.ParseParams(raw)
	if err != nil {
		t.Fatal(err)
	}
	rules, err := chain.NewRules(params)
	if err != nil {
		t.Fatal(err)
	}
	return rules
}
