package system_test

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/releases"
)

// This file builds the variants of the program that benchmarks compare it with.

// editedProgram is program with one replacement in a source file, whose path begins at the root of the repository.
func editedProgram(b *testing.B, file, pattern, replacement string) string {
	b.Helper()
	source, err := filepath.Abs(filepath.Join("../..", file))
	if err != nil {
		b.Fatal(err)
	}
	code, err := os.ReadFile(source)
	if err != nil {
		b.Fatal(err)
	}
	place := regexp.MustCompile(pattern)
	if matches := len(place.FindAll(code, -1)); matches != 1 {
		b.Fatalf("%s: want one match of %s, got %d (adapt the benchmark to the code)", file, pattern, matches)
	}
	dir := b.TempDir()
	edited := filepath.Join(dir, filepath.Base(file))
	overlay := filepath.Join(dir, "overlay.json")
	replacements, err := json.Marshal(map[string]any{"Replace": map[string]string{source: edited}})
	if err != nil {
		b.Fatal(err)
	}
	code = place.ReplaceAll(code, []byte(replacement))
	if err := errors.Join(os.WriteFile(edited, code, 0o600), os.WriteFile(overlay, replacements, 0o600)); err != nil {
		b.Fatal(err)
	}
	return program(b, "-overlay", overlay)
}

// programWithoutBurst builds a program whose allowance holds one block instead of a thousand. Its validators are
// always in the state that a long load leaves behind: they have saved nothing up, and depend on the refill alone.
// Spending the real allowance would take minutes, and it would fill up again between two measurements.
func programWithoutBurst(b *testing.B) string {
	b.Helper()
	return editedProgram(b, "chain/ledger/internal/pairs/allowance.go", `\bburst += \d+`, "burst = 1")
}

// programOfLastRelease builds the newest release from the history of this clone, with the settings of program.
func programOfLastRelease(b *testing.B) string {
	b.Helper()
	path := filepath.Join(b.TempDir(), "lp2pnode")
	build := exec.Command("../compat/build.sh", releases.Newest(), path)
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-trimpath")
	out, err := build.CombinedOutput()
	if exitCode(err) == 3 { // The clone lacks the commit.
		b.Skipf("%s", out)
	}
	if err != nil {
		b.Fatalf("%v\n%s", err, out)
	}
	return path
}

// runningProgram returns the same consortium, with validators that run another program.
func (c *consortium) runningProgram(path string) *consortium {
	other := *c
	other.program = path
	return &other
}
