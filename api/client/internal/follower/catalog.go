package follower

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

const (
	// rescanInterval is the longest time between two scans. Only they find late lines in older files.
	rescanInterval = 30 * time.Second
	// strayTime is how long a new rotated file may lie beside a log that was not rotated. copytruncate
	// needs that time, and so does a program that opens its next file before it moves the link.
	strayTime = 5 * time.Second
	// maxGone is how many removed files are remembered, in case they come back.
	maxGone = 256
)

// ErrSimilarName matches the warning about a new file whose name is like that of a followed log, but is
// not that of a known rotation. Options.RotatedFiles can make it one.
var ErrSimilarName = errors.New("no rotation is known to give such a name: if it is a rotated file, give a pattern for these files")

// entry is a rotated file that the follower has seen. One without a Path is a gap: a file may have
// come and gone unseen.
type entry struct {
	Path     string    `json:"path,omitzero"`
	Stamp    stamp     `json:"stamp"`
	Text     digest    `json:"text,omitzero"`     // zero if it has none, or cannot be read
	Waiting  bool      `json:"waiting,omitzero"`  // it still has to be recorded
	Receipts string    `json:"receipts,omitzero"` // the name of its dated receipt file, if it was recorded
	Late     bool      `json:"late,omitzero"`     // it has lines that its receipt file may lack
	Gone     time.Time `json:"gone,omitzero"`     // when a scan first missed it

	seen  time.Time // since when it has its Stamp
	named bool      // a warning has said that it is gone, or that it grows
}

func (e *entry) isGone() bool { return !e.Gone.IsZero() }

// knownFiles is the part of the state that says which files of a log are recorded already.
type knownFiles struct {
	Names   naming   `json:"names"`            // as at the last scan
	Since   int64    `json:"since"`            // the first start, by the clock of the file system
	Entries []*entry `json:"entries,omitzero"` // the oldest first
	Own     stamp    `json:"own,omitzero"`     // of the present log's file, when it was begun
	Live    digest   `json:"live,omitzero"`    // the first lines at the path of the log, while they wait
	Similar []string `json:"similar,omitzero"` // the files that need no further warning about their name

	// Numberings says in which direction the counters in the names went when that first showed, by the
	// direction that the names suggest. It never changes, so that renaming files cannot reverse it.
	Numberings map[loglink.Numbering]loglink.Numbering `json:"numberings,omitzero"`
}

// catalog knows the rotated files of a log by their content. One goroutine at a time uses it.
type catalog struct {
	knownFiles
	logFile, receiptFile string // the second is resolved
	warn                 func(error)
	save                 func() error // writes knownFiles to the disk, if they have changed

	names    naming      // with what was learned since the last scan
	files    listing     // of the last scan
	own      fs.FileInfo // the file that is being read, or nil
	ownEntry *entry      // that of the present log; nil while its file has not been seen as rotated
	locating bool        // the receipt file has lines, and their file is not found yet

	strays map[string]strayFile // the matches of a pattern that are no files of the log, by their paths
	denied []string             // the directories that a warning has named

	hasNewPath   bool // no scan has succeeded since the log got its path or pattern
	hasSuggested bool // a warning has named the pattern for a dated log

	unsettled bool                // the last scan met a file that is still being written, and changed nothing
	contents  map[stamp]content   // what such scans have read
	damaged   map[string]sighting // the compressed files that are not whole
	similar   map[string]time.Time
	watched   []stamp   // the directories and the latest file, before the last scan
	again     bool      // the next look has to scan, whatever has changed
	scanned   time.Time // when the last scan ended
	restUntil time.Time
}

// look scans if something may have changed. It leaves most of the time to the lines.
func (c *catalog) look(ctx context.Context) error {
	if time.Now().Before(c.restUntil) {
		return nil
	}
	changed := !slices.Equal(c.watch(), c.watched)
	if !changed && !c.again && time.Since(c.scanned) < rescanInterval {
		c.restUntil = time.Now().Add(batchfile.Pause)
		return nil
	}
	err := c.scan(ctx)
	c.again = c.again || changed // a second change may have got the same time
	return err
}

// watch returns stamps that change with each rotation, and with a late line of the latest rotated file.
func (c *catalog) watch() (stamps []stamp) {
	if c.followsPattern() {
		return c.watchMatches()
	}
	paths := c.names.directories()
	if e := c.latest(); e != nil {
		paths = append(paths, e.Path)
	}
	for _, path := range paths {
		info, _ := os.Stat(path) // a scan reports the error
		stamps = append(stamps, stampOf(info))
	}
	live, _ := os.Stat(c.logFile)
	if stamps = append(stamps, stampOf(live)); os.SameFile(live, c.own) || c.Live.Length > 0 {
		stamps[len(stamps)-1] = stamp{Inode: stampOf(live).Inode}
	}
	return stamps
}

// scan brings the entries up to date, and saves them.
func (c *catalog) scan(ctx context.Context) (err error) {
	began := time.Now()
	for err = errMoved; errors.Is(err, errMoved) && ctx.Err() == nil; {
		c.watched = c.watch()
		if err = c.list(); err == nil {
			err = c.update(ctx)
		}
	}
	c.scanned = time.Now()
	c.restUntil = c.scanned.Add(min(max(batchfile.Pause, 4*c.scanned.Sub(began)), rescanInterval))
	if c.again = c.unsettled || err != nil; c.again {
		return batchfile.CauseOr(ctx, err)
	}
	c.hasNewPath = false
	c.noteDenied()
	c.noteStrays()
	c.noteGone()
	c.noteSimilar()
	c.suggestPattern()
	return c.save()
}

