package system_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestProgramsWriteForAnOrganisation runs each program before and after its key is admitted.
func TestProgramsWriteForAnOrganisation(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	const lp2pnode = "lp2pnode"
	dir := t.TempDir()
	run := func(command ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "LP2P_DATA_DIR="+filepath.Join(dir, "data"))
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	must := func(pattern string, command ...string) string {
		t.Helper()
		out, err := run(command...)
		found := regexp.MustCompile(pattern).FindStringSubmatch(out)
		if err != nil || found == nil {
			t.Fatalf("%q: want %q, got %v\n%s", command, pattern, err, out)
		}
		return found[len(found)-1]
	}
	admin := must(`12D3KooW\w+`, lp2pnode, "key", "new", "admin", "--no-passphrase")
	must("north", lp2pnode, "genesis", "new", "g.json", "--consensus", "authority", "--interval", "100ms", "--validator", "./data", "--public", "--organisation", "north="+admin)
	node := &nodetest.Process{Program: []string{lp2pnode}, Dir: filepath.Join(dir, "data"), Args: []string{"--mine-alone", "--genesis", filepath.Join(dir, "g.json")}}
	node.Start(t)
	program := filepath.Join(dir, "record")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "../../examples").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var commands [][]string
	for _, command := range [][]string{{program}, {"node", absolute(t, "../../examples/record.mjs")}, {python(), absolute(t, "../../examples/record.py")}} {
		if _, err := exec.LookPath(command[0]); err != nil {
			t.Logf("NOT TESTED: %v", err)
			continue
		}
		command = append(command, node.API.URL(), "20.5 °C")
		if out, err := run(command...); err == nil || !strings.Contains(out, "lp2pnode writer request") {
			t.Errorf("%q: want a stranger to learn how to get admitted, got %v\n%s", command, err, out)
		}
		commands = append(commands, command)
	}
	must("sensor", lp2pnode, "key", "import", "sensor", "record.key", "--no-passphrase")
	must("is now a writer", lp2pnode, "writer", "add", "sensor", "--wait")
	for _, command := range commands {
		id := must(`(?s)^sent as (\w{64})\n.*has the record\n$`, command...)
		must(`from +north \(`, lp2pnode, "tx", id)
	}
}
