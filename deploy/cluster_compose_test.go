package deploy_test

import (
	"encoding/json"
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// currentCompose is the version of Compose that the long test builds. docs/install.md names it too.
const currentCompose = "5.6.0"

// buildCompose returns the command of currentCompose. It needs a module of its own, because go install refuses that program.
func buildCompose(t *testing.T) []string {
	t.Helper()
	const program = "github.com/docker/compose/v5/cmd"
	dir := t.TempDir()
	for _, line := range []string{"mod init scratch", "get " + program + "@v" + currentCompose, "build -o docker-compose " + program} {
		cmd := exec.CommandContext(t.Context(), "go", strings.Fields(line)...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("go %s: %v\n%s", line, err, out)
		}
	}
	return []string{filepath.Join(dir, "docker-compose")}
}

func checkPlainUp(t *testing.T, c *cluster) {
	c.must(t, "up", "--build", "-d")
	const label = "com.docker.compose."
	services := strings.Fields(c.docker(t, "ps", "-a", "--filter=label="+label+"project="+c.project, "--format", `{{.Label "`+label+`service"}}`))
	slices.Sort(services)
	if want := append(slices.Clone(miners), "setup", "setup-miners"); !slices.Equal(services, want) {
		t.Errorf("want the containers %v, got %v", want, services)
	}
}

// checkAddedMiners scales the service miner up and away again, which must not touch the named miners.
func checkAddedMiners(t *testing.T, c *cluster) {
	named := c.containers(t, miners...)
	c.must(t, "up", "-d", "--scale", "miner=2")
	added := c.containers(t, "miner")
	if len(added) != 2 {
		t.Fatalf("want two containers of miner, got %v", added)
	}
	const dataVolume = `{{range .Mounts}}{{if eq .Destination "/data"}}{{.Name}}{{end}}{{end}}`
	volumes := strings.Fields(c.docker(t, append([]string{"inspect", "-f", dataVolume}, added...)...))
	defer func() { // The cluster's removal does not find the volumes of containers that are gone.
		if _, err := c.exec(append([]string{"docker", "volume", "rm"}, volumes...)...); err != nil {
			t.Error(err)
		}
	}()
	all, _ := c.await(t, "two more miners on the chain of the others", append(added, named[0]), func(all []*client.Status) bool {
		return !slices.ContainsFunc(all, func(s *client.Status) bool { return !s.Mining || s.Peers == 0 || s.Genesis != all[2].Genesis })
	})

	c.must(t, "up", "-d")
	running := strings.Fields(c.docker(t, "ps", "-q", "--filter=label=com.docker.compose.project="+c.project))
	if !slices.Equal(slices.Sorted(slices.Values(running)), slices.Sorted(slices.Values(named))) {
		t.Errorf("want only the named miners, in their first containers %v, got %v", named, running)
	}
	for i, volume := range volumes {
		if key := c.docker(t, "run", "--rm", "--network=none", "-v", volume+":/data", c.image, "validator", "address"); !strings.Contains(key, all[i].PeerID) {
			t.Errorf("want the key of %s in its volume, got %s", all[i].PeerID, key)
		}
	}
}

// checkExec runs the commands that docs/first-network.md passes to the containers.
func checkExec(t *testing.T, c *cluster) {
	first := c.containers(t, "miner1")[0]
	testenv.Await(t, "a reward for miner1", func() bool {
		var account client.Account
		out, err := c.exec("docker", "exec", first, "/lp2pnode", "account", "--json")
		return err == nil && json.Unmarshal([]byte(out), &account) == nil && account.Balance > 0
	})
	var printed string
	for _, line := range findAll(t, "../docs/first-network.md", `(?m)^    docker-compose exec (.*)$`) {
		printed += c.must(t, append([]string{"exec", "-T"}, strings.Fields(line)...)...)
	}
	if !regexp.MustCompile(`(?s)SHARE.*is paused.*pause has ended.* received +\S+ +5 `).MatchString(printed) {
		t.Errorf("want the shares, a pause and a payment, got\n%s", printed)
	}
}

// checkGatewayAndRemoval follows docs/gateway.md, and then removes the cluster as docs/first-network.md says.
func checkGatewayAndRemoval(t *testing.T, c *cluster) {
	if l, err := net.Listen("tcp", "127.0.0.1:9474"); err != nil || l.Close() != nil {
		t.Skipf("the gateway's port is in use: %v", err)
	}
	c.must(t, "run", "--rm", "serve", "key", "new", "--no-passphrase")
	c.must(t, "--profile", "serve", "up", "-d")
	gateway := c.containers(t, "serve")
	testenv.Await(t, "a healthy gateway", func() bool { return c.healthy(t, gateway) })

	removal := findAll(t, "../docs/first-network.md", `(?m)^    docker-compose (.*down.*)$`)
	c.must(t, strings.Fields(strings.ReplaceAll(removal[0], `"`, ""))...)
	for _, list := range []string{"container ls -a", "network ls", "volume ls"} {
		if left := c.docker(t, append(strings.Fields(list), "-q", "--filter=label=com.docker.compose.project="+c.project)...); left != "" {
			t.Errorf("docker %s still shows %s", list, left)
		}
	}
}
