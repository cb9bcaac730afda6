package system_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestSecondSignalStopsAtOnce checks that a second signal stops a node that still answers a
// request. The exit status is that of an interruption.
func TestSecondSignalStopsAtOnce(t *testing.T) {
	tier.Need(t, tier.Processes)
	node := start(t, "node", "--mine=false")
	addr := strings.TrimPrefix(node.API.URL(), "http://")
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	// The node waits for a body that never comes.
	fmt.Fprintf(conn, "POST /v1/transactions HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: 300\r\nExpect: 100-continue\r\n\r\n", addr)
	if line, err := bufio.NewReader(conn).ReadString('\n'); err != nil || !strings.Contains(line, " 100 ") {
		t.Fatalf("want a request for the body, got %q, %v", line, err)
	}
	for range 2 {
		if err := node.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		node.await("its API to be closed", func() bool {
			c, err := net.Dial("tcp", addr)
			if err == nil {
				_ = c.Close()
			}
			return err != nil
		})
	}
	if code := exitCode(node.Wait()); code != 130 {
		t.Errorf("want exit status 130, got %d", code)
	}
}

func TestNodeLogsTheSignal(t *testing.T) {
	tier.Need(t, tier.Processes)
	for signal, name := range map[os.Signal]string{syscall.SIGTERM: "terminated", os.Interrupt: "interrupt"} {
		node := start(t, name, "--mine=false")
		if err := node.Signal(signal); err != nil {
			t.Fatal(err)
		}
		if err := node.Wait(); err != nil {
			t.Errorf("want exit status 0, got %v", err)
		}
		if log := node.Log(); strings.Count(log, "msg=stopping signal="+name+"\n") != 1 || !strings.Contains(log, "level=INFO msg=stopping") {
			t.Errorf("want one log line with the signal %s, got\n%s", name, log)
		}
	}
}

// TestTwoSignalsAtOnceStopCleanly covers timeout(1), which signals a process and then its
// group.
func TestTwoSignalsAtOnceStopCleanly(t *testing.T) {
	tier.Need(t, tier.Processes)
	node := start(t, "node", "--mine=false")
	began := time.Now()
	for _, signal := range []os.Signal{syscall.SIGTERM, os.Interrupt} {
		if err := node.Signal(signal); err != nil {
			t.Fatal(err)
		}
	}
	if err := node.Wait(); exitCode(err) == 130 && time.Since(began) >= time.Second {
		t.Skip("the node needed over a second to stop, so the second signal counted")
	} else if err != nil {
		t.Errorf("want exit status 0, got %v", err)
	}
	if _, err := os.Stat(filepath.Join(node.Dir, "node.json")); !os.IsNotExist(err) {
		t.Errorf("want an unlocked directory, got %v", err)
	}
}

// manager reads the notifications that systemd would get.
type manager struct {
	t    *testing.T
	conn *net.UnixConn
}

// listenAsSystemd opens the socket on which the test's processes notify systemd.
func listenAsSystemd(t *testing.T) *manager {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return &manager{t, conn}
}

// await waits for a message that contains all these words, and returns it.
func (m *manager) await(words ...string) string {
	m.t.Helper()
	if err := m.conn.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
		m.t.Fatal(err)
	}
	buffer := make([]byte, 4096)
	for {
		n, err := m.conn.Read(buffer)
		if err != nil {
			m.t.Fatalf("no message with %v: %v", words, err)
		}
		message, all := string(buffer[:n]), true
		for _, w := range words {
			all = all && strings.Contains(message, w)
		}
		if all {
			return message
		}
	}
}

// TestSystemdIsNotifiedOfTheState reads the notifications from start to stop.
func TestSystemdIsNotifiedOfTheState(t *testing.T) {
	tier.Need(t, tier.Processes)
	m := listenAsSystemd(t)
	t.Setenv("WATCHDOG_USEC", "300000")
	node := start(t, "node", "--mine=false")
	m.await("READY=1", "STATUS=height 0, 0 peers, ready")
	for range 3 {
		m.await("WATCHDOG=1", "STATUS=height 0")
	}
	if err := node.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	m.await("RELOADING=1", "MONOTONIC_USEC=")
	m.await("READY=1")
	if err := node.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	m.await("STOPPING=1")
	if err := node.Wait(); err != nil {
		t.Errorf("want exit status 0, got %v", err)
	}
}

// TestSystemdStatusNamesTheProblem starts a node that cannot reach its peers. It is alive, but
// not ready.
func TestSystemdStatusNamesTheProblem(t *testing.T) {
	tier.Need(t, tier.Processes)
	m := listenAsSystemd(t)
	t.Setenv("WATCHDOG_USEC", "300000")
	start(t, "node", "--mine=false", "--bootstrap", "/ip4/127.0.0.1/tcp/1")
	m.await("WATCHDOG=1", "not ready: peers: none connected")
}

