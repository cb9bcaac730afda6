package deploy_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const (
	dashboardFile = "monitoring/grafana/dashboards/lp2pnode.json"
	rulesFile     = "monitoring/rules.yml"
)

// panel is the part of a dashboard's panel that the tests need.
type panel struct {
	Title   string
	Type    string
	Targets []struct{ Expr string }
}

func dashboard(t *testing.T) []panel {
	t.Helper()
	raw, err := os.ReadFile(dashboardFile)
	if err != nil {
		t.Fatal(err)
	}
	var d struct{ Panels []panel }
	if err := json.Unmarshal(raw, &d); err != nil {
		t.Fatal(err)
	}
	panels := slices.DeleteFunc(d.Panels, func(p panel) bool { return p.Type == "row" })
	if len(panels) < 30 {
		t.Fatalf("got %d panels, want at least 30", len(panels))
	}
	return panels
}

var ourMetric = regexp.MustCompile(`lp2pnode_[a-z_]+`)

// TestDashboardAndAlertsUseExistingMetrics compares the metrics in both with the generated
// docs/metrics.md.
func TestDashboardAndAlertsUseExistingMetrics(t *testing.T) {
	reference, err := os.ReadFile("../docs/metrics.md")
	if err != nil {
		t.Fatal(err)
	}
	rules, err := os.ReadFile(rulesFile)
	if err != nil {
		t.Fatal(err)
	}
	texts := map[string]string{"the alerts": string(rules)}
	for _, p := range dashboard(t) {
		for _, target := range p.Targets {
			texts["panel "+p.Title] += target.Expr + "\n"
		}
	}
	for where, text := range texts {
		for _, name := range ourMetric.FindAllString(text, -1) {
			known := false
			for _, suffix := range []string{"", "_bucket", "_count", "_sum"} {
				base, cut := strings.CutSuffix(name, suffix)
				known = known || cut && strings.Contains(string(reference), "`"+base+"`")
			}
			if !known {
				t.Errorf("%s: unknown metric %s", where, name)
			}
		}
	}
}

// needTool skips the test if a program of Debian's package prometheus is missing.
func needTool(t *testing.T, name string) {
	t.Helper()
	tier.Need(t, tier.Monitoring)
	if _, err := exec.LookPath(name); err != nil {
		t.Skipf("%s is missing: apt-get install prometheus", name)
	}
}

func TestMonitoringRulesFire(t *testing.T) {
	needTool(t, "promtool")
	cmd := exec.CommandContext(t.Context(), "promtool", "test", "rules", "rules_test.yml", "rules_days_test.yml")
	cmd.Dir = "monitoring"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	rules, err := os.ReadFile(rulesFile)
	if err != nil {
		t.Fatal(err)
	}
	tests, err := os.ReadFile("monitoring/rules_test.yml")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(string(rules), -1) {
		if !strings.Contains(string(tests), `alertname="`+m[1]+`"`) {
			t.Errorf("rules_test.yml has no test of alert %s", m[1])
		}
	}
}

// TestMonitoringShowsEveryPanel runs Prometheus on a cluster of processes, with the shipped
// rules and configuration except for the targets. Each query of the dashboard must return
// numbers.
func TestMonitoringShowsEveryPanel(t *testing.T) {
	needTool(t, "prometheus")
	prometheus := scrapeWith(t, localCluster(t, 3))
	for _, p := range dashboard(t) {
		for _, target := range p.Targets {
			testenv.Await(t, p.Title+": "+target.Expr, func() bool { return hasData(t, prometheus, target.Expr) })
		}
	}
	var rules struct {
		Data struct {
			Groups []struct {
				Rules []struct{ Name, Health, LastError string }
			}
		}
	}
	ask(t, prometheus+"/api/v1/rules", &rules)
	count := 0
	for _, g := range rules.Data.Groups {
		for _, r := range g.Rules {
			count++
			if r.Health != "ok" && r.Health != "unknown" {
				t.Errorf("rule %s is %s: %s", r.Name, r.Health, r.LastError)
			}
		}
	}
	if count < 13 {
		t.Errorf("got %d rules, want at least 13", count)
	}
}

