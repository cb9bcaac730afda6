package walk

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// IgnoreMiss is a visible attempt to keep a file out of a record, which has failed.
type IgnoreMiss struct {
	error
	// Doubtful means that the user may well want the file recorded, so a warning is enough.
	Doubtful bool
}

// maxMisses bounds the messages and the memory for a tree with a list in each directory.
const maxMisses = 20

const (
	listBelow = "only the list at the top of the recorded directory counts (move its patterns there)"
	listAbove = "a list counts only if you record the directory that has it (record that directory, or name only paths that the list does not match)"
	listName  = "a list has to be named exactly " + record.IgnoreName + " (rename it)"
)

// listLike matches the name of an ignore list, and what typing, editors and file managers make of it.
var listLike = regexp.MustCompile(`(?i)^\s*([._]|[^.]+\.)?[li1](p2p|2p|p2)(node)?[-_.]?(ignore[sd]?|ingore|ignor|exclude)(\.txt|\.rtf|\.lnk|\.)*\s*$`)

// isListLike spares nearly all names of a large directory the regular expression.
func isListLike(name string) bool {
	return slices.ContainsFunc([]string{"2p", "2P", "p2", "P2"}, func(part string) bool { return strings.Contains(name, part) }) && listLike.MatchString(name)
}

// IgnoreCheck finds the files that are recorded although an ignore list was meant to keep them out. The
// zero value is ready. Use one for all paths of a job, and read it when their walks have ended.
type IgnoreCheck struct {
	misses []*IgnoreMiss
	above  map[string][]*ignoreList // by directory
}

// Misses returns the failed attempts. A pattern that merely matches nothing is none.
func (c *IgnoreCheck) Misses() []*IgnoreMiss { return c.misses }

func (c *IgnoreCheck) note(l *ignoreList, doubtful bool) {
	for _, miss := range l.misses() {
		miss.Doubtful = miss.Doubtful || doubtful
		isNoted := slices.ContainsFunc(c.misses, func(m *IgnoreMiss) bool { return m.Error() == miss.Error() })
		isFirstError := !miss.Doubtful && !slices.ContainsFunc(c.misses, func(m *IgnoreMiss) bool { return !m.Doubtful })
		if !isNoted && (len(c.misses) < maxMisses || isFirstError) {
			c.misses = append(c.misses, miss)
		}
	}
}

// Named checks a file that the user has named against the lists of the directories above it, because a
// pattern of the shell may have named it. wanted says that it is the only path, and probably meant.
func (c *IgnoreCheck) Named(path string, wanted bool) {
	for _, l := range c.listsAbove(path) {
		l.included("", func() string { return path })
		c.note(l, wanted)
	}
}

// listsAbove returns the lists of the directories above a path. Their field above is that path.
func (c *IgnoreCheck) listsAbove(path string) (lists []*ignoreList) {
	for _, at := range spellingsOf(path) {
		for below := filepath.Base(at); at != filepath.Dir(at); below = filepath.Base(at) + "/" + below {
			at = filepath.Dir(at)
			for _, l := range c.listsOf(at) {
				lists = append(lists, l.copyFor(norm.NFC.String(below)))
			}
		}
	}
	return lists
}

// usualNames are the names that listsOf tries. It lists no directory, because one above a file may be huge.
var usualNames = []string{record.IgnoreName, ".lp2pignore.txt", "lp2pignore", "lp2pignore.txt", ".lp2p-ignore", ".lp2pnodeignore"}

func (c *IgnoreCheck) listsOf(dir string) []*ignoreList {
	lists, known := c.above[dir]
	if known {
		return lists
	}
	for _, name := range usualNames {
		if l := readListAbove(filepath.Join(dir, name)); l != nil {
			lists = append(lists, l)
		}
	}
	if c.above == nil {
		c.above = map[string][]*ignoreList{}
	}
	c.above[dir] = lists
	return lists
}

// readListAbove returns the list at a path outside of the recorded directories, or nil.
func readListAbove(path string) *ignoreList {
	if _, err := os.Lstat(path); err != nil {
		return nil
	}
	info, err := os.Stat(path)
	if err != nil {
		return &ignoreList{path: path, invalid: errListIsGone}
	}
	if !safefile.IsFile(info.Mode()) {
		return nil
	}
	l := readIgnoreList(path, func() (*os.File, error) { return os.Open(path) })
	l.unused = listAbove
	if filepath.Base(path) != record.IgnoreName {
		l.unused = listName + ", and " + listAbove
	}
	return l
}

// copyFor returns a list that has noted nothing yet, for the paths below above.
func (l *ignoreList) copyFor(above string) *ignoreList {
	fresh := &ignoreList{path: l.path, invalid: l.invalid, unused: l.unused, above: above}
	for _, line := range l.lines {
		fresh.lines = append(fresh.lines, new(*line))
	}
	return fresh
}

func readIgnoreList(path string, open func() (*os.File, error)) *ignoreList {
	var content []byte
	f, err := open()
	if err == nil {
		defer f.Close()
		content, err = io.ReadAll(io.LimitReader(f, record.MaxIgnoreBytes+1))
	}
	if err != nil {
		return &ignoreList{path: path, invalid: fmt.Errorf("it cannot be read: %w (make it readable, or remove it)", withoutPath(err))}
	}
	l := parseIgnoreList(path, content)
	if l.invalid != nil {
		l.invalid = fmt.Errorf("it %w: %w", ErrPatterns, l.invalid)
	}
	return l
}

