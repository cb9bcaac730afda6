package deploy_test

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
)

// visitor is a user with a new home directory on the cluster's machine. Its node talks only to loopback.
type visitor struct {
	t     *testing.T
	env   []string
	ports string // flags that keep its node off the cluster's ports
}

func newVisitor(t *testing.T) *visitor {
	return &visitor{
		t:     t,
		env:   []string{"HOME=" + t.TempDir(), "LP2P_MDNS=false", "LP2P_REACH=false"},
		ports: " --listen /ip4/127.0.0.1/tcp/" + testenv.FreePort() + " --api 127.0.0.1:" + testenv.FreePort(),
	}
}

func (v *visitor) command(line string) *exec.Cmd {
	cmd := exec.Command(filepath.Join("out", "lp2pnode"), strings.Fields(line)[1:]...) // binary.sh has built it
	cmd.Env = v.env
	return cmd
}

// start runs a node until stop is called.
func (v *visitor) start(line string) (stop func()) {
	v.t.Helper()
	cmd := v.command(line)
	var log bytes.Buffer
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		v.t.Fatal(err)
	}
	stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(os.Interrupt) // Wait reports a node that has ended by itself.
		if err := cmd.Wait(); err != nil || v.t.Failed() {
			v.t.Errorf("%s: %v\n%s", line, err, &log)
		}
	})
	v.t.Cleanup(stop)
	return stop
}

// awaitBlocks waits until a command without flags reaches the visitor's node, which has blocks of a chain.
func (v *visitor) awaitBlocks(chainID string) {
	v.t.Helper()
	testenv.Await(v.t, "blocks of chain "+chainID+" at the visitor", func() bool {
		var s client.Status
		out, err := v.command("lp2pnode status --json").Output()
		if err != nil || json.Unmarshal(out, &s) != nil {
			return false
		}
		isVisitor := strings.HasPrefix("HOME="+s.DataDir, v.env[0])
		return isVisitor && s.ChainID == chainID && s.Height > 0 && s.Peers > 0
	})
}

func checkVisitors(t *testing.T, c *cluster) {
	published := func(variable string) string {
		entry := c.env[slices.IndexFunc(c.env, func(entry string) bool { return strings.HasPrefix(entry, variable+"=") })]
		return "127.0.0.1:" + strings.TrimPrefix(entry, variable+"=")
	}
	minersAddress := published("LP2P_MINER_P2P_PORT")
	fresh := newVisitor(t)
	stop := fresh.start("lp2pnode --bootstrap " + minersAddress + fresh.ports)
	fresh.awaitBlocks("miners")
	stop()

	tried := newVisitor(t)
	stop = tried.start("lp2pnode --mine=false" + tried.ports)
	testenv.Await(t, "the trial", func() bool {
		out, _ := tried.command("lp2pnode status").Output() // The node may not answer yet.
		return regexp.MustCompile(`(?m)^chain +lan$`).Match(out)
	})
	stop()
	stop = tried.start("lp2pnode --bootstrap " + minersAddress + tried.ports)
	var printed []byte
	testenv.Await(t, "the command that joins the miners", func() bool {
		out, _ := tried.command("lp2pnode peers").Output() // The node may not answer yet.
		printed = regexp.MustCompile(`lp2pnode join .*`).Find(out)
		return printed != nil
	})
	stop()
	stop = tried.start(string(printed))
	tried.awaitBlocks("miners")
	stop()

	tried.start("lp2pnode join " + published("LP2P_P2P_PORT") + tried.ports)
	tried.awaitBlocks("cluster")
}
