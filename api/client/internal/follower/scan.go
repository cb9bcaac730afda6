package follower

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/internal/batchfile"
	"github.com/lp2pnode/lp2pnode/internal/records/logname"
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
)

const (
	// stallTime is how long a compressed file that is not whole must stay as it is to count as damaged,
	// and maxCompressTime is how long it may grow.
	stallTime       = 10 * time.Second
	maxCompressTime = 30 * time.Minute
	// returnTime is how long a file with a common text may be away, as under a temporary name.
	returnTime = time.Minute
)

// sighting is what is known of a file that a program may still be compressing.
type sighting struct {
	stamp          stamp
	first, changed time.Time
}

// scanned is a file of one scan.
type scanned struct {
	listed
	content
	unreadable bool
	isOwn      bool
	entry      *entry // nil for a new file
	floor      int    // the index of the latest entry that has an unchanged, older file; or -1

	kind   matchKind // of a new file
	copied digest    // the text that a new match shares with another one, or zero
}

// scan pairs the files of a listing with the entries of a catalog. Each entry covers one file,
// because two days of a log may be equal.
type scan struct {
	*catalog
	found    []*scanned // the oldest first
	paired   map[*entry]bool
	liveHead []byte
}

// isTracked reports whether a file is that of an entry, whatever its name.
func (c *catalog) isTracked(f listed) bool {
	return slices.ContainsFunc(c.Entries, func(e *entry) bool { return e.Stamp == f.stamp() || e.Path == f.path && !e.isGone() })
}

// update makes the entries agree with c.files. It returns errMoved if that listing is out of date.
func (c *catalog) update(ctx context.Context) error {
	s := &scan{catalog: c, paired: map[*entry]bool{c.ownEntry: c.own != nil}}
	files := withoutCopies(c.files.rotated)
	for _, f := range c.files.others {
		if os.SameFile(f.FileInfo, c.own) || c.isTracked(f) {
			files = append(files, f)
		}
	}
	if c.followsPattern() {
		sortMatches(files, c.names.Reused)
	} else {
		sortByAge(files)
	}
	s.pairUnchanged(files)
	if err := s.read(ctx); err != nil || c.unsettled {
		return err
	}
	s.pairByContent()
	s.pairErased(ctx)
	if s.findLatest(ctx) {
		return errMoved
	}
	if c.followsPattern() {
		s.classifyMatches(ctx)
	}
	if ctx.Err() != nil { // A comparison may have been cut short.
		return ctx.Err()
	}
	if s.changesEntries() {
		if err := c.checkListing(); err != nil {
			return err
		}
	}
	s.commit()
	return nil
}

func (s *scan) pair(f *scanned, e *entry) { f.entry, s.paired[e] = e, true }

func (s *scan) pairUnchanged(files []listed) {
	byStamp := map[stamp][]int{}
	for i, e := range slices.Backward(s.Entries) {
		byStamp[e.Stamp] = append(byStamp[e.Stamp], i)
	}
	floor := -1
	for _, file := range files {
		f := &scanned{listed: file, isOwn: os.SameFile(file.FileInfo, s.own), floor: floor}
		s.found = append(s.found, f)
		for _, i := range byStamp[file.stamp()] {
			if !f.isOwn && !s.paired[s.Entries[i]] {
				s.pair(f, s.Entries[i])
				f.text, floor = f.entry.Text, max(floor, i)
				break
			}
		}
	}
}

func (s *scan) unpairedFiles() []*scanned {
	return slices.DeleteFunc(slices.Clone(s.found), func(f *scanned) bool { return f.isOwn || f.entry != nil })
}

func (s *scan) unpairedEntries() []*entry {
	return slices.DeleteFunc(slices.Clone(s.Entries), func(e *entry) bool { return s.paired[e] })
}

