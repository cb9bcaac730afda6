package walk

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/stricttext"
)

// ignoreList is a list of patterns whose effect is checked.
type ignoreList struct {
	path    string // of its file, for messages
	lines   []*ignoreLine
	invalid error  // why it cannot be read as a list, or nil
	unused  string // why the walk does not obey it and what to do, or ""

	// A path of the walk that begins with below is, for this list, above and then the rest.
	below, above string
}

// ignoreLine is a pattern, with the first file that it has failed to keep out in each way.
type ignoreLine struct {
	number int
	text   string
	advice string // about meant

	literal, meant, folded *record.Patterns // as written, as guessed, and in lower case
	effective              bool             // it has left something out
	missed, missedByCase   string

	extensions        []string // that the line may have meant, in lower case
	missedByExtension string
}

func parseIgnoreList(path string, content []byte) *ignoreList {
	l := &ignoreList{path: path}
	if _, l.invalid = record.ParseIgnoreFile(content); l.invalid != nil {
		return l
	}
	text, _ := stricttext.Text(content) // it has just been parsed
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.Trim(line, " \t\r"); line == "" || line[0] == '#' {
			continue
		}
		g := guessLine(line, filepath.Dir(path))
		l.lines = append(l.lines, &ignoreLine{
			number: i + 1, text: line, advice: g.advice, extensions: bareExtensions(line, g),
			literal: compile(line), meant: compile(g.patterns...), folded: compile(strings.ToLower(line)),
		})
	}
	return l
}

// matchesOwnList asks about a file of that name one level down, because no pattern matches the list at the top.
func (line *ignoreLine) matchesOwnList() bool {
	name := strings.TrimPrefix(line.text, "/")
	return !strings.Contains(name, "/") && compile("/top/"+name).Match("top/"+record.IgnoreName)
}

func (line *ignoreLine) isUsualName() bool { return slices.Contains(usualHiddenNames, line.text) }

// excluded notes an entry that the list has left out.
func (l *ignoreList) excluded(path string) {
	for _, line := range l.lines {
		line.effective = line.effective || line.literal.Match(path)
	}
}

// included notes a file that is going to be recorded. shown names it in a message.
func (l *ignoreList) included(path string, shown func() string) {
	path, inside := strings.CutPrefix(path, l.below)
	if !inside {
		return
	}
	path = l.above + path
	lower := strings.ToLower(path)
	for _, line := range l.lines {
		switch {
		case line.missed != "":
		case l.unused != "" && line.literal.Match(path), line.meant.Match(lower):
			line.missed = shown()
		case line.missedByCase == "" && line.folded.Match(lower):
			line.missedByCase = shown()
		case line.missedByExtension == "" && slices.ContainsFunc(line.extensions, func(e string) bool { return strings.HasSuffix(lower, e) }):
			line.missedByExtension = shown()
		}
	}
}

// includedItself notes that the list's own file is going to be recorded. The pointer may be nil.
func (l *ignoreList) includedItself(shown string) {
	if l == nil {
		return
	}
	for _, line := range l.lines {
		if strings.TrimPrefix(line.text, "/") == record.IgnoreName {
			line.missed, line.advice = shown, "the verdict on an archive depends on its list (remove the line)"
		}
	}
}

// misses returns what the list has failed to keep out.
func (l *ignoreList) misses() (found []*IgnoreMiss) {
	if l.invalid != nil {
		return []*IgnoreMiss{{error: fmt.Errorf("%s keeps nothing out, because %w", l.path, l.invalid)}}
	}
	for _, line := range l.lines {
		miss := func(file, why string, doubtful bool) {
			err := fmt.Errorf("%s, line %d: the pattern %q does not keep %q out, because %s", l.path, line.number, line.text, file, why)
			found = append(found, &IgnoreMiss{err, doubtful})
		}
		switch {
		case l.unused != "" && line.missed != "":
			miss(line.missed, l.unused, false)
			return found // the other lines need the same change
		case l.unused != "" && line.missedByCase != "":
			miss(line.missedByCase, l.unused, true)
		case l.unused != "" && line.missedByExtension != "" && !line.isUsualName():
			miss(line.missedByExtension, l.unused, true)
		case l.unused != "":
		case line.missed != "" && !line.effective:
			miss(line.missed, line.advice, false)
		case line.missedByCase != "":
			mayBeMeant := line.effective && !strings.Contains(line.text, "*") // build and BUILD are different things, but *.key and *.KEY are not
			miss(line.missedByCase, "case matters (add a line with the file's own spelling)", mayBeMeant)
		case line.missedByExtension != "" && !line.effective:
			why := fmt.Sprintf("a pattern has to match the whole name (write *%s for the extension, or /%[1]s for only that name)", line.extensions[0])
			miss(line.missedByExtension, why, line.isUsualName())
		}
	}
	return found
}
