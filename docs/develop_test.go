package docs_test

import (
	"os"
	"strings"
	"testing"
)

// TestGoOnPagesIsFromTheExample: each line of Go in docs/develop.md is in a program that
// tests run.
func TestGoOnPagesIsFromTheExample(t *testing.T) {
	page, err := os.ReadFile("develop.md")
	if err != nil {
		t.Fatal(err)
	}
	examples := []string{"../api/client/example_sender_test.go", "../node/example_test.go"}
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
		for line := range strings.Lines(code) {
			if !strings.Contains(string(program), line) {
				t.Errorf("%s does not have the line %q", example, line)
			}
		}
	}
}
