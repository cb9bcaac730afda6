// Package docs holds the manual, which `lp2pnode help` shows and in which `lp2pnode explain` looks messages up.
//
// The API of this package may change in any release.
package docs

import (
	"embed"
	"io/fs"
	"regexp"
	"strings"
)

//go:embed *.md
var pages embed.FS

// Pages returns the pages of the manual in Markdown. Their names and contents may change in any release.
func Pages() fs.FS { return pages }

// Entry is one row of docs/errors.md.
type Entry struct {
	Message string // the whole name of a rule or reason, or a part of a message; … stands for any text
	Why     string
	Do      string
}

var row = regexp.MustCompile("(?m)^\\| `([^`]+)` \\| (.+) \\| (.+) \\|$")

// Entries returns the rows of docs/errors.md.
func Entries() []Entry {
	var entries []Entry
	page, _ := pages.ReadFile("errors.md") // it is embedded
	for _, m := range row.FindAllStringSubmatch(string(page), -1) {
		entries = append(entries, Entry{m[1], m[2], m[3]})
	}
	return entries
}

var ruleName = regexp.MustCompile(`rule ([a-z_]+)`)

// Find returns the entry for a message that lp2pnode has printed, or for the name of a
// rule or reason.
func Find(text string) (Entry, bool) {
	name := strings.TrimSpace(text)
	if m := ruleName.FindStringSubmatch(text); m != nil {
		name = m[1]
	}
	for _, e := range Entries() {
		if e.Message == name || strings.ContainsRune(e.Message, ' ') && contains(text, e.Message) {
			return e, true
		}
	}
	return Entry{}, false
}

// contains reports whether text has the parts of message between its … in order.
func contains(text, message string) bool {
	for part := range strings.SplitSeq(message, "…") {
		_, rest, found := strings.Cut(text, part)
		if !found {
			return false
		}
		text = rest
	}
	return true
}
