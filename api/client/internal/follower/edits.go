package follower

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

// sampleBytes is how much of two files is compared to tell whether one is an edited copy of the other.
const sampleBytes = 64 << 10

// warnIfEdited reports a next file that repeats the text of a recorded one beside its backup, or has the name
// of an earlier log. Both are guesses, because headings repeat and names may wrap, so no restart is signed.
func (w *follower) warnIfEdited(next listed) {
	c := w.catalog
	last := c.lastRecorded()
	if last == nil || w.series.current().restarts() {
		return
	}
	switch before, exists := c.fileOf(last); {
	case !exists:
	case logname.IsBackup(before.path) && repeatsLines(next, before):
		w.warn(fmt.Errorf("%s repeats lines of %s, so it may be an edited copy of that file: it is recorded as a further log, and an audit will name both files", next.path, before.path))
	case c.replacesRecorded(next) && c.precedes(next.path, before.path):
		w.warn(fmt.Errorf("%s has taken the place of a log that was recorded before %s: unless the rotation reuses its names, that log was changed", next.path, before.path))
	}
}

// replacesRecorded reports whether the text of a recorded log disappeared when a rotated file appeared.
func (c *catalog) replacesRecorded(f listed) bool {
	at := slices.IndexFunc(c.Entries, func(e *entry) bool { return e.Waiting && e.Path == f.path })
	return at >= 0 && slices.ContainsFunc(c.Entries, func(e *entry) bool {
		return e.Receipts != "" && e.isGone() && e.Gone.After(c.Entries[at].seen.Add(-returnTime))
	})
}

// precedes is isNamedOlder for the numbering that the rotations have shown, or else for both.
func (c *catalog) precedes(path, other string) bool {
	usual, seen := c.numberingOfFiles()
	if known := cmp.Or(seen, c.Numberings[usual]); known != "" {
		return isNamedOlder(path, other, known)
	}
	return isNamedOlder(path, other, loglink.Ascending) && isNamedOlder(path, other, loglink.Descending)
}

// pairErased finds the recorded files whose erased lines were overwritten. Their receipt files still fit
// them. A single intact line may be the heading of any log, so the file must then have kept its name.
func (s *scan) pairErased(ctx context.Context) {
	for _, e := range s.unpairedEntries() {
		if e.Receipts == "" || e.isGone() && time.Since(e.Gone) > returnTime {
			continue
		}
		for _, f := range s.unpairedFiles() {
			fit := compare(ctx, f.listed, filepath.Join(filepath.Dir(s.receiptFile), filepath.Base(e.Receipts)))
			keepsName := !fit.HasMore && logname.Uncompressed(f.path) == logname.Uncompressed(e.Path)
			if fit.Erased > 0 && (fit.Intact > 1 || keepsName) {
				s.pair(f, e)
				e.Text, e.Late = f.text, e.Late || fit.HasMore
				break
			}
		}
	}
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

// warnOfTruncation reports a running log that has lost its text, although it is still the same file.
func (c *catalog) warnOfTruncation(path string) {
	c.warn(fmt.Errorf("%s was truncated or rewritten in place, as by logrotate's copytruncate, which can lose lines that no audit will miss: let its program begin a new file instead", path))
}

// noteTruncation warns if the present log was copied and truncated while the follower was stopped. was is the stamp that its
// file had, and now the one that has its text. A compressed copy proves nothing, because a new file may reuse the inode.
func (c *catalog) noteTruncation(was stamp, now *batchfile.Source) {
	if now.Format != "" || stampOf(now.Info).sameInode(was) {
		return
	}
	running := []listed{{c.files.live, c.logFile}}
	if c.followsPattern() {
		running = c.files.rotated
	}
	if i := slices.IndexFunc(running, func(f listed) bool { return f.stamp().sameInode(was) }); i >= 0 {
		c.warnOfTruncation(running[i].path)
	}
}
