package deploy_test

import (
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

var miners = []string{"miner1", "miner2", "miner3"}

// configure gives all nodes additional variables, from the next `up` on. It also keeps Docker from
// passing the names of stopped containers to a DNS server outside, and the nodes from asking their gateway
// to forward a port.
func (c *cluster) configure(t *testing.T, environment map[string]string) {
	t.Helper()
	variables := map[string]string{"LP2P_REACH": "false"}
	maps.Copy(variables, environment)
	services := map[string]any{}
	for _, name := range append([]string{"miner", "node", "node1", "node2", "node3", "node4"}, miners...) {
		services[name] = map[string]any{"dns": []string{"127.0.0.1"}, "environment": variables}
	}
	raw, err := json.Marshal(map[string]any{"services": services}) // JSON is YAML
	if err != nil {
		t.Fatal(err)
	}
	c.extra = filepath.Join(c.t.TempDir(), "extra.yml")
	if err := os.WriteFile(c.extra, raw, 0o600); err != nil {
		t.Fatal(err)
	}
}

var minedBlock = regexp.MustCompile(`mined block \d+ +(\w+…\w+)`)

// awaitSharedBlock waits until the logs show a block that one miner has mined, and that the other two
// have received.
func (c *cluster) awaitSharedBlock(t *testing.T) {
	t.Helper()
	ids := c.containers(t, miners...)
	testenv.Await(t, "a block of one miner at the other two", func() bool {
		logs := c.logs(t, ids)
		for _, mined := range minedBlock.FindAllStringSubmatch(logs, -1) {
			accepted := regexp.MustCompile(`(?m)^(\S+) .*received block \d+ +`+mined[1]+` +by miner\d +via .*$`).FindAllStringSubmatch(logs, -1)
			if len(accepted) == 2 && accepted[0][1] != accepted[1][1] {
				t.Logf("%s\n%s\n%s", mined[0], accepted[0][0], accepted[1][0])
				return true
			}
		}
		return false
	})
}

// logs returns what these containers have logged. Each line begins with the id of its container.
func (c *cluster) logs(t *testing.T, ids []string) string {
	t.Helper()
	var all strings.Builder
	for _, id := range ids {
		out, err := exec.CommandContext(t.Context(), "docker", "logs", id).CombinedOutput()
		if err != nil {
			t.Fatalf("docker logs %s: %v: %s", id, err, out)
		}
		for line := range strings.Lines(string(out)) {
			all.WriteString(id + " " + line)
		}
	}
	return all.String()
}

func checkMiners(t *testing.T, c *cluster) {
	c.awaitSharedBlock(t)
	if logs := c.must(t, append([]string{"logs", "--no-color"}, miners...)...); !minedBlock.MatchString(logs) {
		t.Errorf("want the mined block in the logs that Compose shows, got\n%s", logs)
	}
	ids := c.containers(t, miners...)
	all, _ := c.await(t, "three healthy miners with two peers each", ids, func(all []*client.Status) bool {
		return !slices.ContainsFunc(all, func(s *client.Status) bool { return s.Peers != 2 }) && c.healthy(t, ids)
	})
	for i, id := range ids {
		if all[i].ChainID != "miners" {
			t.Errorf("want the chain miners, got %s", all[i].ChainID)
		}
		var peers []client.Peer
		if err := json.Unmarshal([]byte(c.docker(t, "exec", id, "/lp2pnode", "peers", "--json")), &peers); err != nil {
			t.Fatal(err)
		}
		for _, p := range peers {
			if p.State == client.PeerConnected && p.Transport != "tcp" {
				t.Errorf("want TCP between the miners, got %s", p.Address)
			}
		}
	}
	t.Logf("processor time:\n%s", c.docker(t, append([]string{"stats", "--no-stream", "--format", "{{.Name}} {{.CPUPerc}}"}, ids...)...))
}

// checkMinerPort also gives the miner the variable for the validators' genesis file.
func checkMinerPort(t *testing.T, c *cluster) {
	requireMinerAt := func(want string) {
		t.Helper()
		addr := strings.TrimSpace(c.must(t, "port", "miner1", "9471"))
		if !strings.HasPrefix(addr, want) {
			t.Fatalf("want the web UI at %s, got %q", want, addr)
		}
		awaitHTTP(t, "http://"+addr+"/")
		if s, err := client.New("http://" + addr).Status(t.Context()); err != nil || s.ChainID != "miners" {
			t.Errorf("want the chain miners at %s, got %+v, %v", addr, s, err)
		}
	}
	requireMinerAt("127.0.0.1:")
	port := testenv.FreePort()
	named := *c
	named.env = append(slices.Clone(c.env), "LP2P_MINER_API_PORT="+port, "LP2P_GENESIS=./missing.json")
	named.must(t, "up", "-d", "--no-deps", "miner1")
	requireMinerAt("127.0.0.1:" + port)
}

// checkCutOff takes node1, which has no bootstrap addresses whose failure would make it unready at once.
func checkCutOff(t *testing.T, c *cluster) {
	tier.Need(t, tier.Long) // it waits for over a minute
	id, network := c.containers(t, "node1")[0], c.project+"_ledger"
	others := c.containers(t, "node2", "node3", "node4")
	testenv.Await(t, "a healthy validator", func() bool { return c.healthy(t, []string{id}) })
	c.docker(t, "network", "disconnect", network, id)
	began := time.Now()
	// On a busy machine, health checks that time out make a container unhealthy too. They have no exit status 1.
	const health = `{{.State.Health.Status}}{{range .State.Health.Log}} {{.ExitCode}}{{end}}`
	testenv.Await(t, "an unhealthy validator whose last health check has found a problem", func() bool {
		got := c.docker(t, "inspect", "-f", health, id)
		return strings.HasPrefix(got, "unhealthy ") && strings.HasSuffix(got, " 1")
	})
	t.Logf("unhealthy %s after it was cut off", time.Since(began).Round(time.Second))
	c.await(t, "a status that still succeeds", []string{id}, func([]*client.Status) bool { return true })
	if out, err := c.exec("docker", "exec", id, "/lp2pnode", "status", "--ready"); err == nil || !strings.Contains(out, "problem") {
		t.Errorf("want a failed check as the cause, got %v\n%s", err, out)
	}
	testenv.Await(t, "three healthy validators", func() bool { return c.healthy(t, others) })
	c.docker(t, "network", "connect", "--alias", "node1", network, id)
	testenv.Await(t, "the return of its health", func() bool { return c.healthy(t, []string{id}) })
}

func checkWithoutBootstrap(t *testing.T, c *cluster) {
	c.formAnew(t, map[string]string{"LP2P_BOOTSTRAP": ""})
}

func checkWithoutMulticast(t *testing.T, c *cluster) {
	c.formAnew(t, map[string]string{"LP2P_MDNS": "false"})
}

// formAnew starts both networks with additional variables and empty volumes, so that no node remembers a peer.
func (c *cluster) formAnew(t *testing.T, environment map[string]string) {
	t.Helper()
	tier.Need(t, tier.Long)
	c.must(t, withValidators, "down", "-v")
	c.configure(t, environment)
	c.must(t, withValidators, "up", "-d")
	c.await(t, "a final block on four connected validators", c.containers(t), func(all []*client.Status) bool {
		return allFinal(all, 1) && !slices.ContainsFunc(all, func(s *client.Status) bool { return s.Peers != 3 })
	})
	c.awaitSharedBlock(t)
}