// TestHangupReloadsTheConfiguration sends SIGHUP. The node applies the settings that it can
// change while it runs, and names the others. A mistake in the file changes nothing.
func TestHangupReloadsTheConfiguration(t *testing.T) {
	tier.Need(t, tier.Processes)
	other := start(t, "other", "--mine=false")
	file := filepath.Join(t.TempDir(), "node.toml")
	write := func(lines ...string) {
		t.Helper()
		if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("mine = false")
	node := start(t, "node", "--config", file)
	hangUp := func(want ...string) {
		t.Helper()
		if err := node.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		node.await("these words in its log: "+strings.Join(want, ", "), func() bool {
			for _, words := range want {
				if !strings.Contains(node.Log(), words) {
					return false
				}
			}
			return true
		})
	}

	write("mine = false", `bootstrap = ["`+other.Addr()+`"]`, `log-level = "debug"`, "min-fee = 7", "min-free-mib = 1", "max-hashrate = 9", "miner-threads = 2")
	hangUp(`changed="[bootstrap max-hashrate min-fee min-free-mib log-level]"`,
		`msg="restart the node to apply this setting" setting=miner-threads in_force=1 configured=2`)
	node.await("the new bootstrap entry", func() bool { return node.status().Peers == 1 })
	node.await("lines of the new level", func() bool { return strings.Contains(node.Log(), "level=DEBUG") })
	var pool struct {
		MinFee uint64 `json:"min_fee"`
	}
	if err := node.get("/v1/pool?size=1000", &pool); err != nil || pool.MinFee != 7 {
		t.Errorf("want a minimum fee of 7, got %+v, %v", pool, err)
	}

	write("mine = false", "max-hashrate = -1")
	hangUp("configuration not reloaded", "node.toml:2: max-hashrate: want a number of hashes per second")
	write("mine = false", "nonsense = 1")
	hangUp(`node.toml:2: unknown key \"nonsense\"`)
	node.Stop()
}

// TestHeapHasALimit checks the limit of the profile, which GOMEMLIMIT overrides.
func TestHeapHasALimit(t *testing.T) {
	tier.Need(t, tier.Processes)
	cgo, err := exec.CommandContext(t.Context(), "go", "env", "CGO_ENABLED").Output()
	if err != nil {
		t.Fatal(err)
	}
	var cache float64
	if strings.TrimSpace(string(cgo)) == "0" { // The store's cache is in the heap then.
		cache = 64 << 20
	}
	for _, row := range []struct {
		env, profile string
		want         float64
	}{
		{"", "laptop", 144<<20 + cache},
		{"300MiB", "laptop", 300 << 20},
	} {
		t.Setenv("GOMEMLIMIT", row.env)
		n := start(t, "node", "--mine=false", "--profile", row.profile)
		if got := n.metric("go_gc_gomemlimit_bytes"); got != row.want {
			t.Errorf("profile %s and GOMEMLIMIT=%s: want a limit of %.0f bytes, got %.0f", row.profile, row.env, row.want, got)
		}
		n.Stop()
	}
}

// TestRequestsByHostNameNeedTheTokenToWrite sends requests with a name from --hosts. They
// can read, and write with the token. Other names are refused.
func TestRequestsByHostNameNeedTheTokenToWrite(t *testing.T) {
	tier.Need(t, tier.Processes)
	node := start(t, "node", "--mine=false", "--hosts", "node.example.org")
	secret, err := os.ReadFile(filepath.Join(node.Dir, "api.token"))
	if err != nil {
		t.Fatal(err)
	}
	token := strings.TrimSpace(string(secret))
	for _, row := range []struct {
		method, path, host, token string
		want                      int
	}{
		{http.MethodGet, "/v1/status", "node.example.org", "", http.StatusOK},
		{http.MethodGet, "/v1/status", "other.example.org", token, http.StatusForbidden},
		{http.MethodPost, "/v1/admin/bans", "node.example.org", "", http.StatusUnauthorized},
		{http.MethodPost, "/v1/admin/bans", "node.example.org", "x" + token, http.StatusUnauthorized},
		{http.MethodPost, "/v1/admin/bans", "node.example.org", token, http.StatusUnprocessableEntity}, // {} names no peer
	} {
		req, err := http.NewRequestWithContext(t.Context(), row.method, node.API.URL()+row.path, strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		req.Host = row.host
		req.Header.Set("Content-Type", "application/json")
		if row.token != "" {
			req.Header.Set("Authorization", "Bearer "+row.token)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != row.want {
			t.Errorf("%s %s as %s: want %d, got %s", row.method, row.path, row.host, row.want, resp.Status)
		}
	}
}