// checkScrapes runs this machine's Prometheus in the network of the cluster, with the files that
// docker-compose.yml mounts. So it needs no image of Prometheus.
func checkScrapes(t *testing.T, c *cluster) {
	needTool(t, "prometheus")
	program, _ := exec.LookPath("prometheus")
	libraries, _ := exec.Command("ldd", program).Output() // it fails for a static program
	addr := testenv.FreeAddress()
	// The names of containers need no DNS server, and no other name leaves the container.
	run := []string{"run", "-d", "--network", c.project + "_ledger", "--dns", "127.0.0.1", "-p", addr + ":9090", "--entrypoint", program}
	for _, file := range append(regexp.MustCompile(`/\S+`).FindAllString(string(libraries), -1), program) {
		run = append(run, "-v", file+":"+file+":ro")
	}
	clone, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	for _, mount := range findAll(t, "../docker-compose.yml", `- \./(\S+:/etc/prometheus/\S+)`) {
		run = append(run, "-v", clone+"/"+mount)
	}
	id := c.docker(t, append(run, c.image, "--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/data")...)
	defer c.docker(t, "rm", "-f", "-v", id)
	awaitHTTP(t, "http://"+addr+"/-/ready")

	want := len(c.containers(t)) + len(c.containers(t, "node"))
	var up []string
	testenv.Await(t, "a scrape of each node", func() bool {
		var targets struct {
			Data struct {
				ActiveTargets []struct{ ScrapeURL, Health, LastError string }
			}
		}
		ask(t, "http://"+addr+"/api/v1/targets", &targets)
		up = nil
		for _, target := range targets.Data.ActiveTargets {
			if strings.Contains(target.LastError, "HTTP status") {
				t.Fatalf("%s: %s", target.ScrapeURL, target.LastError)
			}
			if target.Health == "up" {
				up = append(up, target.ScrapeURL)
			}
		}
		return len(up) == want
	})
	for _, name := range []string{"node1", "node2", "node3", "node4"} {
		if !slices.Contains(up, "http://"+name+":9471/metrics") {
			t.Errorf("want %s among the targets that are up, got %v", name, up)
		}
	}
}

// hasData runs a query like Grafana does and reports whether it returns a number.
func hasData(t *testing.T, prometheus, expr string) bool {
	t.Helper()
	expr = strings.NewReplacer("$__rate_interval", "20s", "$node", ".*").Replace(expr)
	var answer struct {
		Status, Error string
		Data          struct {
			Result []struct{ Value [2]any }
		}
	}
	ask(t, prometheus+"/api/v1/query?query="+url.QueryEscape(expr), &answer)
	if answer.Status != "success" {
		t.Fatalf("query %s: %s", expr, answer.Error)
	}
	for _, r := range answer.Data.Result {
		if f, err := strconv.ParseFloat(fmt.Sprint(r.Value[1]), 64); err == nil && !math.IsNaN(f) {
			return true
		}
	}
	return false
}

func ask(t *testing.T, url string, v any) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(raw, v); err != nil {
		t.Fatalf("%s: %s: %.200s", url, resp.Status, raw)
	}
}

// scrapeWith starts Prometheus on these targets and returns its URL.
func scrapeWith(t *testing.T, targets []string) string {
	t.Helper()
	raw, err := os.ReadFile("monitoring/prometheus.yml")
	if err != nil {
		t.Fatal(err)
	}
	shipped := string(raw)
	head, _, ok := strings.Cut(shipped, "    static_configs:")
	if !ok {
		t.Fatal("prometheus.yml has no static_configs")
	}
	rules, err := filepath.Abs(rulesFile)
	if err != nil {
		t.Fatal(err)
	}
	config := head + `    static_configs: [{targets: ["` + strings.Join(targets, `", "`) + "\"]}]\n"
	config = strings.NewReplacer("15s", "1s", "[rules.yml]", "["+rules+"]").Replace(config)
	dir, addr := t.TempDir(), testenv.FreeAddress()
	path := filepath.Join(dir, "prometheus.yml")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	spawn(t, "prometheus", "--config.file="+path, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+addr)
	awaitHTTP(t, "http://"+addr+"/-/ready")
	return "http://" + addr
}

