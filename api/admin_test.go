package api

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/prometheus/client_golang/prometheus"
)

func TestBackupIsVerifiedAndHasNoSecrets(t *testing.T) {
	cfg := toyConfig()
	cfg.DataDir = t.TempDir()
	n := openNode(t, cfg)
	n.grow(t, n.ledger.Tip(), "", 20)
	_, c := serve(t, n)
	dir := filepath.Join(t.TempDir(), "new", "backup")
	b, err := c.Backup(t.Context(), dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	if tip := n.ledger.Tip(); b.Height != 20 || b.Tip != tip.Tip.Hash || b.Work != tip.Work || b.ChainID != "toy" || b.Genesis != n.Rules().Genesis().Hash {
		t.Errorf("want the tip in the backup, got %+v", b)
	}
	for _, secret := range []string{"node.key", "api.token", "peers.json", "node.json"} {
		if _, err := os.Stat(filepath.Join(dir, secret)); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s is in the backup: %v", secret, err)
		}
	}
	var problem *client.Problem
	if _, err := c.Backup(t.Context(), dir, nil); !errors.As(err, &problem) || problem.Status != 422 || !strings.Contains(problem.Detail, "not empty") {
		t.Errorf("a second backup to the same directory: got %v", err)
	}
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Backup(t.Context(), file, nil); !errors.As(err, &problem) || problem.Status != 422 {
		t.Errorf("a backup to a file: got %v", err)
	}
	if kept, err := os.ReadFile(file); err != nil || string(kept) != "mine" {
		t.Errorf("the file is now %q, %v", kept, err)
	}
	if _, err := c.Backup(t.Context(), "relative", nil); !errors.As(err, &problem) || !strings.Contains(problem.Detail, "absolute") {
		t.Errorf("a backup to a relative path: got %v", err)
	}
	restored, err := node.Restore(t.Context(), vfs.Default, dir, filepath.Join(t.TempDir(), "restored"), nil)
	if err != nil || restored.Tip != b.Tip {
		t.Errorf("restored %+v, %v", restored, err)
	}
}

// serveTask returns a client of a server that runs task for every request.
func serveTask(t *testing.T, task func(context.Context, node.Progress) error) *client.Client {
	t.Helper()
	h := adminHandlers{log: slog.New(slog.DiscardHandler)}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // as Server does, since r's context ends with the client only after that
		h.runTask("test", func(ctx context.Context, progress node.Progress) (*client.TaskProgress, error) {
			return &client.TaskProgress{}, task(ctx, progress)
		}).Body(humago.NewContext(nil, r, w))
	}))
	t.Cleanup(server.Close)
	return client.New(server.URL)
}

func TestVerifyReportsDamage(t *testing.T) {
	n := newNode(t)
	n.grow(t, n.ledger.Tip(), "", 20)
	_, c := serve(t, n)
	if err := c.Verify(t.Context(), nil); err != nil {
		t.Errorf("an intact node: %v", err)
	}
	damage := errors.New("height 7: damaged row body ab")
	c = serveTask(t, func(context.Context, node.Progress) error { return damage })
	var failed *client.TaskError
	if err := c.Verify(t.Context(), nil); !errors.As(err, &failed) || failed.Detail != damage.Error() {
		t.Errorf("want the damage, got %v", err)
	}
	c = serveTask(t, func(context.Context, node.Progress) error { return node.ErrBusy })
	var p *client.Problem
	if err := c.Verify(t.Context(), nil); !errors.As(err, &p) || p.Status != http.StatusConflict {
		t.Errorf("while another task runs: got %v", err)
	}
}

func TestTaskStopsWhenTheClientDisconnects(t *testing.T) {
	begun, ended := make(chan struct{}), make(chan struct{})
	c := serveTask(t, func(ctx context.Context, _ node.Progress) error {
		close(begun)
		<-ctx.Done()
		close(ended)
		return ctx.Err()
	})
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- c.Verify(ctx, nil) }()
	<-begun
	cancel()
	if err := <-done; !errors.Is(err, context.Canceled) {
		t.Errorf("want context.Canceled, got %v", err)
	}
	<-ended
}

