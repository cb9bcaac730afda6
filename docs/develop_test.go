package docs_test

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// TestCodeOnThePageIsFromTheExamples: the pages quote programs from examples/, which
// TestExamplesWorkOnALedgerWithAToken in test/system runs. That test takes the other blocks from the page.
func TestCodeOnThePageIsFromTheExamples(t *testing.T) {
	requireQuotes(t, "develop.md", map[string][]string{
		"go": nil, "python": {"", ""}, "js": {"", ""},
	})
	requireQuotes(t, "http-api.md", map[string][]string{"go": nil, "python": nil, "js": {""}})
	requireQuotes(t, "own-chain.md", map[string][]string{"go": slices.Repeat([]string{"ownrule/main.go"}, 7)})
}

// requireQuotes takes the example of each block of a page by its language, or "" for a block that quotes none.
func requireQuotes(t *testing.T, name string, quoted map[string][]string) {
	page, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for language, examples := range quoted {
		blocks := strings.Split(string(page), "```"+language+"\n")[1:]
		if len(blocks) != len(examples) {
			t.Fatalf("want %d blocks of %s in docs/%s, got %d", len(examples), language, name, len(blocks))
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
				t.Errorf("block %d of %s in docs/%s is not in examples/%s: copy it into the page again", i+1, language, name, example)
			}
		}
	}
}
