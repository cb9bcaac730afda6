package platforms_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestStepsOfTheReadme runs two nodes and records a file. It fetches the page without a browser, and uses a chain
// with quick blocks, since an emulator would mine the built-in one for an hour.
func TestStepsOfTheReadme(t *testing.T) {
	onEachMachine(t, func(m *machine) {
		readme, err := os.ReadFile("../../README.md")
		m.check(err)
		step := func(line string) string {
			m.t.Helper()
			if !bytes.Contains(readme, []byte("    lp2pnode "+line+"\n")) {
				m.t.Errorf("the README does not have the step %q", line)
			}
			return m.run(strings.Fields(line)...)
		}
		m.run("genesis", "new", "quick.json", "--interval", "500ms", "--difficulty", "1000", "--window", "0")
		m.set("LP2P_GENESIS=quick.json", "LP2P_MAX_HASHRATE=3000")

		first := m.startNode()
		if page := first.get("/"); !bytes.Contains(page, []byte("<html")) || bytes.Contains(page, []byte("\r")) {
			m.t.Errorf("want a page without CRLF, got %.200q", page)
		}
		second := m.startNode("--ephemeral", "--mine=false", "--bootstrap", first.status().Addresses[0])
		second.await("a block", func() bool { return second.status().Height > 0 })

		first.makeDefault()
		m.write("report.pdf", "a report\r\n")
		step("key new")
		step("record report.pdf --receipt report.json")
		second.stop()
		first.stop()

		m.startNode("--mine=false").makeDefault() // the record is on disk
		verdict, _, _ := strings.Cut(step("verify report.json --file report.pdf"), "\n")
		if m.t.Log(verdict); !strings.HasPrefix(verdict, "VALID: report.pdf") {
			m.t.Error("want VALID")
		}
	})
}

// Git for Windows sets core.autocrlf.
func TestCloneOnWindowsHasTheSameBytes(t *testing.T) {
	tier.Need(t, tier.Processes)
	if exec.Command("git", "rev-parse", "HEAD").Run() != nil {
		t.Skip("needs a clone")
	}
	clone := t.TempDir()
	files := []string{"README.md", "docs/errors.md", "api/web/page/receipt.js", "deploy/install.sh", "cmd/lp2pnode/testdata/script/key.txtar"}
	cmd := exec.Command("git", append([]string{"-c", "core.autocrlf=true", "checkout-index", "--prefix=" + filepath.ToSlash(clone) + "/"}, files...)...)
	cmd.Dir = "../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, name := range files {
		if content, err := os.ReadFile(filepath.Join(clone, name)); err != nil || bytes.Contains(content, []byte("\r\n")) {
			t.Errorf("want %s without CRLF (%v)", name, err)
		}
	}
}
