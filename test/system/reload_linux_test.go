package system_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestReloadOfTheUnitFailsIfTheNodeRejectsItsFile runs the unit's ExecReload as systemd would.
func TestReloadOfTheUnitFailsIfTheNodeRejectsItsFile(t *testing.T) {
	tier.Need(t, tier.Processes)
	line := regexp.MustCompile(`(?ms)^ExecReload=/bin/sh -c '(.*?)'$`).FindStringSubmatch(textOf("../../deploy/lp2pnode.service"))
	dir := t.TempDir()
	file := filepath.Join(dir, "node.toml")
	if err := os.WriteFile(file, nil, 0o600); err != nil || line == nil {
		t.Fatal("cannot write the file, or the unit has no ExecReload:", err)
	}
	t.Setenv("LP2PNODE_RELOAD_FILE", filepath.Join(dir, "result"))
	node := start(t, "node", "--config", file, "--mine=false")
	node.await("the file of its results", func() bool {
		_, err := os.Stat(filepath.Join(dir, "result"))
		return err == nil
	})
	for _, c := range []struct{ settings, refusal string }{
		{"nonsense = 1", "unknown key"}, {"min-fee = 7", ""}, {"record-rate = 5", "has no organisations"}, {"", ""},
	} {
		err := os.WriteFile(file, []byte(c.settings), 0o600)
		reload := exec.CommandContext(t.Context(), "sh", "-c", strings.ReplaceAll(line[1], "$$", "$"))
		reload.Env = append(os.Environ(), "MAINPID="+strconv.Itoa(node.PID()))
		out, errReload := reload.CombinedOutput()
		if err != nil || (errReload == nil) != (c.refusal == "") || !strings.Contains(string(out), c.refusal) {
			t.Errorf("%q: want the refusal %q, got %v, %v: %s", c.settings, c.refusal, err, errReload, out)
		}
	}
}
