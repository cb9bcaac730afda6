package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func TestTableOfLibraryAssumptionsNamesExistingCode(t *testing.T) {
	page, err := os.ReadFile("../CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### Upgrading a library")
	section, _, _ = strings.Cut(section, "\n#")
	rows := regexp.MustCompile(`(?m)^\| (.+) \| .+ \| (.+) \|`).FindAllStringSubmatch(section, -1)
	if len(rows) < 10 {
		t.Fatalf("found only %d rows", len(rows))
	}
	codeSpan := regexp.MustCompile("`([^`]+)`")
	testName := regexp.MustCompile(`\bTest\w+`)
	declared := declaredTests(t)
	for _, row := range rows[1:] { // The first row has the headings.
		paths := codeSpan.FindAllStringSubmatch(row[1], -1)
		tests := testName.FindAllString(row[2], -1)
		if len(paths) == 0 || len(tests) == 0 {
			t.Errorf("CONTRIBUTING.md has a row without a path or a test: %s", row[0])
		}
		for _, path := range paths {
			if _, err := os.Stat(filepath.Join("..", path[1])); err != nil {
				t.Errorf("CONTRIBUTING.md names %s: %v", path[1], err)
			}
		}
		for _, test := range tests {
			if !declared[test] {
				t.Errorf("CONTRIBUTING.md names %s, which no test file declares", test)
			}
		}
	}
}

// declaredTests returns the names of the repository's tests. A name that only a comment mentions does not count.
func declaredTests(t *testing.T) map[string]bool {
	t.Helper()
	declaration := regexp.MustCompile(`\nfunc (Test\w+)\(`)
	names := map[string]bool{}
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		for _, m := range declaration.FindAllSubmatch(text, -1) {
			names[string(m[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}
