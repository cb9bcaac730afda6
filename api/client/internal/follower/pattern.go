package follower

// Some programs begin a file with a new name at each rotation, and have no fixed name for the current
// one. Their log is given as a pattern. The follower treats all matches as rotated files, which it knows
// by their content and records in their order, and it stays with the last one until a later one has text.
// A link to the latest name would miss the names of weekdays, and would move back when the newest file is deleted.

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

// patternOf returns the resolved pattern that the path of a log is, or "" if it is the name of a file. A * is
// part of a name if some path really begins like that up to the *, as the rotated files of such a log do too.
func patternOf(logFile string) string {
	end := strings.LastIndex(logFile, "*") + 1
	if _, err := path.Match(filepath.ToSlash(logFile), ""); end == 0 || err != nil {
		return ""
	}
	if named, _ := filepath.Glob(quoteGlob(logFile[:end]) + "*"); len(named) > 0 {
		return ""
	}
	return resolveGlob(logFile)
}

// currentFile returns the file to which the program of a log writes, as far as the names and times show
// that. It returns "" if logFile is a pattern without such a file.
func currentFile(logFile, receiptFile string) string {
	n := naming{pattern: patternOf(logFile)}
	if n.pattern == "" {
		return logFile
	}
	files, _ := n.list("", resolveDir(receiptFile)) // a scan returns the error
	return newest(files.rotated, n)
}

// newest returns the path of the last uncompressed match that is no stray by its name. It returns "" if there is none, or
// if a compressed one has a later name. A later time says nothing, because the compression may have set it.
func newest(matches []listed, n naming) string {
	files := withoutCopies(matches)
	sortMatches(files, n.Reused)
	last := -1
	for i, f := range files {
		isStray := last >= 0 && classify(matchOf(f), asPresent(files[last], n.Paths)) == stray
		if f.path == logname.Uncompressed(f.path) && !isStray {
			last = i
		}
	}
	supersedes := func(later listed) bool {
		hasWrongDate := isDatedAhead(later) && !isDatedAhead(files[last])
		return isNamedOlder(files[last].path, later.path, "") && !hasWrongDate
	}
	if last < 0 || slices.ContainsFunc(files[last+1:], supersedes) {
		return ""
	}
	return files[last].path
}

// currentMatch returns the file to which the program writes, or "" if there is none or the log is no pattern.
func (c *catalog) currentMatch() string {
	if !c.followsPattern() {
		return ""
	}
	isStray := func(f listed) bool { _, found := c.strays[f.path]; return found }
	return newest(slices.DeleteFunc(slices.Clone(c.files.rotated), isStray), c.names)
}

func (c *catalog) followsPattern() bool { return c.names.pattern != "" }

// livePath returns the fixed path of the current file, or "" for a pattern, which has none.
func (c *catalog) livePath() string {
	if c.followsPattern() {
		return ""
	}
	return c.logFile
}

// watchMatches returns the stamps of all matches. The times of the directories would not do, because a program
// may write its first line later, or reuse a file. The growth of a stray, or of a file that waits anyway, is worth no scan.
func (c *catalog) watchMatches() (stamps []stamp) {
	waits := map[string]bool{}
	for _, e := range c.Entries {
		waits[e.Path] = e.Waiting && !e.isGone()
	}
	paths, _ := filepath.Glob(c.names.pattern) // patternOf has checked it
	for _, path := range paths {
		info, _ := os.Stat(path) // a scan reports the error
		s := stampOf(info)
		if _, isStray := c.strays[path]; waits[path] || isStray {
			s = stamp{Inode: s.Inode}
		}
		stamps = append(stamps, s)
	}
	return stamps
}

// hasLaterMatch is hasLater for a pattern. Files that are gone do not count, because their disk may only be
// unmounted. The file of the present log counts if it has lost the text that was read.
func (c *catalog) hasLaterMatch() bool {
	return slices.ContainsFunc(c.Entries, func(e *entry) bool {
		isBeingRead := e == c.ownEntry && c.own != nil
		return e.Waiting && !e.isGone() && !isBeingRead
	})
}

// risesToNext reports whether the next file of a pattern follows the last one only if their counters ascend,
// although its name suggests the opposite. The next file has its final name, so its own start can state that.
func (c *catalog) risesToNext() bool {
	last, waiting := c.lastRecorded(), c.waiting()
	if !c.followsPattern() || last == nil || last.isGone() || len(waiting) == 0 {
		return false
	}
	next := waiting[0].Path
	return isNamedOlder(last.Path, next, loglink.Ascending) && !isNamedOlder(last.Path, next, "")
}

// suggestPattern warns once that a single file is followed although its program may go on in others. If the
// number in its name need not be a date, that takes a newer file with such a name.
func (c *catalog) suggestPattern() {
	if c.hasSuggested || c.followsPattern() || targetOf(c.logFile) != resolveDir(c.logFile) {
		return
	}
	pattern, isDated := logname.PatternFor(c.logFile)
	if pattern == "" || !isDated && !c.hasNewerMatch(pattern) {
		return
	}
	c.hasSuggested = true
	c.warn(fmt.Errorf("only %s is followed: if its program goes on in a file with the next date, follow the pattern \"%s\" instead, with the quotes", c.logFile, pattern))
}

// hasNewerMatch reports whether a match of a pattern was written after the log, and is none of its rotated files.
func (c *catalog) hasNewerMatch(pattern string) bool {
	paths, _ := filepath.Glob(pattern) // a malformed one has no match
	return slices.ContainsFunc(paths, func(path string) bool {
		return modTime(path).After(modTime(c.logFile)) && !c.names.fits(resolveDir(path))
	})
}
