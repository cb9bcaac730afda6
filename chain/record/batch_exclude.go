package record

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/internal/stricttext"
)

const (
	// IgnoreName is the file at the top of a directory whose patterns an archive leaves out.
	IgnoreName = ".lp2pignore"
	// MaxIgnoreBytes is the greatest size of that file.
	MaxIgnoreBytes = 64 << 10

	maxPatterns     = 100 // a verdict names them all
	maxPatternBytes = 256
)

// Patterns select the files that a comparison with a directory leaves out (protocol §9.8). A nil
// pointer selects none.
type Patterns struct {
	all  []pattern
	file *Entry // the file that they are from, or nil
}

type pattern struct {
	text      string
	names     [][]string // each name, split at its stars
	fromTop   bool
	directory bool
}

// ParsePatterns reads patterns that a user has typed.
func ParsePatterns(texts ...string) (*Patterns, error) {
	p := &Patterns{}
	for _, text := range texts {
		if err := p.add(text); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// ParseIgnoreFile reads the content of the file IgnoreName. Its errors name the line.
func ParseIgnoreFile(content []byte) (*Patterns, error) {
	if len(content) > MaxIgnoreBytes {
		return nil, fmt.Errorf("it has more than %d bytes", MaxIgnoreBytes)
	}
	text, err := stricttext.Text(content)
	if err != nil {
		return nil, err
	}
	if !utf8.Valid(text) {
		return nil, errors.New("it is not UTF-8 (save it in that encoding)")
	}
	p := &Patterns{file: &Entry{Path: IgnoreName, SHA256: sha256.Sum256(content), Size: uint64(len(content))}}
	for i, line := range strings.Split(string(text), "\n") {
		if line = strings.Trim(line, " \t\r"); line == "" || line[0] == '#' && !strings.Contains(line, "\r") {
			continue
		}
		if strings.Contains(line, "\x00") {
			return nil, fmt.Errorf("line %d: it has a zero byte (save the file as UTF-8)", i+1)
		}
		if err := p.add(line); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	return p, nil
}

func (p *Patterns) add(text string) error {
	path, directory := strings.CutSuffix(comparableName(text), "/")
	one := pattern{text: text, fromTop: strings.Contains(path, "/"), directory: directory}
	path = strings.TrimPrefix(path, "/")
	switch {
	case len(p.all) == maxPatterns:
		return fmt.Errorf("want at most %d patterns (join some with *)", maxPatterns)
	case len(text) > maxPatternBytes || !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
		return fmt.Errorf("want a pattern of at most %d bytes in UTF-8 without control characters, got %s", maxPatternBytes, quote(text))
	case strings.HasPrefix(text, "!") || strings.Contains(text, "**") || strings.ContainsAny(text, `?[\`):
		return fmt.Errorf(`the pattern %s has a leading !, or **, ?, [ or \ (use only * within a name, and / between names)`, quote(text))
	case checkPath(path) != nil:
		return fmt.Errorf("the pattern %s has a name that is empty, . or .. (write a path from the top as /NAME)", quote(text))
	}
	for name := range strings.SplitSeq(path, "/") {
		one.names = append(one.names, strings.Split(name, "*"))
	}
	p.all = append(p.all, one)
	return nil
}

// Match reports whether a pattern leaves out a path, or a directory above it. The path of a
// directory ends in a slash. No pattern leaves out the file IgnoreName at the top.
func (p *Patterns) Match(path string) bool {
	if p == nil || len(p.all) == 0 || path == IgnoreName {
		return false
	}
	if !isASCII(path) {
		path = comparableName(path)
	}
	return slices.ContainsFunc(p.all, func(one pattern) bool { return one.match(path) })
}

func (p pattern) match(path string) bool {
	for i := 0; path != ""; {
		name, rest, isDirectory := strings.Cut(path, "/")
		switch fits := matchName(p.names[i], name); {
		case fits && i == len(p.names)-1:
			return isDirectory || !p.directory
		case fits:
			i++
		case p.fromTop:
			return false
		}
		path = rest
	}
	return false
}

// matchName reports whether a name consists of parts with any text between them.
func matchName(parts []string, name string) bool {
	rest, ok := strings.CutPrefix(name, parts[0])
	if len(parts) == 1 {
		return ok && rest == ""
	}
	for _, part := range parts[1 : len(parts)-1] {
		if ok {
			_, rest, ok = strings.Cut(rest, part)
		}
	}
	return ok && strings.HasSuffix(rest, parts[len(parts)-1])
}

func (p *Patterns) texts() (texts []string) {
	if p != nil {
		for _, one := range p.all {
			texts = append(texts, one.text)
		}
	}
	return texts
}

// Entries returns the entries of a directory that the patterns do not leave out. If the patterns are
// from a file, its entry stands for the bytes that were parsed, whatever the directory has by now.
// So a file cannot change between giving its patterns and being hashed.
func (p *Patterns) Entries(directory iter.Seq[Entry]) iter.Seq[Entry] {
	if p == nil {
		return directory
	}
	return func(yield func(Entry) bool) {
		due := p.file != nil
		for e := range directory {
			if due && e.Path >= IgnoreName {
				if due = false; !yield(*p.file) {
					return
				}
			}
			if (p.file == nil || e.Path != IgnoreName) && !p.Match(e.Path) && !yield(e) {
				return
			}
		}
		if due {
			yield(*p.file)
		}
	}
}
