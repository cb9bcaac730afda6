package follower

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/records/logname"
)

// A stray gets no entry, so each scan classifies it again. That lets a copy take the place of its original if that is
// removed, as when a file is moved to another disk.

// repeatStray is the least time between two warnings about a stray that grows.
const repeatStray = time.Hour

// strayFile is what the follower remembers of a stray while it runs.
type strayFile struct {
	copied   digest // the text that it has from a log, or zero
	warned   time.Time
	warnedOf int64 // its size at that time
}

// present returns the entry of the log that is being recorded, also before a restarted follower has found its file again.
// Between two logs it is the last one, and at the first start nil.
func (c *catalog) present() *entry {
	if c.ownEntry == nil && c.Own != (stamp{}) {
		isOwn := func(e *entry) bool { return e.Waiting && (e.Stamp == c.Own || e.Stamp.sameInode(c.Own)) }
		if i := slices.IndexFunc(c.Entries, isOwn); i >= 0 {
			return c.Entries[i]
		}
	}
	return c.latest()
}

// describePresent returns the facts about the present log. It has to be called before the scan changes the entries.
func (s *scan) describePresent() presentLog {
	p := presentLog{begun: s.Own, precedes: s.precedes, isGone: true}
	if e := s.present(); e != nil {
		p.path = e.Path
		keepsName := false
		for _, f := range s.found {
			if f.isOwn || f.entry == e {
				p.modified = f.ModTime()
				p.isGone = false
				keepsName = f.path == e.Path
				s.names.learnRename(e.Path, f.path)
			}
		}
		p.isGone = p.isGone && s.own == nil
		if !keepsName && !logname.Parse(e.Path).HasDate() { // The program has renamed its file, and will use this name again.
			s.names.Paths = remember(s.names.Paths, e.Path)
		}
	}
	p.plainPaths = s.names.Paths
	return p
}

// classifyMatches sets the kind of each new file that has text.
func (s *scan) classifyMatches(ctx context.Context) {
	present := s.describePresent()
	isFirst := present.path == ""
	appeared := slices.DeleteFunc(s.unpairedFiles(), func(f *scanned) bool { _, isStray := s.strays[f.path]; return isStray })
	for _, f := range s.found {
		s.reconsider(f, present)
		isNew := !f.isOwn && f.entry == nil && s.names.fits(f.path)
		if isNew && (f.text.Length > 0 || f.unreadable) {
			m := match{path: f.path, modified: f.ModTime(), length: f.text.Length, comesAlone: len(appeared) == 1}
			m.copyOf, f.copied = s.originalOf(ctx, f, present)
			m.replacesLog = slices.ContainsFunc(s.Entries, func(e *entry) bool { return e.Path == f.path && e.Receipts != "" && !s.paired[e] })
			f.kind = classify(m, present)
		}
		if isFirst && f.kind != stray && f.path == logname.Uncompressed(f.path) { // The file before it stands for the present one.
			present.match = matchOf(f.listed)
		}
	}
}

// reconsider makes a file a new match again if it grows although it was left out as older. It may be a stray from before
// the first start, or today's log beside a present one with a wrong date.
func (s *scan) reconsider(f *scanned, present presentLog) {
	e := f.entry
	if e == nil || e.Waiting || e.Receipts != "" || f.text.Length <= e.Text.Length {
		return
	}
	kind := classify(matchOf(f.listed), present)
	isToday := logname.Parse(f.path).IsDatedOn(f.ModTime())
	if kind == stray || kind == nextLog && isToday && logname.Parse(present.path).IsDatedAhead(f.ModTime()) {
		s.remove(e)
		f.entry = nil
	}
}

// originalOf returns another match that begins with the text of a file, and that text. Of two new files, the one with the
// shorter name counts as the original. A copy to which somebody adds lines stays one, unless the program may have added them,
// as it may under its usual name in any directory.
func (s *scan) originalOf(ctx context.Context, f *scanned, present presentLog) (path string, text digest) {
	text = f.text
	known := s.strays[f.path].copied
	if known.Length > 0 && !present.couldRotateTo(f.path) && baseOf(f.path) != baseOf(present.path) {
		text = known
	}
	for _, other := range slices.Backward(s.found) {
		isLog := other.isOwn || other.entry != nil || len(logname.Uncompressed(other.path)) < len(logname.Uncompressed(f.path))
		differs := !other.isOwn && (other.text.Length < text.Length || text.Length >= markBytes && other.text.Head != text.Head)
		if !isLog || differs || !logname.Parse(other.path).HasDate() && !other.isOwn {
			continue
		}
		if fileBeginsWith(ctx, other.listed, text, text == known) {
			return other.path, text
		}
	}
	return "", digest{}
}

// fileBeginsWith reports whether a file begins with a text. If an earlier scan has compared them, the first bytes are enough.
func fileBeginsWith(ctx context.Context, f listed, text digest, wasCompared bool) bool {
	log, err := openListed(f)
	if err != nil {
		return false
	}
	defer log.Close()
	if wasCompared {
		head, _ := readHead(log) // Too few bytes do not match.
		return text.mayBegin(head)
	}
	return beginsWith(ctx, log, text)
}

// noteStrayMatches warns about the strays that are new or have grown, and keeps what was read of them for the next scan.
func (s *scan) noteStrayMatches() {
	strays := map[string]strayFile{}
	for _, f := range s.found {
		if f.kind != stray {
			continue
		}
		known := s.strays[f.path]
		known.copied = f.copied
		if f.Size() != known.warnedOf && time.Since(known.warned) >= repeatStray {
			why := "its name has no date"
			if f.copied.Length > 0 {
				why = "it is a copy of a log"
			}
			s.warn(fmt.Errorf("%s matches the pattern, but is not recorded, because %s: if you need its lines, follow it by its own name, with another receipt file", f.path, why))
			known.warned = time.Now()
			known.warnedOf = f.Size()
		}
		strays[f.path] = known
		if !f.unreadable {
			s.contents[f.stamp()] = f.content
		}
	}
	s.strays = strays
}
