package system_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/defaults"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/internal/tlsfile/tlstest"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// apiUser runs commands in a home directory of their own.
type apiUser struct {
	t    *testing.T
	home string
	env  []string
}

func newAPIUser(t *testing.T, env ...string) *apiUser { return &apiUser{t, t.TempDir(), env} }

// run runs a command, which must end with a status and print something that matches a pattern. It
// returns the last group of the match.
func (u *apiUser) run(status int, pattern, line string) string {
	u.t.Helper()
	cmd := exec.CommandContext(u.t.Context(), "lp2pnode", strings.Fields(line)...)
	cmd.Dir, cmd.Env, cmd.Stdin = u.home, append([]string{"HOME=" + u.home, "LP2P_MDNS=false", "LP2P_REACH=false"}, u.env...), strings.NewReader("a line\n")
	out, err := cmd.CombinedOutput()
	match := regexp.MustCompile(pattern).FindSubmatch(out)
	if exitCode(err) != status || match == nil {
		u.t.Fatalf("%s: want status %d and %q, got %v\n%s", line, status, pattern, err, out)
	}
	return string(match[len(match)-1])
}

func (u *apiUser) keys() string { return filepath.Join(u.home, ".local", "share", "lp2pnode", "keys") }

func (u *apiUser) write(name, text string) string {
	u.t.Helper()
	path := filepath.Join(u.home, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		u.t.Fatal(err)
	}
	return path
}