// treeCheck is the part of an IgnoreCheck for one walk. Its methods do nothing on a nil pointer.
type treeCheck struct {
	*IgnoreCheck
	root   string
	own    *ignoreList   // the one that the walk obeys, or nil
	lists  []*ignoreList // of the directories that the walk is in, the deepest last
	outer  []*ignoreList // of the directories above the root
	wanted bool          // as for IgnoreCheck.Named
}

// Obey makes the walk leave out what the directory's file .lp2pignore lists, and returns those patterns
// or nil. The walk reports to check what that file or another list fails to keep out. wanted is as for
// [IgnoreCheck.Named], and counts if a list leaves out the directory itself.
func (d *Dir) Obey(ctx context.Context, check *IgnoreCheck, wanted bool) (*record.Patterns, error) {
	patterns, content, err := d.readPatterns(ctx)
	if err != nil {
		return nil, err
	}
	d.Exclude = patterns.Match
	d.ignored = &treeCheck{IgnoreCheck: check, root: d.Name(), outer: check.listsAbove(d.Name()), wanted: wanted}
	for _, l := range d.ignored.outer {
		l.above += "/"
	}
	if patterns != nil {
		d.ignored.own = parseIgnoreList(filepath.Join(d.Name(), record.IgnoreName), content)
		d.ignored.lists = append(d.ignored.lists, d.ignored.own)
	}
	return patterns, nil
}

// ExcludeOwnList makes a walk leave out the file .lp2pignore too, if one of its patterns matches that
// name. Only an archive needs the file. Call it after Obey.
func (d *Dir) ExcludeOwnList() {
	own, exclude := d.ignored.own, d.Exclude
	if own != nil && slices.ContainsFunc(own.lines, (*ignoreLine).matchesOwnList) {
		d.Exclude = func(path string) bool { return path == record.IgnoreName || exclude(path) }
	}
}

// enter reads the lists of a directory that the walk does not obey, and returns the function that ends them.
func (c *treeCheck) enter(dir *os.File, at Entry, names []name) (leave func()) {
	if c == nil {
		return func() {}
	}
	outside := len(c.lists)
	for _, n := range names {
		_, onDisk, kind := n.parts()
		isOwn := at.Path == "" && onDisk == record.IgnoreName && c.own != nil
		if isOwn || !isListLike(onDisk) {
			continue
		}
		if l := c.readUnused(dir, at, onDisk, kind); l != nil {
			c.lists = append(c.lists, l)
		}
	}
	return func() {
		if at.Path == "" {
			c.leaveRoot()
			outside = 0
		}
		for _, l := range c.lists[outside:] {
			c.note(l, false)
		}
		c.lists = c.lists[:outside]
	}
}

var (
	errListIsLink    = errors.New("it is a symbolic link, and no link in a recorded directory is followed (replace it with a copy of the list)")
	errListIsGone    = errors.New("it is a symbolic link that leads nowhere (replace it with a copy of the list)")
	errListIsSpecial = errors.New("it is not a regular file (replace it with a file that has one pattern on each line)")
)

// readUnused returns a list in a subdirectory, with a wrong name or of a wrong kind, or nil if the entry is none.
func (c *treeCheck) readUnused(dir *os.File, at Entry, name string, kind byte) *ignoreList {
	path := filepath.Join(c.root, at.Path, name)
	isList := name == record.IgnoreName
	switch {
	case kind == kindLink:
		return &ignoreList{path: path, invalid: errListIsLink}
	case kind != kindFile && isList:
		return &ignoreList{path: path, invalid: errListIsSpecial}
	case kind != kindFile:
		return nil
	}
	l := readIgnoreList(path, func() (*os.File, error) { return openFile(dir, name) })
	l.below, l.unused = at.Normal, listBelow
	if !isList && at.Path == "" {
		l.unused = listName
	}
	return l
}

// openFile fails if something else has taken the place of a file since it was listed.
func openFile(dir *os.File, name string) (*os.File, error) {
	f, err := openEntry(dir, name)
	if err != nil {
		return nil, err
	}
	if _, err := fileVersion(f); err != nil {
		_ = f.Close() // it was only opened
		return nil, err
	}
	return f, nil
}

func (c *treeCheck) leaveRoot() {
	for _, l := range c.outer {
		isMatched := slices.ContainsFunc(l.lines, func(line *ignoreLine) bool { return line.literal.Match(l.above) })
		c.note(l, c.wanted && (isMatched || l.invalid != nil))
	}
}

func (c *treeCheck) excluded(e Entry) {
	if c != nil && c.own != nil {
		c.own.excluded(e.Normal)
	}
}

// included notes a file that is going to be recorded.
func (c *treeCheck) included(e Entry) {
	if c == nil || len(c.lists)+len(c.outer) == 0 {
		return
	}
	shown := func() string { return filepath.Join(c.root, e.Path) }
	if e.Path == record.IgnoreName {
		c.own.includedItself(shown())
		return
	}
	for _, l := range c.lists {
		l.included(e.Normal, shown)
	}
	for _, l := range c.outer {
		l.included(e.Normal, shown)
	}
}