// read gets the content of each new or changed file, and the first bytes of the log.
func (s *scan) read(ctx context.Context) error {
	var known []digest
	for _, e := range s.unpairedEntries() {
		known = append(known, e.Text)
	}
	s.unsettled = false
	for _, f := range s.unpairedFiles() {
		if s.hasCompressedTwin(f) && s.mayBeGrowing(f.listed) {
			s.unsettled = true
			continue
		}
		var ok bool
		if f.content, ok = s.contents[f.stamp()]; ok {
			continue
		}
		log, err := openListed(f.listed)
		if err == nil {
			_ = log.Sync() // so that a power loss does not look like a change; recording it returns the error
			f.content, err = readContent(ctx, log, known)
			if err == nil && s.followsPattern() && log.Format == "" && log.EndsWithZeros(0) { // its program may still overwrite them
				f.text, err = digestBeforePadding(ctx, log)
			}
			_ = log.Close() // it was only read
		}
		switch {
		case err == nil:
			s.contents[f.stamp()] = f.content
		case errors.Is(err, errMoved), ctx.Err() != nil:
			return err
		case errors.Is(err, packed.ErrDamaged) && s.mayBeGrowing(f.listed):
			s.unsettled = true
		default:
			f.unreadable = true
		}
	}
	return s.readLive()
}

// hasCompressedTwin reports whether a file lies beside a compressed one of its name that has another text.
// That is so while shred overwrites the original, which is then no new log.
func (s *scan) hasCompressedTwin(f *scanned) bool {
	return slices.ContainsFunc(s.found, func(twin *scanned) bool { return twin != f && logname.Uncompressed(twin.path) == f.path })
}

func (s *scan) readLive() error {
	if s.files.live == nil {
		return nil
	}
	log, err := openListed(listed{s.files.live, s.logFile})
	if errors.Is(err, errMoved) {
		return err
	} else if err != nil {
		return nil // the follower reports it when it begins the file
	}
	defer log.Close()
	if s.liveHead, _ = readHead(log); !os.SameFile(s.own, log.Info) && digestOfLines(s.liveHead) != s.Live {
		_ = log.Sync() // as for a rotated file
	}
	return nil
}

// mayBeGrowing reports whether a program may still be writing a file, such as a compressed one that is not whole.
func (c *catalog) mayBeGrowing(f listed) bool {
	was, seen := c.damaged[f.path]
	if !seen {
		was.first = time.Now()
	}
	if !seen || was.stamp != f.stamp() {
		was.stamp, was.changed = f.stamp(), time.Now()
	}
	c.damaged[f.path] = was
	return time.Since(was.changed) < stallTime && time.Since(was.first) < maxCompressTime
}

// pairByContent finds the files that were compressed, copied or appended to. It tries the strongest
// evidence first.
func (s *scan) pairByContent() {
	sameText := func(f *scanned, e *entry) bool { return e.Text.Length > 0 && f.text == e.Text }
	for _, isSame := range []func(*scanned, *entry) bool{
		s.hasGrownInPlace,
		func(f *scanned, e *entry) bool { return sameText(f, e) && keepsTime(f, e) },
		func(f *scanned, e *entry) bool { return sameText(f, e) && s.isLikely(f, e) },
		func(f *scanned, e *entry) bool { return slices.Contains(f.starts, e.Text) && s.isLikely(f, e) },
		func(f *scanned, e *entry) bool {
			return f.unreadable && !e.isGone() && (keepsTime(f, e) || f.path != e.Path && logname.Uncompressed(f.path) == e.Path)
		},
		func(f *scanned, e *entry) bool { // it has grown while it could not be read
			return s.followsPattern() && e.Waiting && e.Text.Length == 0 && f.path == e.Path
		},
	} {
		entries := s.unpairedEntries()
		for _, f := range s.unpairedFiles() {
			var best *entry
			for _, e := range entries {
				if !s.paired[e] && isSame(f, e) && (best == nil || e.Text.Length > best.Text.Length) {
					best = e
				}
			}
			if best != nil {
				s.pair(f, best)
			}
		}
	}
}

// hasGrownInPlace reports whether a dated match is still the file of an entry, so that a copy of it is not taken for that.
func (s *scan) hasGrownInPlace(f *scanned, e *entry) bool {
	isSameFile := f.path == e.Path && f.stamp().Inode == e.Stamp.Inode && slices.Contains(f.starts, e.Text)
	return isSameFile && s.followsPattern() && logname.Parse(f.path).HasDate()
}

