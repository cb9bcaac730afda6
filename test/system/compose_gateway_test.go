package system_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestComposeChecksTheGatewayItself runs the health check of the service serve, with the list of
// nodes that the service has in its environment.
func TestComposeChecksTheGatewayItself(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	compose, err := os.ReadFile("../../docker-compose.yml")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^  serve:\n(?:    .*\n)*?    healthcheck: .*test: \[CMD, /lp2pnode, (.*)\]`).FindSubmatch(compose)
	if found == nil {
		t.Fatal("the service serve has no health check of its own")
	}
	c := consortiumOf(t, "lp2pnode", 0)
	nodes := c.start(t, "", "--reach=false").nodes
	list := nodes[0].API.URL() + "," + nodes[1].API.URL()
	gateway := startServe(t, importKey(t, c.writers[0]), "--api", nodes[0].API.URL()+","+nodes[1].API.URL())
	args := strings.Fields(strings.NewReplacer(",", "", `"`, "", "127.0.0.1:9474", gateway.host).Replace(string(found[1])))
	isHealthy := func() bool {
		check := exec.Command("lp2pnode", args...)
		check.Env = append(os.Environ(), "LP2P_API="+list, "LP2P_DATA_DIR="+gateway.dir, "container=docker")
		return check.Run() == nil
	}
	nodetest.Await(t, "a healthy gateway", isHealthy)
	gateway.kill()
	if isHealthy() {
		t.Error("the check passes without a gateway")
	}
}
