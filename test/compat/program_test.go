package compat_test

import (
	"context"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// program runs an lp2pnode of any version, and collects what it offers. It uses no type of
// this module to read an answer, because a renamed field would then go unnoticed.
type program struct {
	t       *testing.T
	path    string
	dir     string // working directory
	facts   facts
	answers answers
	env     []string // beside HOME
}

func newProgram(t *testing.T, path, dir string) *program {
	return &program{t, path, dir, facts{}, answers{Commands: map[string]string{}, Chains: map[string]map[string]string{}}, nil}
}

// parts are uses of a program that do not depend on each other, by name.
type parts map[string]func(*program)

// runParts runs the parts at the same time, and collects their facts and answers.
func (p *program) runParts(parts parts) {
	var running sync.WaitGroup
	var copies []*program
	for name, use := range parts {
		c := newProgram(nil, p.path, p.dir)
		c.facts, copies = maps.Clone(p.facts), append(copies, c)
		running.Go(func() {
			p.t.Run(name, func(t *testing.T) {
				c.t = t
				use(c)
			})
		})
	}
	if running.Wait(); p.t.Failed() {
		p.t.FailNow()
	}
	for _, c := range copies {
		maps.Copy(p.facts, c.facts)
		maps.Copy(p.answers.Commands, c.answers.Commands)
		maps.Copy(p.answers.Chains, c.answers.Chains)
	}
}

// command splits the words at spaces.
func (p *program) command(words ...string) *exec.Cmd {
	limit := 10 * time.Minute
	if deadline, ok := p.t.Deadline(); ok {
		limit = min(limit, time.Until(deadline)-5*time.Second) // time to report it
	}
	ctx, cancel := context.WithTimeout(p.t.Context(), limit)
	p.t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, p.path, strings.Fields(strings.Join(words, " "))...)
	cmd.Dir, cmd.Env = p.dir, append([]string{"HOME=" + filepath.Join(p.dir, "scratch")}, p.env...)
	return cmd
}

func (p *program) run(words ...string) string {
	p.t.Helper()
	return output(p.t, p.command(words...))
}

func (p *program) write(name, content string) {
	path := filepath.Join(p.dir, name)
	check(p.t, os.MkdirAll(filepath.Dir(path), 0o700))
	check(p.t, os.WriteFile(path, []byte(content), 0o600))
}

// process is a running node.
type process struct {
	*program
	cmd     *exec.Cmd
	dataDir string
	url     string
	logFile string
	ended   chan error // gets the result of the process, and is closed
}

var apiURL = regexp.MustCompile(`(http://127\.0\.0\.1:\d+)\D`)

// local returns the flags that keep a node on this machine.
func (p *program) local() string {
	flags := "--mdns=false --listen /ip4/127.0.0.1/tcp/0"
	if p.facts["flag run --reach"] {
		flags += " --reach=false --name node"
	}
	return flags
}

// start starts a node that makes blocks only for transactions. One that makes none is not alone on purpose, so that the
// commands show what they say about a node that is cut off.
func (p *program) start(dataDir string, words ...string) *process {
	p.t.Helper()
	flags := strings.Join(words, " ")
	if !strings.Contains(flags, "--mine=false") {
		flags += " --mine-alone"
	}
	n := p.serve(p.local(), "--mine-empty=false --debug --data-dir", dataDir, flags)
	n.dataDir = dataDir
	return n
}

// serve starts a command of lp2pnode that has an API.
func (p *program) serve(words ...string) *process {
	p.t.Helper()
	return p.launch(append(words, "--api 127.0.0.1:0")...)
}

// spawn starts the program in the background.
func (p *program) spawn(words ...string) *process {
	p.t.Helper()
	log, err := os.Create(filepath.Join(p.t.TempDir(), "log"))
	check(p.t, err)
	defer log.Close()
	n := &process{program: p, cmd: p.command(words...), logFile: log.Name(), ended: make(chan error, 1)}
	n.cmd.Stdout, n.cmd.Stderr = log, log
	check(p.t, n.cmd.Start())
	go func() {
		n.ended <- n.cmd.Wait()
		close(n.ended)
	}()
	p.t.Cleanup(func() {
		if err, notStopped := <-n.ended; notStopped {
			p.t.Logf("%s: %v\n%s", n.cmd, err, readFile(p.t, log.Name()))
		}
	})
	return n
}

// launch starts the program, and waits until it has printed the address at which it answers.
func (p *program) launch(words ...string) *process {
	p.t.Helper()
	n := p.spawn(words...)
	nodetest.Await(p.t, "the address of the API", func() bool {
		if len(n.ended) > 0 {
			p.t.Fatal("the node did not start")
		}
		return apiURL.MatchString(readFile(p.t, n.logFile))
	})
	n.url = apiURL.FindStringSubmatch(readFile(p.t, n.logFile))[1]
	return n
}

func (n *process) hostPort() string { return strings.TrimPrefix(n.url, "http://") }

func (n *process) stop() {
	n.t.Helper()
	check(n.t, n.cmd.Process.Signal(os.Interrupt))
	if err := <-n.ended; n.cmd.ProcessState.ExitCode() != 130 {
		check(n.t, err)
	}
}

// ask is json for a command that talks to this node.
func (n *process) ask(command string, args ...string) map[string]string {
	n.t.Helper()
	if n.facts["flag "+command+" --data-dir VALUE"] {
		args = append(args, "--data-dir", n.dataDir)
	}
	return n.json(command, append(args, "--api", n.hostPort())...)
}

func (n *process) get(path string) (status int, body string) {
	n.t.Helper()
	return request(n.t, "GET", n.url+path, readFile(n.t, n.dir, n.dataDir, "api.token"))
}

// value returns one value of the answer to a GET.
func (n *process) value(path, field string) string {
	n.t.Helper()
	_, body := n.get(path)
	return values(n.t, body)[field]
}

func (n *process) await(path, field, want string) {
	n.t.Helper()
	nodetest.Await(n.t, field+" = "+want+" in "+path, func() bool { return n.value(path, field) == want })
}

func request(t *testing.T, method, url, token string) (status int, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, nil)
	check(t, err)
	req.Close = true
	req.Header.Set("Content-Type", "application/json")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
	}
	resp, err := http.DefaultClient.Do(req)
	check(t, err)
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	check(t, err)
	return resp.StatusCode, string(raw)
}
