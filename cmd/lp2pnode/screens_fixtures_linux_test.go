package main

import (
	"bytes"
	"crypto/ed25519"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	agentserver "golang.org/x/crypto/ssh/agent"
	"golang.org/x/sys/unix"

	"github.com/lp2pnode/lp2pnode/internal/termtest"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// screenValues are the variables with which the examples of each scene begin.
var screenValues = map[string]string{
	"BEIJING":  "北京节点🚀",
	"SHANGHAI": "上海数据中心 🔬",
	"TEXT":     "实验 7：温度 23.5 °C 🌡️ 👩\u200d🔬，这是一个比较长的说明文字，用来看看表格怎么换行 and a few more words in English",
	"HOSTILE":  "清屏\x1b[2J回车\rover 🎉",
	"LABEL":    "王芳 🔑 财务部 (accounts payable, second floor)",
	"FILE":     "年度报告📈.pdf",
	"EVILFILE": "发票\x1b[2J\rover.txt",
	"SUBJECT":  "报告/2026📈",
	"STRANGER": "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA",
}

// screenFiles are in the working directory of each scene.
var screenFiles = map[string]string{
	screenValues["FILE"]:     "figures",
	screenValues["EVILFILE"]: "invoice",
	"other.pdf":              "other figures",
	"档案/合同🤝.txt":             "contract",
	"档案/人事/工资表.csv":          "salaries",
	"app.log":                "启动 🚀\n" + screenValues["HOSTILE"] + "\n停止\n",
	"follow.log":             "启动 🚀\n",
	"node.toml":              "name = \"北京节点🚀\"\nblock-data = \"" + screenValues["TEXT"] + "\"\n",
	"wrong.toml":             "namme = \"北京节点🚀\"\nmax-peers = \"许多\"\n",
	"lesson.toml":            "nodes = 2\n[[step]]\ndo = \"slow\"\n[[step]]\ndo = \"stop\"\n",
}

// stage is where the examples of one scene run. Its users share a working directory, and each has a home
// directory and loopback ports. No node uses mDNS or NAT traversal.
type stage struct {
	t       *testing.T
	term    string // the value of TERM
	dir     string
	values  map[string]string
	users   map[string][]string // the environment of each
	program string
}

func newStage(t *testing.T, term string) *stage {
	program, err := exec.LookPath("lp2pnode") // TestMain has put this test's own binary first in PATH.
	if err != nil {
		t.Fatal(err)
	}
	// The name of t.TempDir is too long for a socket, and would make every path a long value.
	dir, err := os.MkdirTemp("", "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	for name, text := range screenFiles {
		if err := os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700); err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(dir, name), text)
	}
	return &stage{t: t, term: term, dir: dir, values: maps.Clone(screenValues), users: map[string][]string{}, program: program}
}

// environment returns the environment of a user. From the first call on, $P2P_user is the address of the user's
// node, $PORT_user its port, and $API_user the address of its API.
func (s *stage) environment(user string) []string {
	if s.users[user] == nil {
		s.values["PORT_"+user] = testenv.FreePort()
		s.values["P2P_"+user] = "/ip4/127.0.0.1/tcp/" + s.values["PORT_"+user]
		s.values["API_"+user] = "127.0.0.1:" + testenv.FreePort()
		s.users[user] = []string{
			"TERM=" + s.term, "HOME=" + filepath.Join(s.dir, user), "SSH_AUTH_SOCK=" + filepath.Join(s.dir, "agent"),
			"LP2P_MDNS=false", "LP2P_REACH=false", "LP2P_LISTEN=" + s.values["P2P_"+user], "LP2P_API=" + s.values["API_"+user],
		}
	}
	return s.users[user]
}

// expand replaces the variables in a text.
func (s *stage) expand(text string) string {
	return os.Expand(text, func(name string) string {
		if s.values[name] == "" {
			s.t.Fatalf("%s: no earlier example has set $%s", text, name)
		}
		return s.values[name]
	})
}

// knownValues returns the values of all variables.
func (s *stage) knownValues() string { return strings.Join(slices.Collect(maps.Values(s.values)), " ") }

// command returns the process of an example, which has not started yet.
func (s *stage) command(e screenExample) *exec.Cmd {
	env := s.environment(e.user)
	args := strings.Fields(e.line)
	for i, arg := range args {
		args[i] = s.expand(arg)
	}
	cmd := exec.CommandContext(s.t.Context(), s.program, args...)
	cmd.Dir = s.dir
	cmd.Env = env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // It cannot reach the terminal of whoever runs the test.
	return cmd
}