// list sets c.files, and learns from the name of the file that is being read.
func (c *catalog) list() (err error) {
	if c.followsPattern() { // a file with that very name may have appeared
		c.names.pattern = patternOf(c.logFile)
	}
	c.names.Paths = remember(c.names.Paths, resolveDir(c.logFile))
	c.names.learnTarget(targetOf(c.logFile))
	if c.files, err = c.names.list(c.livePath(), c.receiptFile); err != nil {
		return err
	}
	for _, f := range c.files.others {
		if os.SameFile(f.FileInfo, c.own) {
			c.names.learn(f.path, true)
			c.files, err = c.names.list(c.livePath(), c.receiptFile)
			break
		}
	}
	return err
}

// checkListing returns errMoved if a rotation has come since the last listing, which may then lack a file.
func (c *catalog) checkListing() error {
	now, err := c.names.list(c.livePath(), c.receiptFile)
	if err == nil && !now.sameFiles(c.files) {
		return errMoved
	}
	return err
}

// latest returns the entry of the log that was recorded last, or nil.
func (c *catalog) latest() *entry {
	for _, e := range slices.Backward(c.Entries) {
		if e.Receipts != "" || e == c.ownEntry {
			return e
		}
	}
	return nil
}

// waiting returns the entries that still have to be begun, in their order.
func (c *catalog) waiting() []*entry {
	return slices.DeleteFunc(slices.Clone(c.Entries), func(e *entry) bool { return !e.Waiting || e == c.ownEntry })
}

// fileOf returns the file that an entry had at the last scan.
func (c *catalog) fileOf(e *entry) (listed, bool) {
	for _, files := range [][]listed{c.files.rotated, c.files.others} {
		if i, ok := slices.BinarySearchFunc(files, e.Path, func(f listed, path string) int { return strings.Compare(f.path, path) }); ok {
			return files[i], !e.isGone()
		}
	}
	return listed{}, false
}

func (c *catalog) remove(e *entry) {
	c.Entries = slices.DeleteFunc(c.Entries, func(other *entry) bool { return other == e })
}

// noteStrays names the files that have appeared although the log was not rotated. Such a file does
// not follow the present log, so it has no place in the series.
func (c *catalog) noteStrays() {
	if !os.SameFile(c.own, c.files.live) {
		return
	}
	for _, e := range c.waiting() {
		switch {
		case time.Since(e.seen) < strayTime:
			c.again = true
		case e.isGone():
			c.remove(e)
		default:
			e.Waiting = false
			c.warn(fmt.Errorf("%s is not recorded: it has appeared or was changed although %s was not rotated; if it has new lines, record it with a receipt file of its own", e.Path, c.logFile))
		}
	}
}

// noteGone names the files that were removed while they waited, and forgets the oldest of the others.
func (c *catalog) noteGone() {
	var gone []*entry
	for _, e := range c.Entries {
		switch {
		case !e.isGone() || e == c.ownEntry:
		case !e.Waiting && !e.Late:
			gone = append(gone, e)
		case e.Waiting && time.Since(e.Gone) < settleTime:
			c.again = true
		case e.Waiting && !os.SameFile(c.own, c.files.live):
			c.nameGone(e)
		}
	}
	for i, e := range gone {
		if e.Text.Length == 0 || i < len(gone)-maxGone {
			c.remove(e)
		}
	}
}

func (c *catalog) nameGone(e *entry) {
	switch {
	case e.named:
	case e.Path == "":
		c.warn(fmt.Errorf("a file of %s may have been rotated and removed before it could be recorded, so the next log begins as restarted: keep rotated files longer", c.logFile))
	default:
		c.warn(fmt.Errorf("the rotated log %s was removed before it could be recorded, so the next log begins as restarted: keep rotated files longer", e.Path))
	}
	e.named = true
}

// similarFiles returns the files whose names are like that of the log, but do not fit.
func (c *catalog) similarFiles() (paths []string) {
	usual := naming{Paths: c.names.Paths}
	for _, f := range c.files.others {
		if f.Size() == 0 || !c.names.resembles(f.path) || logname.IsTemporary(f.path) || os.SameFile(f.FileInfo, c.own) || c.isTracked(f) {
			continue
		}
		if usual.fits(f.path) || c.followsPattern() || !batchfile.IsRotated(f.path) { // or else it belongs to another log
			paths = append(paths, f.path)
		}
	}
	return paths
}

// forgetReusedNames lets noteSimilar warn again about the names with a counter whose files are newer than
// the last log. An unknown rotation may have given those names to files of this log.
func (c *catalog) forgetReusedNames() {
	since := cmp.Or(c.Own.Modified, c.Since)
	c.Similar = slices.DeleteFunc(c.Similar, func(path string) bool {
		return logname.Parse(path).Usual != "" && modTime(path).After(time.Unix(0, since))
	})
}

// noteSimilar warns once about each new file with a similar name.
func (c *catalog) noteSimilar() {
	var noted []string
	pending := map[string]time.Time{}
	for _, path := range c.similarFiles() {
		since, seen := c.similar[path]
		_, known := slices.BinarySearch(c.Similar, path)
		switch {
		case known:
			noted = append(noted, path)
		case !seen:
			pending[path], c.again = time.Now(), true
		case time.Since(since) < settleTime || c.locating:
			pending[path], c.again = since, true
		default:
			noted = append(noted, path)
			c.warn(fmt.Errorf("%s is not recorded as a part of %s, because %w", path, c.logFile, ErrSimilarName))
		}
	}
	c.Similar, c.similar = noted, pending
}