// startClosedLedger starts the only validator of a chain with the mark of a founded ledger. Its
// operator has the key default, which administers an organisation, and knows only the API's address.
func startClosedLedger(t *testing.T, args ...string) (*process, *apiUser) {
	operator, dir := newAPIUser(t), t.TempDir()
	validator, admin := keys.Generate(), keys.Generate()
	if err := os.WriteFile(filepath.Join(dir, "node.key"), []byte(validator.Text()), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := keys.Open(operator.keys()).Add("default", admin, keys.Passphrase{}); err != nil {
		t.Fatal(err)
	}
	genesis := fastGenesis(t, map[string]any{
		"consensus": "authority", "block_interval_ms": 100, "initial_difficulty": 1, "retarget_window": 0, "reward": 0, "max_block_bytes": 20000,
		"allocations": map[string]any{string(defaults.ClosedMark): 0}, "validators": map[string]any{string(validator.Address()): 1},
		"organisations": map[string]any{"north": admin.Address()},
	})
	node := newProcess(t, "node", dir, append(args, "--genesis", genesis, "--members-only", "--mine-alone", "--reach=false")...)
	node.run()
	operator.env = []string{"LP2P_API=" + strings.TrimPrefix(node.API.URL(), "http://")}
	return node, operator
}

// startServer runs a program until the test ends, and returns the free address that config got for it.
func startServer(t *testing.T, program string, config func(address string) (args []string)) string {
	path, err := exec.LookPath(program)
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/" + program) // not in the PATH of ordinary users
	}
	if err != nil {
		t.Skipf("NOT TESTED: tokens with %s, which is not in PATH; Debian has a package of that name", program)
	}
	address := testenv.FreeAddress()
	cmd := exec.CommandContext(t.Context(), path, config(address)...)
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it
	nodetest.Await(t, program+" listens", func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return address
}

func TestLocalCommandsTakeTheTokenFromTheDataDirectory(t *testing.T) {
	tier.Need(t, tier.Processes)
	certFile, keyFile := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	tlstest.Write(t, certFile, keyFile, time.Now().AddDate(1, 0, 0))
	node, operator := startClosedLedger(t, "--tls-cert", certFile, "--tls-key", keyFile) // which they need not trust
	if err := os.Mkdir(filepath.Join(operator.home, "folder"), 0o700); err != nil {
		t.Fatal(err)
	}
	operator.write("folder/a.txt", "a")
	for _, row := range [][2]string{
		{"status", "height"},
		{"record folder/a.txt --receipt a.json", ""},
		{"verify a.json --file folder/a.txt --current", "^VALID"},
		{"status --ready", "peers +ok"},
		{"record folder --receipt folder.jsonl", ""},
		{"verify folder.jsonl --file folder", "^VALID"},
		{"record --lines --receipt log.jsonl", ""},
		{"find folder/a.txt", "north"},
		{"blocks", "HEIGHT"},
		{"chain verify", ""},
		{"backup " + filepath.Join(operator.home, "backup"), ""},
		{"member list", ""},
		{"doctor --json", "reading from the API needs a token"},
		{"open", `/#once=lp2pr_\w+\n`},
		{"open", `/#once=lp2pr_\w+\n`},
		{"token list", `^NAME +MADE\nlp2pnode-open .*\n$`},
	} {
		operator.run(0, row[1], row[0])
	}
	newAPIUser(t).run(0, "height", "status --data-dir "+node.Dir)
	if log := node.Log(); !strings.Contains(log, "needs a token") || strings.Contains(log, "lp2pr_") {
		t.Errorf("the node has printed:\n%s", log)
	}
}

func TestOnlyReadersWithATokenReadThroughABareNginx(t *testing.T) {
	tier.Need(t, tier.Processes)
	node, operator := startClosedLedger(t)
	proxy := "http://" + startServer(t, "nginx", func(address string) []string {
		operator.write("nginx.conf", fmt.Sprintf(`daemon off; master_process off; pid nginx.pid; events {}
			http { access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
			server { listen %s; location / { proxy_pass %s; } } }`, address, node.API.URL()))
		return []string{"-p", operator.home, "-c", "nginx.conf", "-e", "stderr"}
	})
	stranger := newAPIUser(t, "LP2P_API="+proxy)
	stranger.home = operator.home // even a writer's key does not help
	for _, line := range []string{"status", "blocks", "watch", "record --text x", "open", "token add me", "chain export all.jsonl"} {
		stranger.run(1, "needs a token for reading.*LP2P_TOKEN", line)
	}
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, proxy+"/livez", nil)
	req.Header = http.Header{"Lp2p-Challenge": {"x"}, "Connection": {"Lp2p-Challenge"}}
	if resp, err := http.DefaultClient.Do(req); err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK || resp.Header.Get("Lp2p-Data-Dir") != "" {
		t.Errorf("/livez: got %+v, %v", resp, err)
	}

	operator.run(2, "--url: want a URL", "token add anna --url ledger.example")
	secret := operator.run(0, `(?s)LP2P_TOKEN=.*`+proxy+`/#token=(\w+)\n`, "token add anna --url "+proxy)
	operator.run(1, "there is a token with the name anna", "token add anna")
	anna := newAPIUser(t, "LP2P_API="+proxy, "LP2P_TOKEN="+secret)
	anna.home = operator.home // with a key that may write, and no data directory
	anna.run(0, "", "record --text clerk --receipt r.json")
	anna.run(0, "^VALID", "verify r.json")
	anna.run(0, "/#token="+secret, "open")
	anna.run(1, "a reading token does not allow", "token add friend")
	operator.run(0, "is revoked", "token revoke anna")
	operator.run(1, "there is no token with the name", "token revoke anna")
	anna.run(1, "wrong or revoked", "status")
	anna.run(2, "NOT PROVED", "verify r.json")
	anna.run(0, "^VALID", "verify r.json --api off --genesis "+filepath.Join(node.Dir, "genesis.json"))
}

func TestNodeServesARenewedCertificateWithoutARestart(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	certFile, keyFile := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	tlstest.Write(t, certFile, keyFile, time.Now().Add(-time.Hour))
	node, operator := startClosedLedger(t, "--tls-cert", certFile, "--tls-key", keyFile)
	operator.run(1, "tls +problem +the certificate .* expired", "doctor --tls-cert "+certFile+" --tls-key "+keyFile)
	newAPIUser(t).run(2, "want a certificate in .*; check --tls-cert and --tls-key", "run --listen /ip4/127.0.0.1/tcp/0 --api 127.0.0.1:0 --tls-cert "+certFile)

	secret := operator.run(0, `LP2P_TOKEN=(\w+)`, "token add anna")
	c := client.New("https://" + tlstest.Name) // the node takes the name from its certificate
	c.Token, c.HTTP.Transport = secret, &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: tlstest.Write(t, certFile, keyFile, time.Now().Add(time.Hour))},
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return net.Dial("tcp", strings.TrimPrefix(node.API.URL(), "http://"))
		},
	}
	node.await("the new certificate", func() bool {
		_, err := c.Status(t.Context())
		return err == nil
	})
	anna := newAPIUser(t, "LP2P_TOKEN="+secret, "LP2P_API="+strings.Replace(node.API.URL(), "http:", "https:", 1))
	anna.run(1, "SSL_CERT_FILE", "status")
	anna.env = append(anna.env, "SSL_CERT_FILE="+certFile)
	anna.run(0, "height", "status")
}

