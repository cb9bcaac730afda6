package docs_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// TestApplicationOnItsPageWorks runs the Go of docs/applications.md as a program outside the
// repository, and compares its output with the page.
func TestApplicationOnItsPageWorks(t *testing.T) {
	tier.Need(t, tier.Processes)
	page, err := os.ReadFile("applications.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := map[string]string{}
	for _, m := range regexp.MustCompile("(?s)```(go|text)\n(.*?)```").FindAllStringSubmatch(string(page), -1) {
		blocks[m[1]] += m[2]
	}
	path := filepath.Join(t.TempDir(), "main.go")
	if err := os.WriteFile(path, []byte(blocks["go"]), 0o600); err != nil {
		t.Fatal(err)
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "go", "run", path)
	cmd.Stderr = &stderr
	if out, err := cmd.Output(); err != nil || string(out) != blocks["text"] {
		t.Errorf("got %q, %v, want %q\n%s", out, err, blocks["text"], &stderr)
	}
}
