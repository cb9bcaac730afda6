package system_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestBackupThatTheUserCannotSeeFails gives the command another directory than the node has under
// the same path, as systemd does with the temporary directory of a service.
func TestBackupThatTheUserCannotSeeFails(t *testing.T) {
	tier.Need(t, tier.Processes)
	dir := t.TempDir()
	apart := func(args ...string) (string, error) {
		unshare := []string{"--mount", "sh", "-c", `mount -t tmpfs none "$0" && exec "$@"`, dir}
		if os.Getuid() != 0 {
			unshare = append([]string{"--map-root-user"}, unshare...)
		}
		out, err := exec.Command("unshare", append(unshare, args...)...).CombinedOutput()
		return string(out), err
	}
	if out, err := apart("true"); err != nil {
		t.Skipf("no mount namespaces here: %v %s", err, out)
	}
	n := start(t, "service", "--mine=false")
	out, err := apart("lp2pnode", "backup", filepath.Join(dir, "1"), "--data-dir", n.Dir)
	if err == nil || !strings.Contains(out, "you cannot see the backup") || strings.Contains(out, "verified") {
		t.Errorf("want a failure, got %v: %s", err, out)
	}
	if out, err := apart("lp2pnode", "backup", filepath.Join(dir, "2"), "--data-dir", n.Dir, "--remote"); err != nil {
		t.Errorf("with --remote: %v: %s", err, out)
	}
}
