package system_test

import (
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/tlsfile/tlstest"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

func awaitPage(t *testing.T, host, path, part string) {
	t.Helper()
	nodetest.Await(t, part+" in "+path, func() bool { return strings.Contains(pageAt(host, path), part) })
}

// TestServicesAnswerProbesWhileTheyStart also lets a certificate expire at both services that can have one.
func TestServicesAnswerProbesWhileTheyStart(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	dir, node, gateway := t.TempDir(), freeHostPort(t), freeHostPort(t)
	path := func(name string) string { return filepath.Join(dir, name) }
	tlstest.Write(t, path("cert"), path("key"), time.Now().Add(time.Hour))
	start := func(args ...string) {
		cmd := exec.Command("lp2pnode", append(args, "--api", node, "--tls-cert", path("cert"), "--tls-key", path("key"))...)
		cmd.Stderr = &lockedBuffer{}
		startKillable(t, cmd)
	}
	start("serve", "--data-dir", homeWith(t, keys.Generate()), "--address", gateway, "--token-file", path("token"), "--timeout", "5m")
	awaitPage(t, gateway, "/livez", `"ok":true`)
	awaitPage(t, gateway, "/readyz", "waiting for the node")
	answer := make(chan string, 1)
	go func() {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+gateway+"/v1/records", strings.NewReader(`{"text":"early"}`))
		request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(textOf(path("token"))))
		request.Header.Set("Idempotency-Key", "early")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			answer <- err.Error()
			return
		}
		defer response.Body.Close()
		answer <- response.Status
	}()

	command(t, "genesis", "new", path("genesis.json"), "--consensus", "authority", "--interval", "200ms", "--validator", path("node"))
	start("--data-dir", path("node"), "--genesis", path("genesis.json"), "--listen", "/ip4/127.0.0.1/tcp/0", "--mdns=false", "--reach=false", "--mine-alone")
	if got := <-answer; got != "200 OK" {
		t.Errorf("the request that came during the start got %s", got)
	}

	awaitPage(t, node, "/v1/status", "tls_expiring")
	awaitPage(t, gateway, "/readyz", "tls_expiring")
	tlstest.Write(t, path("cert"), path("key"), time.Now().Add(-time.Second))
	for _, host := range []string{node, gateway} {
		awaitPage(t, host, "/readyz", "tls_expired")
	}
	awaitPage(t, node, "/metrics", `lp2pnode_problem{code="tls_expired"} 1`)
	awaitPage(t, gateway, "/metrics", "lp2pnode_serve_tls_certificate_expired 1")
	tlstest.Write(t, path("cert"), path("key"), time.Now().AddDate(1, 0, 0))
	awaitPage(t, gateway, "/readyz", `{"ok":true`)
}

func TestNodeAnswersProbesWhileItWaitsForItsChain(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	api := freeHostPort(t)
	startKillable(t, exec.Command("lp2pnode", "--data-dir", t.TempDir(), "--api", api, "--bootstrap", fmt.Sprint(silent.Addr()),
		"--listen", "/ip4/127.0.0.1/tcp/0", "--mdns=false", "--reach=false", "--mine=false"))
	awaitPage(t, api, "/readyz", "asking the bootstrap peers")
	awaitPage(t, api, "/livez", `"ok":true`)
	if status := pageAt(api, "/v1/status"); !strings.Contains(status, `"chain_id"`) {
		t.Errorf("the request that came during the start got %q", status)
	}
}

func TestStartingGatewayAnswersAfterItsTimeout(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	gateway := freeHostPort(t)
	startKillable(t, exec.Command("lp2pnode", "serve", "--data-dir", homeWith(t, keys.Generate()), "--api", freeHostPort(t),
		"--address", gateway, "--token-file", filepath.Join(t.TempDir(), "token"), "--timeout", "1s"))
	awaitPage(t, gateway, "/livez", `"ok":true`)
	response, err := http.Post("http://"+gateway+"/v1/records", "application/json", strings.NewReader(`{"text":"early"}`))
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusServiceUnavailable || response.Header.Get("Retry-After") == "" {
		t.Errorf("want status 503 with Retry-After, got %s and %v", response.Status, response.Header)
	}
}