// keepsTime reports whether a file has the time of an entry, which a program that compresses may round.
func keepsTime(f *scanned, e *entry) bool {
	before := time.Unix(0, e.Stamp.Modified)
	return f.ModTime().Equal(before) || f.ModTime().Equal(before.Truncate(time.Second))
}

// isLikely reports whether a file that begins with the text of an entry is the file of that entry. It
// may also be a later one, if the text is common: only a header, say, or the same on each day.
func (s *scan) isLikely(f *scanned, e *entry) bool {
	isShort := e.Text.Length < markBytes
	isCommon := e.Text.mayBegin(s.liveHead) && isShort ||
		slices.ContainsFunc(s.Entries, func(other *entry) bool { return other != e && other.Text == e.Text })
	switch {
	case !isShort && !isCommon:
		return true
	case e.isGone() && time.Since(e.Gone) > returnTime:
		return false
	case !isCommon && (len(s.liveHead) > 0 || f.text == e.Text || f.stamp().sameInode(e.Stamp)):
		return true
	}
	return slices.Index(s.Entries, e) > f.floor
}

// findLatest searches the files with other names if the latest log has just disappeared. It reports
// whether it has found that log, so that the scan has to be repeated.
func (s *scan) findLatest(ctx context.Context) bool {
	e := s.latest()
	if e == nil || s.paired[e] || e.isGone() {
		return false
	}
	for _, f := range s.files.others {
		if s.isTracked(f) || !s.names.resembles(f.path) || f.stamp().isOlder(e.Stamp) {
			continue
		}
		log, err := openListed(f)
		if err != nil {
			continue
		}
		found := beginsWith(ctx, log, e.Text) && s.mayHave(log, e.Text.Length, e.Stamp)
		_ = log.Close() // it was only read
		if found {
			s.names.learn(f.path, f.stamp().sameInode(e.Stamp))
			e.Path = f.path
			return true
		}
	}
	return false
}

func (s *scan) changesEntries() bool {
	return len(s.unpairedFiles()) > 0 || s.Live.Length > 0 && !s.Live.mayBegin(s.liveHead) ||
		slices.ContainsFunc(s.unpairedEntries(), func(e *entry) bool { return !e.isGone() })
}

// commit writes the result of the scan into the catalog.
func (s *scan) commit() {
	if s.hasGap() {
		s.Entries = append(s.Entries, &entry{Waiting: true, Gone: time.Now()})
	}
	target := targetOf(s.logFile)
	for _, e := range s.unpairedEntries() {
		if e.Waiting && e.Path == target && e != s.ownEntry { // the link has been moved to it
			s.remove(e)
		} else if !e.isGone() {
			e.Gone = time.Now()
		}
	}
	for i, f := range s.found {
		switch {
		case f.isOwn, f.kind == stray:
		case f.entry != nil:
			s.refresh(f)
		case s.names.fits(f.path):
			s.add(f, s.isEarlier(i))
		}
	}
	s.sortWaiting()
	s.Names, s.Live = s.names, digest{}
	if !os.SameFile(s.own, s.files.live) && !s.locating {
		s.Live = digestOfLines(s.liveHead)
	}
	clear(s.contents)
	clear(s.damaged)
	s.noteStrayMatches()
}

// digestOfLines returns the digest of the whole lines among the first bytes of a log.
func digestOfLines(head []byte) digest {
	if head = head[:bytes.LastIndexByte(head, '\n')+1]; len(head) == 0 {
		return digest{}
	}
	d := newDigester()
	_, _ = d.Write(head) // it never fails
	return d.digest()
}

// hasGap reports whether a file may have been rotated and removed since the last scan. Retention
// removes the oldest files first, so that is not the case while the latest known file is still there.
func (s *scan) hasGap() bool {
	added := slices.DeleteFunc(s.unpairedFiles(), func(f *scanned) bool { return f.text.Length == 0 && !f.unreadable || f.kind == stray })
	if s.Live.Length > 0 {
		return !s.Live.mayBegin(s.liveHead) && len(s.liveHead)+len(added) > 0 && !s.locating && !s.hasRotatedLive()
	}
	for _, e := range slices.Backward(s.Entries) {
		if e.Waiting || e.Receipts != "" {
			return len(added) > 0 && !s.paired[e] && !e.isGone() && s.own == nil && !s.locating
		}
	}
	return false
}

