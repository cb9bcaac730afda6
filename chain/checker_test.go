package chain_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestSecondImplementationAgreesWithFinalityVectors runs testdata/finality.py, which was written
// from docs/protocol.md alone. It must hold for the vectors, and notice a change in each part.
func TestSecondImplementationAgreesWithFinalityVectors(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	check := func(file string) (string, error) {
		out, err := exec.CommandContext(t.Context(), python, "testdata/finality.py", file).CombinedOutput()
		return string(out), err
	}
	const file = "testdata/finality.json"
	if out, err := check(file); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	const signature = `[0-9a-f]{128}`
	altered, parts := string(raw), []struct{ name, old, new, noticed string }{
		{"keys", `"public": "f`, `"public": "e`, "address of alice:"},
		{"register", `12D3KooWC`, `12D3KooWD`, "register:"},
		{"genesis_checks", `\\"reward\\":50`, `\"reward\":51`, "hash of pow without validators"},
		{"slots", `"owners": \["12D3KooWQ`, `"owners": ["12D3KooWR`, "slots of set 0:"},
		{"chains", signature, strings.Repeat("0", 128), "pow-plain, height 1:"},
		{"votes", signature, strings.Repeat("0", 128), "vote, notarize:"},
		{"contradictions", `notarize`, `finalize`, "contradiction 0:"},
		{"proofs", signature, strings.Repeat("0", 128), "proof, no handover:"},
		{"receipts", signature, strings.Repeat("0", 128), "receipt, pow:"},
		{"rounds", signature, strings.Repeat("0", 128), "rounds, all well:"},
		{"answers", signature, strings.Repeat("0", 128), "answer, a new node asks for everything"},
	}
	for _, p := range parts {
		before, part, found := strings.Cut(altered, "\n \""+p.name+"\": ")
		at := regexp.MustCompile(p.old).FindStringIndex(part)
		if !found || at == nil {
			t.Fatalf("want %s in the part %q of the vectors, got none", p.old, p.name)
		}
		altered = before + "\n \"" + p.name + "\": " + part[:at[0]] + p.new + part[at[1]:]
	}
	path := filepath.Join(t.TempDir(), "altered.json")
	if err := os.WriteFile(path, []byte(altered), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := check(path)
	if err == nil {
		t.Errorf("want the exit code 1 for altered vectors, got 0")
	}
	for _, p := range parts {
		if !strings.Contains("\n"+out, "\n"+p.noticed) {
			t.Errorf("the altered part %q was not noticed\n%s", p.name, out)
		}
	}
}

// TestSecondImplementationAgreesWithOrganisationVectors runs testdata/organisations.py, which was
// written from docs/protocol.md alone. It must hold for the vectors, and notice each change of them.
func TestSecondImplementationAgreesWithOrganisationVectors(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	check := func(file string) (string, error) {
		out, err := exec.CommandContext(t.Context(), python, "-B", "testdata/organisations.py", file).CombinedOutput()
		return string(out), err
	}
	const file = "testdata/organisations.json"
	if out, err := check(file); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	altered, edits := string(raw), []struct{ old, new, noticed string }{
		{`\"bolt\":`, `\"Bolt\":`, "genesis, authority:"},
		{`"line":"acme:`, `"line":"bolt:`, "request, a request:"},
		{`"retired",1,1,0`, `"retired",1,2,0`, "writers, add, write, revoke, state:"},
		{`"rule":"writer"`, `"rule":"register"`, "writers, a stranger with coins:"},
		{`"tx_index":2,"canonical"`, `"tx_index":1,"canonical"`, "writers, add, revoke, write, transaction:"},
		{`"name":"core","confirm"`, `"name":"bolt","confirm"`, "receipt, an administration key that was voted in, name:"},
		{`"bolt":"not proved yet"`, `"bolt":"valid"`, "receipt, without finality, as bolt:"},
		{`"fails":"1"`, `"fails":"2"`, "receipt, a changed header:"},
	}
	for _, e := range edits {
		altered = strings.Replace(altered, e.old, e.new, 1)
	}
	path := filepath.Join(t.TempDir(), "altered.json")
	if err := os.WriteFile(path, []byte(altered), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := check(path)
	if err == nil {
		t.Errorf("want the exit code 1 for altered vectors, got 0")
	}
	for _, e := range edits {
		if !strings.Contains("\n"+out, "\n"+e.noticed) {
			t.Errorf("%s in place of %s was not noticed\n%s", e.new, e.old, out)
		}
	}
}