func TestClientReadsProgress(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/x-ndjson")
		enc := json.NewEncoder(w)
		_ = enc.Encode(client.TaskProgress{Done: 1, Total: 2})
		_ = enc.Encode(client.TaskProgress{Done: 2, Total: 2})
		if strings.HasSuffix(r.URL.Path, "verify") {
			_ = enc.Encode(client.TaskProgress{Finished: true})
		}
	}))
	t.Cleanup(server.Close)
	c := client.New(server.URL)
	var seen [][2]uint64
	if err := c.Verify(t.Context(), func(done, total uint64) { seen = append(seen, [2]uint64{done, total}) }); err != nil || len(seen) != 2 || seen[1] != [2]uint64{2, 2} {
		t.Errorf("got %v, %v", seen, err)
	}
	if _, err := c.Backup(t.Context(), "/x", nil); err == nil || !strings.Contains(err.Error(), "whether the node has stopped") {
		t.Errorf("an incomplete response: got %v", err)
	}
}

// series returns a node's metrics, by name and labels.
func series(t *testing.T, url string) map[string]string {
	t.Helper()
	resp, body := call(t, http.MethodGet, url+"/metrics")
	if kind := resp.Header.Get("Content-Type"); resp.StatusCode != http.StatusOK || !strings.HasPrefix(kind, "text/plain") {
		t.Fatalf("got %s of type %s", resp.Status, kind)
	}
	all := map[string]string{}
	for line := range strings.Lines(string(body)) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok && !strings.HasPrefix(line, "#") {
			if at := strings.LastIndex(line, "} "); at > 0 {
				name, value = line[:at+1], strings.TrimSpace(line[at+2:])
			}
			all[name] = value
		}
	}
	return all
}

func requireSeries(t *testing.T, got map[string]string, want map[string]string) {
	t.Helper()
	for name, value := range want {
		if got[name] != value {
			t.Errorf("%s: want %q, got %q", name, value, got[name])
		}
	}
}

func TestMetricsIncludeTheAPI(t *testing.T) {
	n := newNode(t)
	n.grow(t, n.ledger.Tip(), "", 2)
	n.add(t, n.sign(1, chain.Transaction{Data: "a record"}))
	url, _ := serve(t, n)
	call(t, http.MethodGet, url+"/v1/status")
	call(t, http.MethodGet, url+"/nowhere")
	requireSeries(t, series(t, url), map[string]string{
		"lp2pnode_height_blocks":                       "2",
		"lp2pnode_pool_transactions":                   "1",
		`lp2pnode_blocks_adopted_total{origin="sync"}`: "2",
		`lp2pnode_check_ok{check="peers"}`:             "1",
		`lp2pnode_api_requests_total{class="2xx"}`:     "1",
		`lp2pnode_api_requests_total{class="4xx"}`:     "1",
		"lp2pnode_api_event_streams":                   "0",
	})
	resp, err := http.Get(url + "/v1/events")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if _, err := bufio.NewReader(resp.Body).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	requireSeries(t, series(t, url), map[string]string{"lp2pnode_api_event_streams": "1"})
}

// TestNodesDoNotShareARegistry also checks that they do not use the registry of the process.
func TestNodesDoNotShareARegistry(t *testing.T) {
	a, b := newNode(t), newNode(t)
	a.grow(t, a.ledger.Tip(), "", 3)
	urlA, _ := serve(t, a)
	urlB, _ := serve(t, b)
	commits := `lp2pnode_store_operation_seconds_count{operation="commit"}`
	requireSeries(t, series(t, urlA), map[string]string{"lp2pnode_height_blocks": "3", commits: "3"})
	requireSeries(t, series(t, urlB), map[string]string{"lp2pnode_height_blocks": "0", commits: "0"})
	families, err := prometheus.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		unavoidable := strings.HasPrefix(f.GetName(), "libp2p_eventbus_") // libp2p's blank host always uses the process's registry
		if strings.HasPrefix(f.GetName(), "lp2pnode_") || strings.HasPrefix(f.GetName(), "libp2p_") && !unavoidable {
			t.Errorf("%s is in the registry of the process", f.GetName())
		}
	}
}

func TestLibp2pMetricsAreInTheSameRegistry(t *testing.T) {
	for _, wanted := range []bool{true, false} {
		cfg := toyConfig()
		cfg.Metrics = wanted
		url, _ := serve(t, openNode(t, cfg))
		_, body := call(t, http.MethodGet, url+"/metrics")
		if got := bytes.Contains(body, []byte("\nlibp2p_")); got != wanted {
			t.Errorf("want libp2p's metrics %t, got %t", wanted, got)
		}
	}
}