// hasRotatedLive reports whether a rotated file has the lines that were at the path of the log at the
// last scan. copytruncate may have made that file before that scan.
func (s *scan) hasRotatedLive() bool {
	return slices.ContainsFunc(s.found, func(f *scanned) bool {
		if f.entry != nil && !f.entry.Waiting {
			return false
		}
		head, err := headOf(f.listed)
		return err != nil || s.Live.mayBegin(head)
	})
}

func (s *scan) refresh(f *scanned) {
	e := f.entry
	if f.text.Length > e.Text.Length {
		if e.Text, e.Late = f.text, e.Waiting || e.Receipts != ""; !e.Late && !e.named {
			e.named = true
			s.warn(fmt.Errorf("%s has got new lines, but is no part of the series: record it with a receipt file of its own", f.path))
		}
	}
	if e.Stamp != f.stamp() {
		e.seen = time.Now()
	}
	e.Path, e.Stamp, e.Gone = f.path, f.stamp(), time.Time{}
}

// isEarlier reports whether a new file was there before, and is older than the present log. Its name
// has only now come to fit, because the follower has learned a shape or got a pattern.
func (s *scan) isEarlier(i int) bool {
	f, latest := s.found[i], s.latest()
	if s.followsPattern() {
		return f.kind == olderLog
	}
	if s.Names.fits(f.path) {
		return false
	}
	if at := slices.IndexFunc(s.found, func(g *scanned) bool {
		return g.isOwn || s.own == nil && g.entry != nil && g.entry == latest && !s.Names.fits(g.path)
	}); at >= 0 {
		return i < at
	}
	return s.names.precedesTargets(f.path) || f.stamp().isOlder(cmp.Or(s.Own, stamp{Modified: s.Since}))
}

func (s *scan) add(f *scanned, earlier bool) {
	hasText := f.text.Length > 0 || f.unreadable
	f.entry = &entry{Path: f.path, Stamp: f.stamp(), Text: f.text, Waiting: hasText && !earlier, seen: time.Now()}
	if f.entry.Waiting {
		s.Entries = append(s.Entries, f.entry)
		return
	}
	s.Entries = slices.Insert(s.Entries, 0, f.entry)
	isNewMatch := s.followsPattern() && !s.hasNewPath // Its time says nothing if the clock was set back.
	if hasText && (isNewMatch || f.stamp().Modified > s.Since) {
		s.warn(fmt.Errorf("%s is not recorded, because it is older than the present log: if no receipt file has its lines, record it with one of its own", f.path))
	}
}

// sortWaiting gives the entries that wait the order of their files. Those that are gone keep their places.
func (s *scan) sortWaiting() {
	waits := func(e *entry) bool { return e != nil && e.Waiting && !e.isGone() && e != s.ownEntry }
	at := 0
	for _, f := range s.found {
		if !waits(f.entry) {
			continue
		}
		at += slices.IndexFunc(s.Entries[at:], waits)
		s.Entries[at] = f.entry
		at++
	}
}

// mayHave reports whether a file whose name does not fit may be one of the log, if it begins with a
// text of some length. was is the stamp of the file that had that text.
func (c *catalog) mayHave(log *batchfile.Source, length int64, was stamp) bool {
	switch {
	case length >= markBytes, stampOf(log.Info).sameInode(was):
		return true
	case log.Format != "" || was.Inode == 0:
		return c.names.resembles(log.Name()) || slices.Contains(c.names.Paths, logname.Uncompressed(log.Name()))
	}
	return c.names.resembles(log.Name()) && !hasBytes(log.From(length)) // it adds no line
}

func hasBytes(r io.Reader) bool {
	_, err := io.ReadFull(r, make([]byte, 1))
	return err == nil
}
