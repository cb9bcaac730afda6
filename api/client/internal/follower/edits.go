package follower

import (
	"cmp"
	"fmt"
	"io"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// sampleBytes is how much of two files is compared to tell whether one is an edited copy of the other.
const sampleBytes = 64 << 10

// backupSuffix matches the names under which editors, sed and patch keep an original.
var backupSuffix = regexp.MustCompile(`(~|\.bak|\.orig)$`)

// restartIfEdited notes a loss if the next file looks like an edited form of a recorded one. That is
// only a suspicion, so the file is still recorded, but its start does not claim a rotation.
func (w *follower) restartIfEdited(next listed) error {
	why := w.catalog.whyEdited(next)
	if why == nil || w.series.current().restarts() {
		return nil
	}
	w.warn(fmt.Errorf("%w, and its log begins as restarted", why))
	return w.series.end(nil, true, nil)
}

func (c *catalog) whyEdited(next listed) error {
	last := c.lastRecorded()
	if last == nil {
		return nil
	}
	before, exists := c.fileOf(last)
	switch {
	case !exists:
	case next.path != c.logFile && c.isNamedOlder(next.path, before.path):
		return fmt.Errorf("%s is older than the recorded %s by its name, so it may have been changed or put back", next.path, before.path)
	case backupSuffix.MatchString(before.path) && repeatsLines(next, before):
		return fmt.Errorf("%s repeats lines of %s, so it may be an edited copy of that file", next.path, before.path)
	}
	return nil
}

// isNamedOlder reports whether two files have names of one scheme, in which the first is certainly older.
func (c *catalog) isNamedOlder(path, other string) bool {
	isOlder := func(numbering loglink.Numbering) bool {
		a, b := parseLogName(path, numbering), parseLogName(other, numbering)
		return a.Shape == b.Shape && a.Compare(b) < 0
	}
	usual, seen := c.numberingOfFiles()
	if known := cmp.Or(seen, c.Numberings[usual]); known != "" {
		return isOlder(known)
	}
	return isOlder(loglink.Ascending) && isOlder(loglink.Descending)
}

func parseLogName(path string, numbering loglink.Numbering) loglink.LogName {
	return loglink.ParseLogName(filepath.ToSlash(path), numbering)
}

// repeatsLines reports whether a file has at least half of the first lines of an original.
func repeatsLines(f, original listed) bool {
	has, lines, repeated := firstLines(f), firstLines(original), 0
	for line := range lines {
		if has[line] {
			repeated++
		}
	}
	return repeated > 0 && 2*repeated >= len(lines)
}

// firstLines returns the lines in the first sampleBytes of a file, as far as they can be read.
func firstLines(f listed) map[string]bool {
	log, err := openListed(f)
	if err != nil {
		return nil
	}
	defer log.Close()
	text, _ := io.ReadAll(io.LimitReader(log.From(0), sampleBytes))
	lines := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		lines[strings.TrimRight(line, "\r\n")] = true
	}
	return lines
}