// localCluster starts count connected nodes that mine, and returns the addresses of their
// APIs. The first one is the chain's validator.
func localCluster(t *testing.T, count int) []string {
	t.Helper()
	program := filepath.Join(t.TempDir(), "lp2pnode")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", program, "../cmd/lp2pnode").CombinedOutput(); err != nil {
		t.Fatalf("build lp2pnode: %v\n%s", err, out)
	}
	genesis := filepath.Join(t.TempDir(), "genesis.json")
	dir := t.TempDir()
	if out, err := exec.CommandContext(t.Context(), program, "genesis", "new", genesis, "--chain-id", "monitored", "--interval", "2s", "--difficulty", "40000", "--validator", dir).CombinedOutput(); err != nil {
		t.Fatalf("genesis: %v: %s", err, out)
	}
	// With a data home of its own, the user's machine does not remember these nodes.
	line := []string{
		"XDG_DATA_HOME=" + t.TempDir(), program, "--genesis", genesis, "--max-hashrate", "20000",
		"--mdns=false", "--listen", "/ip4/127.0.0.1/tcp/0",
	}
	var apis []string
	for i := range count {
		api := testenv.FreeAddress()
		spawn(t, "env", slices.Concat(line, []string{"--data-dir", dir, "--api", api})...)
		awaitHTTP(t, "http://"+api+"/v1/status")
		var status struct{ Addresses []string }
		testenv.Await(t, "the address of a new node", func() bool {
			ask(t, "http://"+api+"/v1/status", &status)
			return len(status.Addresses) > 0
		})
		if i == 0 {
			line = append(line, "--bootstrap", status.Addresses[0])
		}
		apis = append(apis, api)
		dir = t.TempDir()
	}
	return apis
}

// spawn runs a program until the test ends.
func spawn(t *testing.T, name string, args ...string) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(name, args...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = log.Close()
		if t.Failed() {
			raw, _ := os.ReadFile(log.Name())
			t.Logf("end of the log of %s %s:\n%s", filepath.Base(name), strings.Join(args, " "), raw[max(0, len(raw)-3000):])
		}
	})
}

// awaitHTTP waits until a URL answers with status 200.
func awaitHTTP(t *testing.T, url string) {
	t.Helper()
	testenv.Await(t, url, func() bool {
		req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return false
		}
		_ = resp.Body.Close()
		return resp.StatusCode == http.StatusOK
	})
}

// TestMonitoringComposeFileIsValid also checks that the services are only in the profile
// monitoring, and that all mounted files exist.
func TestMonitoringComposeFileIsValid(t *testing.T) {
	tier.Need(t, tier.Monitoring)
	line := append(composeTool(t), "--profile", "monitoring", "config")
	cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
	cmd.Dir = ".."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", line, err, out)
	}
	raw, err := os.ReadFile("../docker-compose.yml")
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Count(string(raw), "profiles: [monitoring]"); got != 2 {
		t.Errorf("want Prometheus and Grafana in the profile, got %d services", got)
	}
	for _, m := range regexp.MustCompile(`- \./(deploy/[^:]+):`).FindAllStringSubmatch(string(raw), -1) {
		if _, err := os.Stat("../" + m[1]); err != nil {
			t.Errorf("docker-compose.yml names a missing file: %v", err)
		}
	}
}

func composeTool(t *testing.T) []string {
	t.Helper()
	if exec.Command("docker", "compose", "version").Run() == nil {
		return []string{"docker", "compose"}
	}
	if exec.Command("docker-compose", "version").Run() == nil {
		return []string{"docker-compose"}
	}
	t.Skip("neither docker compose nor docker-compose is installed")
	return nil
}

// TestMonitoringGrafanaShowsDashboard starts Grafana without manual steps.
func TestMonitoringGrafanaShowsDashboard(t *testing.T) {
	tier.Need(t, tier.Monitoring)
	raw, err := os.ReadFile("../docker-compose.yml")
	if err != nil {
		t.Fatal(err)
	}
	image := regexp.MustCompile(`grafana/grafana:[0-9.]+`).FindString(string(raw))
	if image == "" {
		t.Fatal("docker-compose.yml has no image of Grafana")
	}
	if err := exec.Command("docker", "image", "inspect", image).Run(); err != nil {
		t.Skipf("image %s is not on this machine", image)
	}
	here, err := filepath.Abs("monitoring/grafana")
	if err != nil {
		t.Fatal(err)
	}
	addr := testenv.FreeAddress()
	name := fmt.Sprintf("lp2pgrafana%d", os.Getpid())
	out, err := exec.Command("docker", "run", "-d", "--rm", "--name", name, "-p", addr+":3000",
		"-e", "GF_AUTH_ANONYMOUS_ENABLED=true",
		"-v", here+"/provisioning:/etc/grafana/provisioning:ro", "-v", here+"/dashboards:/var/lib/grafana/dashboards:ro", image).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	t.Cleanup(func() { _ = exec.Command("docker", "rm", "-f", name).Run() })
	awaitHTTP(t, "http://"+addr+"/api/dashboards/uid/lp2pnode")
}