func TestPrometheusReadsWithTheSettingsOfTheManual(t *testing.T) {
	tier.Need(t, tier.Monitoring)
	t.Parallel() // it mostly waits
	manual, err := os.ReadFile("../../docs/access.md")
	block := regexp.MustCompile("(?s)```yaml(.*?)```").FindSubmatch(manual)
	if block == nil {
		t.Fatalf("the manual has no settings for Prometheus: %v", err)
	}
	certFile, keyFile := filepath.Join(t.TempDir(), "cert.pem"), filepath.Join(t.TempDir(), "key.pem")
	tlstest.Write(t, certFile, keyFile, time.Now().Add(time.Hour))
	node, operator := startClosedLedger(t, "--tls-cert", certFile, "--tls-key", keyFile)
	file := operator.write("token", operator.run(0, `LP2P_TOKEN=(\w+\n)`, "token add prometheus"))
	config := strings.NewReplacer("/etc/prometheus/lp2pnode.token", file, "ledger.example.org:9471", strings.TrimPrefix(node.API.URL(), "http://")).Replace(string(block[1]))
	config += "    tls_config: {ca_file: " + certFile + "}\nglobal: {scrape_interval: 1s}\n"
	address := startServer(t, "prometheus", func(address string) []string {
		return []string{"--config.file", operator.write("prometheus.yml", config), "--storage.tsdb.path", t.TempDir(), "--web.listen-address", address, "--log.level=error"}
	})
	node.await("a sample in Prometheus", func() bool {
		resp, err := http.Get("http://" + address + "/api/v1/query?query=lp2pnode_api_event_streams")
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		body, _ := io.ReadAll(resp.Body)
		return bytes.Contains(body, []byte(`"job":"lp2pnode"`))
	})
}

func TestDoctorWarnsOfAClosedGroupWithAnOpenAPI(t *testing.T) {
	tier.Need(t, tier.Processes)
	const open = `access +problem +the network admits only members, but everybody who reaches.*\n.*--api-auth token`
	node, operator := startClosedLedger(t, "--api-auth", "open", "--hosts", "ledger.example")
	operator.run(1, open, "doctor")
	operator.run(0, "warning: this node lets everybody read", "token add anna")
	node.Stop()
	stopped := "doctor --listen /ip4/127.0.0.1/tcp/0 --api 127.0.0.1:0 --data-dir " + node.Dir
	operator.run(1, open, stopped+" --api-auth open --hosts ledger.example")
	operator.run(0, "access +ok +warning: .*all users of this machine", stopped+" --api-auth open")
	operator.run(0, "access +ok +reading from the API needs a token", stopped)
}

func TestRecordRateIsAnnouncedAndReloaded(t *testing.T) {
	tier.Need(t, tier.Long)
	settings := newAPIUser(t)
	node, operator := startClosedLedger(t, "--config", settings.write("node.toml", "record-rate = 1\n"))
	for i := range 8 { // more than the one block that is saved up
		out := operator.run(0, "(?s).*", "record --text "+strings.Repeat("x", 3900)+fmt.Sprint(i))
		if i == 0 && strings.Contains(out, "will wait") {
			t.Errorf("the first record gets a warning: %s", out)
		}
	}
	node.await("a used budget", func() bool {
		budget, err := node.API.Budget(t.Context())
		return err == nil && budget.Bytes < 3900 && budget.WaitingBytes > 3*3900
	})
	operator.run(0, `(?s)at this node's record rate, 1 new record will wait.*--record-rate BYTES`, "record --text "+strings.Repeat("y", 3900))
	operator.run(0, `rate +ok +--record-rate is 1 bytes a second; \d+ bytes are saved up, and [1-9]\d+ wait`, "doctor")
	settings.write("node.toml", "record-rate = 1000000\n")
	if err := node.Signal(syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	node.await("an empty pool", func() bool { return node.Status().Pool == 0 })
	settings.run(1, "record-rate: chain \"lan\" has no organisations", "run --listen /ip4/127.0.0.1/tcp/0 --api off --record-rate 5")
}
