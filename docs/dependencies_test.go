package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// librariesSection returns the part of dependencies.md that says why we use each library.
func librariesSection(t *testing.T) string {
	t.Helper()
	section, _, _ := strings.Cut(readPage(t, "dependencies.md"), "\n## Upgrading a library")
	return section
}

func TestEachLibraryIsExplained(t *testing.T) {
	goMod, err := os.ReadFile("../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	direct := regexp.MustCompile(`(?m)^\t(\S+) v\S+\r?$`).FindAllStringSubmatch(string(goMod), -1)
	if len(direct) < 10 {
		t.Fatalf("found only %q in go.mod", direct)
	}
	spans := codeSpans(librariesSection(t))
	for _, m := range direct {
		if !spans[m[1]] {
			t.Errorf("the section Libraries of docs/dependencies.md does not say why we use %s", m[1])
		}
	}
}

func TestTableOfLibraryAssumptionsNamesExistingCode(t *testing.T) {
	_, section, _ := strings.Cut(readPage(t, "dependencies.md"), "\n## Upgrading a library")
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
			t.Errorf("docs/dependencies.md has a row without a path or a test: %s", row[0])
		}
		for _, path := range paths {
			if _, err := os.Stat(filepath.Join("..", path[1])); err != nil {
				t.Errorf("docs/dependencies.md names %s: %v", path[1], err)
			}
		}
		for _, test := range tests {
			if !declared[test] {
				t.Errorf("docs/dependencies.md names %s, which no test file declares", test)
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
