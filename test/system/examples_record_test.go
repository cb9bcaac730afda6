package system_test

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestProgramsRecordAText runs each program twice. The second run uses the key of the first.
// All programs read the same file.
func TestProgramsRecordAText(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	const lp2pnode = "lp2pnode"
	dir := t.TempDir()
	genesis := filepath.Join(dir, "genesis.json")
	if out, err := exec.CommandContext(t.Context(), lp2pnode, "genesis", "new", genesis, "--chain-id", "test", "--interval", "300ms", "--difficulty", "2000", "--window", "0").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	node := nodetest.StartProcess(t, lp2pnode, "--mine-alone", "--max-hashrate", "20000", "--genesis", genesis)
	program := filepath.Join(dir, "record")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "../../examples").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for name, command := range map[string][]string{
		"Go":         {program},
		"JavaScript": {"node", absolute(t, "../../examples/record.mjs")},
		"Python":     {python(), absolute(t, "../../examples/record.py")},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := exec.LookPath(command[0]); err != nil {
				t.Skipf("NOT TESTED: %v", err)
			}
			const text = "20.5 °C <sensor 1> \"quoted\" \u2028\n"
			for range 2 {
				cmd := exec.CommandContext(t.Context(), command[0], append(command[1:], node.API.URL(), text)...)
				cmd.Dir = dir
				out, err := cmd.CombinedOutput()
				said := regexp.MustCompile(`(?s)^sent as ([0-9a-f]{64})\n(block \d+\n)*block \d+ has the record\n$`).FindSubmatch(out)
				if err != nil || said == nil {
					t.Fatalf("%v\n%s", err, out)
				}
				id, err := chain.ParseHash(string(said[1]))
				if err != nil {
					t.Fatal(err)
				}
				if s, err := node.API.Transaction(t.Context(), id); err != nil || s.State != client.StateIncluded || s.Transaction.Data != text {
					t.Errorf("want %q on the chain, got %+v, %v", text, s, err)
				}
			}
		})
	}
}

func absolute(t *testing.T, path string) string {
	path, err := filepath.Abs(path)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// python returns a Python interpreter that has the package cryptography (python3-cryptography
// in Debian).
func python() string {
	for _, name := range []string{"python3", "/usr/bin/python3"} {
		if exec.Command(name, "-c", "import cryptography").Run() == nil {
			return name
		}
	}
	return "python3 with the package cryptography"
}
