package system_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestBackupOfABusyNodeIsValid makes backups while the node mines and switches branches. Each
// backup is valid, also after it was restored.
func TestBackupOfABusyNodeIsValid(t *testing.T) {
	tier.Need(t, tier.Processes)
	// A chain grows during each backup, which makes the next one slower. More backups therefore get more chains.
	for i := range tier.Size(1, 1, 5) {
		t.Run(fmt.Sprint("chain", i), func(t *testing.T) { backUpABusyNode(t, tier.Size(4, 10, 10)) })
	}
}

func backUpABusyNode(t *testing.T, backups int) {
	genesis := fastGenesis(t, map[string]any{"block_interval_ms": 100, "initial_difficulty": 300, "retarget_window": 0})
	// Two miners of the same speed that get each other's blocks late cause many forks.
	busy := start(t, "busy", "--genesis", genesis, "--mine-alone", "--max-hashrate=2500")
	wire, _ := behindSlowWire(t, busy.Addr(), 1_000_000)
	for i := range 2 {
		start(t, fmt.Sprintf("rival%d", i), "--genesis", genesis, "--max-hashrate=2500", "--bootstrap", wire)
	}
	seen, from := 0, busy.status().Height
	root := t.TempDir()
	for i := range backups {
		busy.await("a reorg since the last backup", func() bool { return busy.reorgs() > seen })
		seen = busy.reorgs()
		dir := filepath.Join(root, fmt.Sprint("backup", i))
		command(t, "backup", dir, "--data-dir", busy.Dir)
		restored := filepath.Join(root, fmt.Sprint("restored", i))
		if out := command(t, "restore", dir, "--data-dir", restored); !strings.Contains(out, "copied and verified") {
			t.Fatal(out)
		}
		command(t, "chain", "verify", "--data-dir", restored, "--genesis", genesis)
	}
	t.Logf("%d valid backups while the node went from height %d to %d with %d reorgs", backups, from, busy.status().Height, busy.reorgs())
	busy.Stop()
}

// command runs the program, requires that it succeeds, and returns its output.
func command(t testing.TB, args ...string) string {
	t.Helper()
	out, err := exec.Command("lp2pnode", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("lp2pnode %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// validatorAddress returns the address of a directory's node, without the note that the directory was created.
func validatorAddress(t testing.TB, dir string) string {
	t.Helper()
	out, err := exec.Command("lp2pnode", "validator", "address", "--data-dir", dir).Output()
	if err != nil {
		t.Fatalf("lp2pnode validator address: %v", err)
	}
	return strings.TrimSpace(string(out))
}
