package docs_test

import (
	"os"
	"strings"
	"testing"
)

// TestGoOnPagesIsFromTheExample: the blocks of Go in docs/develop.md are whole programs from
// examples/. TestGoProgramsRunAsThePageSays in deploy/system runs them.
func TestGoOnPagesIsFromTheExample(t *testing.T) {
	page, err := os.ReadFile("develop.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := []string{"../examples/client/main.go", "../examples/embedded/main.go"}
	blocks := strings.Split(string(page), "```go\n")[1:]
	if len(blocks) != len(examples) {
		t.Fatalf("want %d blocks of Go in docs/develop.md, got %d", len(examples), len(blocks))
	}
	for i, example := range examples {
		program, err := os.ReadFile(example)
		if err != nil {
			t.Fatal(err)
		}
		code, _, _ := strings.Cut(blocks[i], "```")
		if code != string(program) {
			t.Errorf("block %d of Go in docs/develop.md differs from %s: copy the file into the page", i+1, example)
		}
	}
}
