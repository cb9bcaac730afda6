package system_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lp2pnode/lp2pnode/internal/termtest"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestServicesDoNotDependOnStandardError runs the four services with each kind of standard error. SIGHUP
// makes each of them write a line. Status 0 after SIGTERM shows that a service has stopped in order.
func TestServicesDoNotDependOnStandardError(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	cases := map[string]func(*testing.T){
		"never read": func(t *testing.T) {
			_, stderr := fullPipe(t)
			startServices(t, nil, stderr).workAndStop()
		},
		"never read and shared with standard output": func(t *testing.T) {
			_, both := fullPipe(t)
			startServices(t, both, both).workAndStop()
		},
		"read slowly": func(t *testing.T) {
			reader, stderr := fullPipe(t)
			go func() {
				for range time.Tick(100 * time.Millisecond) {
					if _, err := reader.Read(make([]byte, 100)); err != nil {
						return
					}
				}
			}()
			startServices(t, nil, stderr).workAndStop()
		},
		"closed": func(t *testing.T) {
			reader, stderr := fullPipe(t)
			if err := reader.Close(); err != nil {
				t.Fatal(err)
			}
			s := startServices(t, nil, stderr)
			s.workAndStop(s.awaitDroppedLines)
		},
		"on a full disk": func(t *testing.T) {
			both, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
			if err != nil {
				t.Fatal(err)
			}
			defer both.Close()
			s := startServices(t, both, both)
			s.workAndStop(s.awaitDroppedLines)
		},
		"healthy":                      healthyReaderGetsTheLastLines,
		"stuck along with the results": stuckServiceEndsAfterSIGTERM,
		"a terminal that is closed":    closedTerminalStopsAService,
	}
	var running sync.WaitGroup // The cases mostly wait, so they all run at once.
	for name, run := range cases {
		running.Go(func() { t.Run(name, run) })
	}
	running.Wait()
}

func healthyReaderGetsTheLastLines(t *testing.T) {
	log := &lockedBuffer{}
	startServices(t, nil, log).workAndStop(func() {
		nodetest.Await(t, "an answer of each service to SIGHUP", func() bool {
			return strings.Count(log.String(), "ignoring SIGHUP") == 3 && strings.Contains(log.String(), "configuration reloaded")
		})
	})
	for _, want := range []string{`"level":"WARN","msg":"ignoring SIGHUP`, `"msg":"stopping"`} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("want %s in\n%s", want, log)
		}
	}
	out, err := exec.Command("lp2pnode", "serve", "--data-dir", t.TempDir()).CombinedOutput()
	if exitCode(err) != 2 || !strings.Contains(string(out), "--token-file is missing") {
		t.Errorf("want the error with which a service ends, got %v and %q", err, out)
	}
}

// stuckServiceEndsAfterSIGTERM blocks the publisher in printing its key, which must not be dropped.
func stuckServiceEndsAfterSIGTERM(t *testing.T) {
	_, stdout := fullPipe(t)
	_, stderr := fullPipe(t)
	key := filepath.Join(t.TempDir(), "key")
	cmd := publisherWithoutNode(t, "--log-key", key)
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	startKillable(t, cmd)
	nodetest.Await(t, "the key of the log", func() bool { return textOf(key) != "" })
	sendSignal(t, syscall.SIGTERM, cmd)
	requireExit(t, 130, cmd)
}

func closedTerminalStopsAService(t *testing.T) {
	master, slave := termtest.Open(t)
	log := &lockedBuffer{}
	args := append([]string{"--default-signal=HUP"}, publisherWithoutNode(t).Args...) // in case the tests run under nohup
	cmd := exec.Command("env", args...)
	cmd.Stdin = slave
	cmd.Stderr = log
	startKillable(t, cmd)
	awaitMatch(t, log, "(trying again)")
	sendSignal(t, syscall.SIGHUP, cmd)
	awaitMatch(t, log, "(ignoring SIGHUP)")
	if err := master.Close(); err != nil {
		t.Fatal(err)
	}
	sendSignal(t, syscall.SIGHUP, cmd)
	requireExit(t, 0, cmd)
}

func publisherWithoutNode(t *testing.T, flags ...string) *exec.Cmd {
	args := []string{"checkpoint", "publish", t.TempDir(), "--origin", logOrigin, "--api", freeHostPort(t), "--data-dir", t.TempDir()}
	return exec.Command("lp2pnode", append(args, flags...)...)
}

// fullPipe returns a pipe to which nothing more can be written until it is read.
func fullPipe(t *testing.T) (reader, writer *os.File) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = reader.Close() // The test may have closed it.
		_ = writer.Close()
	})
	size, err := unix.FcntlInt(writer.Fd(), unix.F_GETPIPE_SZ, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := writer.Write(make([]byte, size)); err != nil {
		t.Fatal(err)
	}
	return reader, writer
}

