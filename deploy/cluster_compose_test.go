package deploy_test

import (
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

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