func TestStatusDescribesTheNode(t *testing.T) {
	n := newNode(t)
	states := n.grow(t, n.ledger.Tip(), "", 3)
	_, c := serve(t, n)
	s, err := c.Status(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	tip := states[3]
	switch {
	case s.ChainID != "toy" || s.Genesis != n.Rules().Genesis().Hash:
		t.Errorf("got chain %s, %s", s.ChainID, s.Genesis)
	case s.Height != 3 || s.Tip != tip.Tip.Hash || s.Work != tip.Work || s.TipTimestamp != tip.Tip.Timestamp || s.Difficulty != 2:
		t.Errorf("want tip %+v, got %+v", tip.Tip, s)
	case s.PeerID != n.ID() || s.Agent != n.Agent() || !s.Started.Equal(n.Started()):
		t.Errorf("got %+v", s)
	case s.Mining || s.Hashrate != 0 || s.Peers != 0 || !s.Synced:
		t.Errorf("a node without peers that does not mine: got %+v", s)
	case s.Addresses == nil:
		t.Error("want an empty list of addresses, got null")
	}
}

// passedChecks returns which checks have passed with a detail.
func passedChecks(h *client.Health) map[string]bool {
	passed := map[string]bool{}
	for _, check := range h.Checks {
		passed[check.Name] = check.OK && check.Detail != ""
	}
	return passed
}

func TestReadinessReportsEveryCheck(t *testing.T) {
	url, c := serve(t, newNode(t))
	health, err := c.Ready(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	good := passedChecks(health)
	for _, name := range []string{"peers", "tip", "sync", "disk", "clock", "store"} {
		if !good[name] {
			t.Errorf("want %s to pass with a detail, got %+v", name, health.Checks)
		}
	}
	if resp, _ := call(t, http.MethodGet, url+"/readyz"); !health.OK || resp.StatusCode != http.StatusOK {
		t.Errorf("want a ready node, got %s %+v", resp.Status, health)
	}
}

// TestNodeWithoutPeersIsAliveButNotReady matters because a restart would not help.
func TestNodeWithoutPeersIsAliveButNotReady(t *testing.T) {
	url, c := serve(t, newNode(t, "/ip4/127.0.0.1/tcp/1")) // no node listens there
	health, err := c.Ready(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if good := passedChecks(health); health.OK || good["peers"] || !good["store"] {
		t.Errorf("want only the check of peers to fail, got %+v", health)
	}
	for path, want := range map[string]int{"/readyz": http.StatusServiceUnavailable, "/livez": http.StatusOK} {
		if resp, body := call(t, http.MethodGet, url+path); resp.StatusCode != want {
			t.Errorf("%s: want %d, got %s %s", path, want, resp.Status, body)
		}
	}
}

func TestStatusCountsWaitingTransactions(t *testing.T) {
	n := newNode(t)
	_, c := serve(t, n)
	for nonce := range uint64(2) {
		n.add(t, n.sign(1, chain.Transaction{Data: "a record", Nonce: nonce}))
	}
	if s, err := c.Status(t.Context()); err != nil || s.Pool != 2 {
		t.Errorf("want 2 waiting, got %+v, %v", s, err)
	}
}

func TestOnlyLocalProgramsSeeTheDataDirectory(t *testing.T) {
	cfg := toyConfig()
	cfg.DataDir = t.TempDir()
	url, c := serve(t, openNode(t, cfg))
	if s, err := c.Status(t.Context()); err != nil || s.DataDir != cfg.DataDir {
		t.Errorf("on this machine: want %s, got %+v, %v", cfg.DataDir, s, err)
	}
	if _, body := call(t, http.MethodGet, url+"/v1/status", "X-Forwarded-For: 192.0.2.1"); !bytes.Contains(body, []byte(`"height"`)) || bytes.Contains(body, []byte("data_dir")) {
		t.Errorf("through a proxy: got %s", body)
	}
	cfg.DataDir = t.TempDir()
	url, _ = serveApp(t, openNode(t, cfg))
	if _, body := call(t, http.MethodGet, url+"/v1/status", fromApp); !bytes.Contains(body, []byte(`"height"`)) || bytes.Contains(body, []byte("data_dir")) {
		t.Errorf("for a web page: got %s", body)
	}
}
