package walk

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/lp2pnode/lp2pnode/chain/record"
)

// A guess is what the author of a line of an ignore list has probably meant, if the line has no effect.
// Guesses never leave a file out, because the patterns are part of an archive's verdict (protocol §9.8).
type guess struct {
	patterns []string // in lower case, because a line may have that mistake too
	advice   string   // the mistake, and how to correct it
}

// maxGuessed bounds the patterns of one guess.
const maxGuessed = 32

var (
	trailingComment = regexp.MustCompile(`\s+#.*|#[^*#].*|\s+(;|--)\s.*`) // but not C#, or *.#* of editors
	bullet          = regexp.MustCompile(`^[•–]\s+`)
	variable        = regexp.MustCompile(`^(~|\$\{?[A-Z_]+\}?)$`)            // but not $RECYCLE.BIN
	commaSuffix     = regexp.MustCompile(`^[^,]+,(v|cover)$`)                // of the files of RCS and of coverage.py
	excludeOption   = regexp.MustCompile(`^(-\s+|(--)?exclude\s*[=:\s]\s*)`) // as for rsync and tar
	alternatives    = regexp.MustCompile(`^([^{]*)\{([^{}]*,[^{}]*)\}(.*)$`)
)

const quotes = "\"'`“”„‘’«»"

// guessLine undoes the habits of other tools, one after the other. dir is the directory of the list. The
// guess has no patterns if the line shows none of these habits.
func guessLine(line, dir string) guess {
	g := guess{patterns: []string{line}}
	for _, step := range []struct {
		advice string
		undo   func(string) []string
	}{
		{"it has an invisible character (type the line again)", withoutInvisible},
		{"a comment after a pattern is part of the pattern (put the comment on a line of its own)", remove(trailingComment)},
		{"an option of another program is part of the pattern (write only the pattern)", remove(excludeOption)},
		{"a bullet is part of the pattern (write only the pattern)", remove(bullet)},
		{"braces are part of the pattern (write each pattern on a line of its own)", expandBraces},
		{"the whole line is one pattern (write each pattern on a line of its own, without commas)", splitLine},
		{"quotes are part of the pattern (leave them out)", func(s string) []string { return []string{strings.Trim(s, quotes)} }},
		{"it is no regular expression (use only * within a name)", withoutRegexp},
		{"a path begins at the directory of the list (write it as /NAME)", func(s string) []string { return fromTop(s, dir) }},
	} {
		var next []string
		for _, pattern := range g.patterns {
			next = append(next, step.undo(pattern)...)
		}
		if g.advice == "" && !slices.Equal(next, g.patterns) {
			g.advice = step.advice
		}
		g.patterns = next[:min(len(next), maxGuessed)]
	}
	if g.advice == "" {
		return guess{}
	}
	for i, pattern := range g.patterns {
		g.patterns[i] = strings.ToLower(pattern)
	}
	return g
}

var bareExtension = regexp.MustCompile(`^(\.[a-z0-9]+)+$`)

// usualHiddenNames look like extensions, but many lists have them for the file or directory of that name.
var usualHiddenNames = []string{
	".build", ".bundle", ".cache", ".classpath", ".config", ".coverage", ".dockerignore", ".env", ".env.local", ".envrc", ".git",
	".gitattributes", ".gitignore", ".gradle", ".hg", ".history", ".idea", ".local", ".metadata", ".next", ".npmrc", ".project",
	".settings", ".ssh", ".svn", ".terraform", ".venv", ".vs", ".vscode", record.IgnoreName,
}

// bareExtensions returns those of a line and its guessed patterns that may lack a star, as .tmp does.
func bareExtensions(line string, g guess) []string {
	return slices.DeleteFunc(append([]string{strings.ToLower(line)}, g.patterns...), func(s string) bool { return !bareExtension.MatchString(s) })
}

func remove(part *regexp.Regexp) func(string) []string {
	return func(s string) []string { return []string{part.ReplaceAllString(s, "")} }
}

func withoutInvisible(s string) []string {
	return []string{strings.TrimSpace(strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Cf, r):
			return -1
		case unicode.IsSpace(r):
			return ' '
		}
		return r
	}, s))}
}

func expandBraces(s string) (patterns []string) {
	m := alternatives.FindStringSubmatch(s)
	if m == nil {
		return []string{s}
	}
	for one := range strings.SplitSeq(m[2], ",") {
		patterns = append(patterns, m[1]+strings.TrimSpace(one)+m[3])
	}
	return patterns
}

// splitLine splits at spaces only between what looks like patterns, because many names have spaces.
func splitLine(s string) (patterns []string) {
	if commaSuffix.MatchString(s) {
		return []string{s}
	}
	for _, part := range strings.FieldsFunc(s, func(r rune) bool { return r == ',' || r == ';' || r == '|' }) {
		words := strings.Fields(part)
		if !arePatterns(words) {
			words = []string{strings.TrimSpace(part)}
		}
		patterns = append(patterns, words...)
	}
	return patterns
}

// arePatterns reports whether the first word is a complete pattern, or each word looks like a path.
func arePatterns(words []string) bool {
	if len(words) > 0 && (strings.HasPrefix(words[0], "*.") || strings.HasSuffix(words[0], "/")) {
		return true
	}
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.ContainsAny(word, "./") })
}

// withoutRegexp leaves ~$*, *$ and $RECYCLE.BIN alone, which are usual patterns.
func withoutRegexp(s string) []string {
	if s == "*$" || !strings.HasPrefix(s, "^") && !strings.HasSuffix(s, "$") {
		return []string{s}
	}
	return []string{strings.ReplaceAll(strings.TrimSuffix(strings.TrimPrefix(s, "^"), "$"), ".*", "*")}
}

// fromTop removes the start of a path that leads to dir: by its name, by a link, or by a variable.
func fromTop(s, dir string) (patterns []string) {
	top, err := os.Stat(dir)
	names := strings.Split(s, "/")
	for i, name := range names[:len(names)-1] {
		start, rest := strings.Join(names[:i+1], "/"), "/"+strings.Join(names[i+1:], "/")
		leadsThere := i == 0 && variable.MatchString(name) || slices.Contains(namesOf(dir), name)
		if info, missing := os.Stat(start); filepath.IsAbs(start) && missing == nil && err == nil && os.SameFile(info, top) {
			leadsThere = true
		}
		if leadsThere && rest != "/" {
			patterns = append(patterns, rest)
		}
	}
	if patterns == nil {
		return []string{s}
	}
	return patterns
}

// namesOf returns the last name of a path, and that of its target.
func namesOf(path string) (names []string) {
	for _, spelling := range spellingsOf(path) {
		names = append(names, filepath.Base(spelling))
	}
	return names
}

// spellingsOf returns the absolute form of a path, and the path without links if that differs.
func spellingsOf(path string) []string {
	abs, err := filepath.Abs(path)
	if err != nil {
		return nil
	}
	if target, err := filepath.EvalSymlinks(abs); err == nil && target != abs {
		return []string{abs, target}
	}
	return []string{abs}
}

// compile returns the valid ones of some patterns, or nil.
func compile(texts ...string) *record.Patterns {
	texts = slices.DeleteFunc(slices.Clone(texts), func(text string) bool {
		_, err := record.ParsePatterns(text)
		return err != nil
	})
	patterns, err := record.ParsePatterns(texts...)
	if err != nil || len(texts) == 0 {
		return nil
	}
	return patterns
}
