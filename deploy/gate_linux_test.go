package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// skipLog returns what `go test -v` prints for a test that skips itself.
func skipLog(test, reason string) string {
	return "=== RUN   " + test + "\n    a_test.go:1: " + reason + "\n--- SKIP: " + test + " (0.00s)\n"
}

// reportOf returns what the gate prints for these files in its directory of logs, and whether it fails.
func reportOf(t *testing.T, ci string, files map[string]string) (string, error) {
	t.Helper()
	logs := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(logs, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	gate := exec.Command("bash", "-euo", "pipefail", "-c", "cd ..; . .ci/report.sh; report tiers; conclude")
	gate.Env = append(os.Environ(), "CI="+ci, "logs="+logs, "tiers=processes browser")
	out, err := gate.CombinedOutput()
	return string(out), err
}

func TestGateEndsWithTheCauseOfAFailure(t *testing.T) {
	log := "=== RUN   TestA\n    a_test.go:1: the cause\n" + strings.Repeat("        the log of a node\n", 200) + "--- FAIL: TestA (1.00s)\n"
	out, err := reportOf(t, "", map[string]string{"tiers": log, "tiers.failed": ""})
	lines := strings.Split(out, "\n")
	if end := strings.Join(lines[len(lines)-40:], "\n"); err == nil || !strings.Contains(end, "the cause") {
		t.Errorf("want a failure with the cause in its last lines, got %v:\n%s", err, end)
	}
}

func TestGateFailsOnEachSkipThatIsNotListed(t *testing.T) {
	tier.Need(t, tier.Slow)
	const waits = "set LP2P_TEST=long to run it"
	for _, row := range []struct {
		name, ci, log string
		blamed        string // "" if the gate passes
	}{
		{"a missing browser", "true", skipLog("TestPage", "no chromium"), "TestPage: no chromium"},
		{"the same outside CI", "", skipLog("TestPage", "no chromium"), ""},
		{"a listed skip", "true", skipLog("TestFreeze", "only make freeze runs it"), ""},
		{"a listed test with another reason", "true", skipLog("TestFreeze", "no git"), "TestFreeze: no git"},
		{"a listed reason in another test", "true", skipLog("TestPage", "only make freeze runs it"), "TestPage"},
		{"a longer tier", "true", skipLog("TestSeeds", waits), ""},
		{"a longer tier beside the others", "true", skipLog("TestSeeds", "set LP2P_TEST=long,processes,browser to run it"), ""},
		{"a tier that no run has", "true", skipLog("TestNew", "set LP2P_TEST=new to run it"), "TestNew"},
		{"no reason, after a test of the same name", "true", skipLog("TestA", waits) + "=== RUN   TestA\n--- SKIP: TestA (0.00s)\n", "TestA"},
		{"a part of a test", "true", "=== RUN   TestA\n    a_test.go:1: NOT TESTED: no node\n--- PASS: TestA (0.00s)\n", "TestA: NOT TESTED"},
		{"parallel subtests", "true", "=== CONT  TestA/x\n    a_test.go:1: no nginx\n=== NAME  TestA/y\n    a_test.go:1: " + waits +
			"\n--- PASS: TestA (0.00s)\n    --- SKIP: TestA/x (0.00s)\n    --- SKIP: TestA/y (0.00s)\n", "TestA/x: no nginx"},
	} {
		out, err := reportOf(t, row.ci, map[string]string{"tiers": row.log})
		_, failure, _ := strings.Cut(out, "FAILED")
		if (err == nil) != (row.blamed == "") || !strings.Contains(failure, row.blamed) {
			t.Errorf("%s: want the failure %q, got %v:\n%s", row.name, row.blamed, err, out)
		}
	}
}