func freeHostPort(t testing.TB) string {
	parts := strings.Split(freeAddr(t), "/")
	return parts[2] + ":" + parts[4]
}

func sendSignal(t *testing.T, signal syscall.Signal, commands ...*exec.Cmd) {
	for _, cmd := range commands {
		if err := cmd.Process.Signal(signal); err != nil {
			t.Fatalf("%s: %v", cmd, err)
		}
	}
}

// requireExit waits for the end of commands, and kills any that hangs.
func requireExit(t *testing.T, status int, commands ...*exec.Cmd) {
	for _, cmd := range commands {
		hung := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
		err := cmd.Wait()
		hung.Stop()
		if cmd.ProcessState.ExitCode() != status {
			t.Errorf("%s: want status %d, got %v", cmd, status, err)
		}
	}
}

// services is a sole validator with a gateway, a log follower and a publisher.
type services struct {
	t                        *testing.T
	dir                      string
	node, gateway, publisher string // their addresses
	commands                 []*exec.Cmd
	records                  int
}

func startServices(t *testing.T, stdout, stderr io.Writer) *services {
	s := &services{t: t, dir: t.TempDir(), node: freeHostPort(t), gateway: freeHostPort(t), publisher: freeHostPort(t)}
	command(t, "genesis", "new", s.path("genesis.json"), "--consensus", "authority", "--interval", "200ms", "--validator", s.path("node"))
	start := func(args ...string) {
		cmd := exec.Command("lp2pnode", append(args, "--api", s.node)...)
		cmd.Stdout = stdout
		cmd.Stderr = stderr
		startKillable(t, cmd)
		s.commands = append(s.commands, cmd)
	}
	start("--data-dir", s.path("node"), "--genesis", s.path("genesis.json"), "--listen", "/ip4/127.0.0.1/tcp/0",
		"--mdns=false", "--reach=false", "--mine-alone", "--log-format", "json")
	nodetest.Await(t, "the node", func() bool { return pageAt(s.node, "/v1/status") != "" })
	start("serve", "--data-dir", homeWith(t, keys.Generate()), "--address", s.gateway, "--token-file", s.path("token"), "--log-format", "json")
	start("record", s.path("app.log"), "--lines", "--follow", "--receipt", s.path("app.jsonl"), "--data-dir", homeWith(t, keys.Generate()))
	start("checkpoint", "publish", s.path("www"), "--origin", logOrigin, "--interval", "1s", "--metrics", s.publisher, "--data-dir", t.TempDir())
	nodetest.Await(t, "the gateway", func() bool { return pageAt(s.gateway, "/metrics") != "" })
	return s
}

func (s *services) path(name string) string { return filepath.Join(s.dir, name) }

// pageAt returns the body of a response, or "" if there is none.
func pageAt(host, path string) string {
	response, err := http.Get("http://" + host + path)
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}

// workAndStop checks that all services work before and after SIGHUP, and end after SIGTERM.
func (s *services) workAndStop(afterHangup ...func()) {
	s.work()
	sendSignal(s.t, syscall.SIGHUP, s.commands...)
	for _, check := range afterHangup {
		check()
	}
	s.work()
	sendSignal(s.t, syscall.SIGTERM, s.commands...)
	requireExit(s.t, 0, s.commands...)
}

// work waits for a receipt from the gateway, one from the follower, and a new checkpoint.
func (s *services) work() {
	s.records++
	text := fmt.Sprint("record-", s.records)
	checkpoint := textOf(s.path("www/checkpoint"))
	log, err := os.OpenFile(s.path("app.log"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		s.t.Fatal(err)
	}
	defer log.Close()
	fmt.Fprintln(log, text)
	token := strings.TrimSpace(textOf(s.path("token")))
	nodetest.Await(s.t, "a receipt from the gateway", func() bool {
		status, body, err := postRecord(s.t.Context(), http.DefaultClient, "http://"+s.gateway, token, text, text)
		if err != nil {
			s.t.Fatal(err)
		}
		return status/100 == 2 && json.Valid(body)
	})
	awaitProved(s.t, s.path("app.jsonl"), s.path("app.log"))
	nodetest.Await(s.t, "a new checkpoint", func() bool { return textOf(s.path("www/checkpoint")) != checkpoint })
}

func (s *services) awaitDroppedLines() {
	counted := regexp.MustCompile(`(?m)^lp2pnode_log_lines_dropped_total [1-9]`)
	for _, host := range []string{s.node, s.gateway, s.publisher} {
		nodetest.Await(s.t, "dropped lines in the metrics of "+host, func() bool { return counted.MatchString(pageAt(host, "/metrics")) })
	}
}
