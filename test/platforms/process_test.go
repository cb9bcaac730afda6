package platforms_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// process is a running program.
type process struct {
	*machine
	cmd   *exec.Cmd
	input io.WriteCloser
	ended chan struct{}

	mu  sync.Mutex
	out bytes.Buffer // stdout and stderr; guarded by mu
}

// start starts a program. It is killed when the test ends.
func (m *machine) start(line ...string) *process {
	line = slices.Concat(m.runner, line)
	p := &process{machine: m, cmd: exec.CommandContext(m.t.Context(), line[0], line[1:]...), ended: make(chan struct{})}
	p.cmd.Dir, p.cmd.Env, p.cmd.Stdout, p.cmd.Stderr, p.cmd.WaitDelay = m.dir, m.env, p, p, 10*time.Second
	var err error
	p.input, err = p.cmd.StdinPipe()
	m.check(err)
	m.check(p.cmd.Start())
	go func() {
		defer close(p.ended)
		_ = p.cmd.Wait() // wait returns the status
	}()
	m.t.Cleanup(func() { <-p.ended })
	return p
}

func (p *process) Write(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.out.Write(b)
}

func (p *process) output() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.out.String()
}

func (p *process) running() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// await waits for a condition, and fails the test if the process ends without it.
func (p *process) await(what string, cond func() bool) {
	p.t.Helper()
	for deadline := time.Now().Add(10 * time.Minute); ; time.Sleep(20 * time.Millisecond) {
		running := p.running()
		if cond() {
			return
		}
		if !running || time.Now().After(deadline) {
			out := p.output()
			p.t.Fatalf("want %s of %s (running: %t), got\n%s", what, p.cmd, running, out[max(0, len(out)-4000):])
		}
	}
}

// awaitText waits for a pattern in the output, and returns its last group.
func (p *process) awaitText(pattern string) string {
	p.t.Helper()
	var found []string
	re := regexp.MustCompile(pattern)
	p.await(pattern, func() bool {
		found = re.FindStringSubmatch(p.output())
		return found != nil
	})
	return found[len(found)-1]
}

// wait requires an exit status, and returns the output.
func (p *process) wait(status int) string {
	p.t.Helper()
	p.await("the end", func() bool { return !p.running() })
	if got := p.cmd.ProcessState.ExitCode(); got != status {
		p.t.Fatalf("%s: want status %d, got %d\n%s", p.cmd, status, got, p.output())
	}
	return p.output()
}

// stop ends a node with Ctrl-C. Windows cannot send that to one process, so there it is killed.
func (p *process) stop() {
	p.t.Helper()
	if runtime.GOOS == "windows" {
		p.check(p.cmd.Process.Kill())
		<-p.ended
		return
	}
	p.check(p.cmd.Process.Signal(os.Interrupt))
	p.wait(0)
}

// run runs a command of lp2pnode that has to succeed.
func (m *machine) run(args ...string) string {
	m.t.Helper()
	return m.start(append([]string{m.program}, args...)...).wait(0)
}

// node is a running node.
type node struct {
	*process
	api string
}

const pageLine = `in a browser: (http://\S+)\n`

func (m *machine) startNode(args ...string) node {
	m.t.Helper()
	p := m.start(append([]string{m.program, "--api", "127.0.0.1:0"}, args...)...)
	return node{p, p.awaitText(pageLine)}
}

// makeDefault makes commands ask this node, as they ask the one at the default port.
func (n node) makeDefault() { n.set("LP2P_API=" + strings.TrimPrefix(n.api, "http://")) }

type status struct {
	Height       uint64
	Final        struct{ Height uint64 }
	Peers        int
	Addresses    []string
	MiningPaused string `json:"mining_paused"`
}

func (n node) status() (s status) {
	n.t.Helper()
	n.check(json.Unmarshal(n.get("/v1/status"), &s))
	return s
}

func (n node) get(path string) []byte {
	n.t.Helper()
	response, err := http.Get(n.api + path)
	if err != nil {
		n.t.Fatalf("%v\n%s", err, n.output())
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	n.check(err)
	return body
}
