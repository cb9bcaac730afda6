package finality

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// runSpin searches all states of testdata/decision.pml with these macros, and returns the verifier's report.
func runSpin(t *testing.T, macros ...string) (report string) {
	t.Helper()
	tier.Need(t, tier.Simulation)
	for _, program := range []string{"spin", "gcc"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("install the package %s to check the model", program)
		}
	}
	model, err := filepath.Abs("testdata/decision.pml")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	run := func(program string, args ...string) string {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", cmd, err, out)
		}
		return string(out)
	}
	run("spin", append(macros, "-a", model)...)
	run("gcc", tier.Size("-O0", "-O2", "-O2"), "-DSAFETY", "-o", "pan", "pan.c")
	return run(filepath.Join(dir, "pan"), "-E") // -E: a validator may stop after the last round
}

func TestSpinFindsNoSecondDecision(t *testing.T) {
	report := runSpin(t, fmt.Sprint("-DROUNDS=", tier.Size(2, 3, 3)))
	incomplete := strings.Contains(report, "Search not completed") || strings.Contains(report, "search depth too small")
	if incomplete || !strings.Contains(report, "errors: 0") {
		t.Fatalf("want a complete search without an error, got:\n%s", report)
	}
	t.Log(report)
}

func TestSpinNoticesBrokenRules(t *testing.T) {
	for _, breakage := range []string{"LIARS=2", "SKIPS_AFTER_FINALIZE", "ALLOWS_ANY", "FORGETS"} {
		t.Run(breakage, func(t *testing.T) {
			if report := runSpin(t, "-DROUNDS=2", "-D"+breakage); !strings.Contains(report, "assertion violated (decided!=3)") {
				t.Errorf("want two final blocks, got:\n%s", report)
			}
		})
	}
}
