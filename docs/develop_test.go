package docs_test

import (
	"os"
	"strings"
	"testing"
)

// TestCodeOnThePageIsFromTheExamples: docs/develop.md quotes programs from examples/, which
// TestExamplesWorkOnALedgerWithAToken in deploy/system runs. That test takes the other blocks from the page.
func TestCodeOnThePageIsFromTheExamples(t *testing.T) {
	page, err := os.ReadFile("develop.md")
	if err != nil {
		t.Fatal(err)
	}
	for language, examples := range map[string][]string{
		"go": {"client/main.go", "embedded/main.go"}, "python": {"", "", "read.py"}, "js": {"", "", "read.mjs", ""},
	} {
		blocks := strings.Split(string(page), "```"+language+"\n")[1:]
		if len(blocks) != len(examples) {
			t.Fatalf("want %d blocks of %s in docs/develop.md, got %d", len(examples), language, len(blocks))
		}
		for i, example := range examples {
			if example == "" {
				continue
			}
			program, err := os.ReadFile("../examples/" + example)
			if err != nil {
				t.Fatal(err)
			}
			code, _, _ := strings.Cut(blocks[i], "```")
			if code == "" || !strings.Contains(string(program), code) {
				t.Errorf("block %d of %s in docs/develop.md is not in examples/%s: copy it into the page again", i+1, language, example)
			}
		}
	}
}
