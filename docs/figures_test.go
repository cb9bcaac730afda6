package docs_test

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// TestREADMEHasTheFiguresOfTheManual finds each figure in both places by the words around it, in which # stands for it.
func TestREADMEHasTheFiguresOfTheManual(t *testing.T) {
	for _, row := range []struct{ inREADME, page, onPage string }{
		{"computes # million hashes", "performance.md", "| the kernel for AVX-512 | # |"},
		{"# million with only AVX2", "performance.md", "| the kernel for AVX2 | # |"},
		{"a new empty block in # ms", "performance.md", "| 10 | empty | # |"},
		{"its final receipt after # ms", "performance.md", "at a sustained 20 records a second | # ms"},
		{"returns # receipts a second", "performance.md", "with one validator | # |"},
		{"# proofs of aggregated events", "performance.md", "with four validators | # |"},
		{"a resident set of # MB", "performance.md", "a resident set of # MB"},
		{"accepts # records", "gateway.md", "against # for records"},
		{"# events a second", "gateway.md", "# a second by default"},
	} {
		if got, want := findFigure(t, "../README.md", row.inREADME), findFigure(t, row.page, row.onPage); got != want {
			t.Errorf("the README has %s in %q, but docs/%s has %s", got, row.inREADME, row.page, want)
		}
	}
}

// findFigure returns the number that stands in place of the # of a phrase, which the page must have exactly once.
func findFigure(t *testing.T, path, phrase string) string {
	t.Helper()
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	pattern := regexp.MustCompile(strings.Replace(regexp.QuoteMeta(phrase), "#", `(\d[\d,.]*)`, 1))
	found := pattern.FindAllStringSubmatch(strings.Join(strings.Fields(string(page)), " "), -1)
	if len(found) != 1 {
		t.Fatalf("want %q once in %s, got it %d times", phrase, path, len(found))
	}
	return found[0][1]
}