// toPipe returns what an example prints to a pipe, as soon as that has the awaited text.
func (s *stage) toPipe(e screenExample) string {
	var out []byte
	awaited := regexp.MustCompile(e.awaits)
	defer func() {
		if !awaited.Match(out) {
			s.t.Logf("%s has printed:\n%s", e.line, out)
		}
	}()
	testenv.Await(s.t, e.awaits, func() bool {
		out, _ = s.command(e).CombinedOutput() // The run on the terminal checks the exit status.
		return awaited.Match(out)
	})
	return string(out)
}

// terminalRun is an example that runs with all three streams on a terminal of its own.
type terminalRun struct {
	screenExample
	cmd   *exec.Cmd
	ended chan struct{} // closed when the process has ended and its output is complete

	mu     sync.Mutex
	output bytes.Buffer // guarded by mu
}

// start starts an example on a new terminal. The process is killed when the test ends.
func (s *stage) start(e screenExample) *terminalRun {
	master, slave := termtest.Open(s.t)
	if err := unix.IoctlSetWinsize(int(slave.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 50, Col: screenColumns}); err != nil {
		s.t.Fatal(err)
	}
	r := &terminalRun{screenExample: e, cmd: s.command(e), ended: make(chan struct{})}
	r.cmd.Stdin, r.cmd.Stdout, r.cmd.Stderr = slave, slave, slave
	if err := r.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	_ = slave.Close()
	go func() {
		defer close(r.ended)
		_, _ = io.Copy(&typist{run: r, keyboard: master}, master) // It fails when the process closes the terminal.
		_ = r.cmd.Wait()                                          // ProcessState has the result.
		_ = master.Close()
	}()
	s.t.Cleanup(func() { <-r.ended })
	return r
}

// typist collects the output of a run, and answers each question with yes.
type typist struct {
	run      *terminalRun
	keyboard io.Writer
	answers  int
}

func (t *typist) Write(text []byte) (int, error) {
	t.run.mu.Lock()
	defer t.run.mu.Unlock()
	t.run.output.Write(text)
	if bytes.Count(t.run.output.Bytes(), []byte("[y/N]")) > t.answers {
		t.answers++
		_, _ = io.WriteString(t.keyboard, "y\n") // The process may have ended.
	}
	return len(text), nil
}

// screen returns the bytes that the terminal has received so far.
func (r *terminalRun) screen() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.output.String()
}

func (r *terminalRun) hasEnded() bool {
	select {
	case <-r.ended:
		return true
	default:
		return false
	}
}

// see waits until the screen matches a pattern, in which a space stands for any white space, and returns
// the match. The named groups of the pattern become variables.
func (s *stage) see(r *terminalRun, pattern string) string {
	compiled := regexp.MustCompile("(?ms)" + strings.ReplaceAll(pattern, " ", `\s+`))
	var found []string
	defer func() {
		if found == nil {
			s.t.Fatalf("lp2pnode %s: want %s, got:\n%s", r.line, pattern, visibleText(r.screen()))
		}
	}()
	testenv.Await(s.t, pattern, func() bool {
		hasEnded := r.hasEnded()
		found = compiled.FindStringSubmatch(visibleText(r.screen()))
		return found != nil || hasEnded
	})
	for i, value := range found {
		if name := compiled.SubexpNames()[i]; name != "" {
			s.values[name] = value
		}
	}
	return first(found)
}

// serveAgent runs an ssh-agent whose only key has the comment clerk.
func (s *stage) serveAgent() {
	keyring := agentserver.NewKeyring()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	if err := keyring.Add(agentserver.AddedKey{PrivateKey: key, Comment: "clerk"}); err != nil {
		s.t.Fatal(err)
	}
	listener, err := net.Listen("unix", filepath.Join(s.dir, "agent"))
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_ = agentserver.ServeAgent(keyring, conn) // It ends with the connection.
			}()
		}
	}()
}

// writePolicy writes trial.policy, which trusts the transparency log in www without any witness.
func (s *stage) writePolicy() {
	key, err := os.ReadFile(filepath.Join(s.dir, "www", "log.vkey"))
	if err != nil {
		s.t.Fatal(err)
	}
	write(s.t, filepath.Join(s.dir, "trial.policy"), "log "+strings.TrimSpace(string(key))+"\nquorum none\n")
}

// moveNodeKey moves the key of the stopped validator in the directory data to the new directory data-2.
func (s *stage) moveNodeKey() {
	to := filepath.Join(s.dir, "data-2")
	if err := errors.Join(os.Mkdir(to, 0o700), os.Rename(filepath.Join(s.dir, "data", "node.key"), filepath.Join(to, "node.key"))); err != nil {
		s.t.Fatal(err)
	}
}
