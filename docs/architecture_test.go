package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
)

// codeSpans returns what a page has between backticks, outside its blocks of code.
func codeSpans(page string) map[string]bool {
	prose := regexp.MustCompile("(?s)```.*?```").ReplaceAllString(page, "")
	spans := map[string]bool{}
	for _, m := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(prose, -1) {
		spans[m[1]] = true
	}
	return spans
}

func TestArchitectureNamesExistingCode(t *testing.T) {
	path := regexp.MustCompile(`^(api|bootstrap|chain|cmd|deploy|internal|miner|node|p2p|test)/[\w/.]+$`)
	// A name is in mixed case or has a qualifier. Other words may be flags, codes or fields of JSON.
	name := regexp.MustCompile(`^(?:\w+\.(\w+)|(\w+[a-z][A-Z]\w*))$`)
	file := regexp.MustCompile(`\.(go|md)$`)
	words := wordsOfSource(t)
	checked := 0
	for span := range codeSpans(readPage(t, "architecture.md") + librariesSection(t)) {
		if path.MatchString(span) {
			checked++
			if _, err := os.Stat(filepath.Join("..", span)); err != nil {
				t.Errorf("architecture.md or dependencies.md names %s: %v", span, err)
			}
		} else if m := name.FindStringSubmatch(span); m != nil && !file.MatchString(span) && !words[m[1]+m[2]] {
			t.Errorf("architecture.md or dependencies.md names %s, which is in no source file", span)
		}
	}
	if checked < 17 {
		t.Errorf("found only %d paths", checked)
	}
}

// wordsOfSource returns the identifiers and all other words in the repository's Go and JavaScript files.
func wordsOfSource(t *testing.T) map[string]bool {
	t.Helper()
	isSeparator := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	words := map[string]bool{}
	err := filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" && filepath.Ext(path) != ".js" {
			return err
		}
		text, err := os.ReadFile(path)
		for word := range strings.FieldsFuncSeq(string(text), isSeparator) {
			words[word] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return words
}
