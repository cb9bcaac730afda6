package audit

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/packed"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// maxUnrelated is how much of a file is searched for the first lines of a log. A directory of logs may
// have huge files without any line end.
const maxUnrelated = 256 << 20

// logFile is a file in or below the directory of the logs.
type logFile struct {
	path string
	name loglink.LogName
	info fs.FileInfo
	err  error // why it could not be read to its end
	used bool  // a log of the series has it

	head     []uint64 // those of its first lines with which a log begins; without one, it is read no further
	text     digest
	begins   []digest // the logs whose lines it begins with
	lastLine uint64
	padded   bool // that line has only zeros, and no end
}

func (f *logFile) isEmpty() bool { return f.err == nil && f.text.lines == 0 }

// unpacked returns the text of a file, which may be compressed.
func unpacked(file io.Reader) io.Reader {
	buffered := bufio.NewReader(file)
	start, _ := buffered.Peek(packed.MarkBytes) // the next read returns the error
	if format := packed.Format(start); format != "" {
		return packed.Unpack(format, buffered)
	}
	return buffered
}

// listLogs returns the files in and below a directory, without those of the recorder. It follows a
// symbolic link to a file, unless that file is listed under its own name.
func (s *series) listLogs() ([]*logFile, error) {
	if info, err := os.Stat(s.Path); err != nil {
		return nil, err
	} else if !info.IsDir() {
		return nil, fmt.Errorf("%s is not a directory: pass the directory that has the logs of the series", s.Path)
	}
	var files, linked []*logFile
	numbering := s.numbering()
	err := fs.WalkDir(os.DirFS(s.Path), ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil && name == "." {
			return fmt.Errorf("cannot list %s: %w", s.Path, errors.Unwrap(err))
		}
		f := &logFile{path: filepath.Join(s.Path, filepath.FromSlash(name)), name: loglink.ParseLogName(name, numbering)}
		switch f.info, err = os.Stat(f.path); {
		case err != nil || !safefile.IsFile(f.info.Mode()) || s.isRecorders(f):
		case e.Type()&fs.ModeSymlink != 0:
			linked = append(linked, f)
		default:
			files = append(files, f)
		}
		return nil
	})
	for _, l := range linked {
		if !slices.ContainsFunc(files, func(f *logFile) bool { return os.SameFile(f.info, l.info) }) {
			files = append(files, l)
		}
	}
	return files, err
}

// isRecorders reports whether a file is a receipt file of the series.
func (s *series) isRecorders(f *logFile) bool {
	for _, o := range s.outlines {
		if filepath.Base(o.path) == f.info.Name() {
			info, err := os.Stat(o.path)
			return err == nil && os.SameFile(info, f.info)
		}
	}
	return false
}

// wanted is what the receipt files say about the lines of their logs.
type wanted struct {
	heads map[uint64]bool
	texts map[digest]bool
	depth uint64 // the last line that is in a head
}

// readFiles finds out which logs each file resembles. It reads each file once.
func (s *series) readFiles(ctx context.Context) (err error) {
	if s.files, err = s.listLogs(); err != nil {
		return err
	}
	w := wanted{map[uint64]bool{}, map[digest]bool{}, headLines}
	for _, o := range s.outlines {
		for _, line := range o.head {
			w.heads[line] = true
		}
		w.texts[o.text], w.depth = true, max(w.depth, o.headEnd)
	}
	for _, f := range s.files {
		if f.err = s.readFile(ctx, f, w); ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nil
}

func (s *series) readFile(ctx context.Context, f *logFile, w wanted) error {
	if f.info.Size() == 0 {
		return nil
	}
	file, err := openRegular(f.path)
	if err != nil {
		return err
	}
	defer file.Close()
	text := &io.LimitedReader{R: unpacked(walk.UntilDone(ctx, file)), N: maxUnrelated}
	for lines := record.NewLineReader(text); len(f.head) > 0 || f.text.lines < w.depth; {
		l, err := lines.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return fmt.Errorf("cannot read %s: %w", f.path, err)
		}
		f.lastLine, f.padded = hashLine(s.seed, l), len(f.head) > 0 && isPadding(l)
		f.text = f.text.with(s.seed, f.lastLine)
		if f.text.lines <= w.depth && len(f.head) < 2*headLines && w.heads[f.lastLine] {
			f.head, text.N = append(f.head, f.lastLine), 1<<62
		}
		if w.texts[f.text] {
			f.begins = append(f.begins, f.text)
		}
	}
	return nil
}

// isPadding reports whether a line is the zeros that a program has written ahead of its lines.
func isPadding(l *record.Leaf) bool {
	if !l.Unended || l.Size == 0 {
		return l.Unended && len(bytes.Trim(l.Line, "\x00")) == 0
	}
	sum, zeros := sha256.New(), make([]byte, 32<<10) // of a long line, a leaf has only the hash
	for left := int64(l.Size); left > 0; left -= int64(len(zeros)) {
		sum.Write(zeros[:min(left, int64(len(zeros)))])
	}
	return bytes.Equal(sum.Sum(nil), l.SHA256[:])
}

// hasOnlyPaddingLeft reports whether the file of a log has its proved lines, and then nothing but zeros.
func (l *log) hasOnlyPaddingLeft() bool {
	f := l.file
	return f != nil && f.err == nil && f.padded && f.text.lines == l.proved+1 && slices.Contains(f.begins, l.text)
}

// pair gives each log the file with its lines, or else the one that resembles it most. Content
// decides, and names only choose among equal files. The logs that have no choice go first, so that
// their names show where the remaining files belong.
func (s *series) pair() {
	equal, size := map[digest][]*logFile{}, map[string]int{}
	for _, f := range s.files {
		if len(f.head) > 0 && f.err == nil {
			equal[f.text] = append(equal[f.text], f)
			size[f.name.Family]++
		}
	}
	logs := map[digest]int{}
	for _, l := range s.logs {
		if l.outline != nil {
			logs[l.text]++
		}
	}
	s.pairEqual(equal, size, func(l *log, _ *logFile) bool { return logs[l.text] == 1 && len(equal[l.text]) == 1 })
	s.findNeighbours()
	s.pairEqual(equal, size, func(l *log, f *logFile) bool { return l.neighbours.enclose(f) })
	s.pairEqual(equal, size, func(*log, *logFile) bool { return true })
	s.pairByLikeness()
	s.orderIdentical()
}

// pairEqual gives each log without a file the best allowed one that has its lines. The newest log
// chooses first, because retention removes the oldest files.
func (s *series) pairEqual(equal map[digest][]*logFile, size map[string]int, allowed func(*log, *logFile) bool) {
	for i, l := range slices.Backward(s.logs) {
		if l.outline == nil || l.file != nil {
			continue
		}
		var best *logFile
		for _, f := range equal[l.text] {
			if !f.used && allowed(l, f) && (best == nil || s.prefer(f, best, size) > 0) {
				best = f
			}
		}
		if i == len(s.logs)-1 && best != nil {
			best = s.runningFile(l, best)
		}
		s.give(l, best)
	}
}

// prefer orders files with equal text: the newer name, and then the one that looks less like a copy.
func (s *series) prefer(a, b *logFile, size map[string]int) int {
	if s.hasStem(a) != s.hasStem(b) && a.name.Family != b.name.Family {
		if s.hasStem(a) {
			return 1
		}
		return -1
	}
	return cmp.Or(a.name.Compare(b.name), cmp.Compare(size[a.name.Family], size[b.name.Family]), cmp.Compare(len(b.path), len(a.path)))
}

// hasStem reports whether a file is named like the receipt files, as app.log.1 is like app.jsonl.
func (s *series) hasStem(f *logFile) bool {
	stem := func(name string) string { return strings.TrimSuffix(name, filepath.Ext(name)) }
	return stem(f.name.Family) == stem(filepath.Base(s.running))
}

// runningFile returns a newer file that has grown beyond the last log, or else the file equal to that
// log. So far, the running log may have the same lines as an earlier one.
func (s *series) runningFile(l *log, equal *logFile) *logFile {
	for _, f := range s.files {
		if n := len(f.begins); n > 0 && f.begins[n-1] != f.text && slices.Contains(f.begins, l.text) && f.name.Compare(equal.name) > 0 {
			return f
		}
	}
	return equal
}

func (s *series) give(l *log, f *logFile) {
	if f != nil {
		l.file, f.used = f, true
		s.family.add(f.name)
	}
}

// pairByLikeness finds the files of logs that have grown, were changed or have erased lines. An
// unrelated file may begin with the same heading, so it must also be named like the other logs.
func (s *series) pairByLikeness() {
	type match struct {
		log      *log
		file     *logFile
		likeness int
		anyName  bool // its lines suffice
	}
	var matches []match
	left := slices.DeleteFunc(slices.Clone(s.files), func(f *logFile) bool { return f.used || len(f.head) == 0 })
	for i, l := range slices.Backward(s.logs) {
		if l.outline == nil || l.file != nil {
			continue
		}
		var own []match
		for _, f := range left {
			likeness, fits := l.likeness(f)
			anyName := fits && (l.erased || i == len(s.logs)-1)
			if likeness > 0 && (anyName || s.family.admits(f.name)) && (fits || !s.mayBeSkipped(i, f)) {
				own = append(own, match{l, f, likeness, anyName})
			}
		}
		slices.SortStableFunc(own, func(a, b match) int {
			return cmp.Or(cmp.Compare(b.likeness, a.likeness), s.prefer(b.file, a.file, nil))
		})
		matches = append(matches, own...)
	}
	slices.SortStableFunc(matches, func(a, b match) int { return cmp.Compare(b.likeness, a.likeness) })
	for _, m := range matches {
		if m.log.file == nil && !m.file.used && (m.anyName || s.family.admits(m.file.name) || !s.sharesOnlyHeading(m.log, m.file)) {
			s.give(m.log, m.file)
		}
	}
}

// mayBeSkipped reports whether a file may be one that the recorder could not record after a log.
func (s *series) mayBeSkipped(i int, f *logFile) bool {
	if i+1 == len(s.logs) || s.logs[i+1].start == nil {
		return false
	}
	return s.logs[i+1].start.Reason == loglink.Lost && s.sharesOnlyHeading(s.logs[i], f)
}

// sharesOnlyHeading reports whether a file resembles a log only in lines with which other logs begin too.
func (s *series) sharesOnlyHeading(l *log, f *logFile) bool {
	for _, line := range l.head {
		hasToo := func(other *log) bool { return other != l && other.outline != nil && slices.Contains(other.head, line) }
		if slices.Contains(f.head, line) && !slices.ContainsFunc(s.logs, hasToo) {
			return false
		}
	}
	return f.lastLine != l.lastLine && !slices.Contains(f.begins, l.text)
}

// likeness says how much a file resembles the log. It fits if nothing that the outline has contradicts it.
func (o *outline) likeness(f *logFile) (likeness int, fits bool) {
	if slices.Contains(f.begins, o.text) {
		return 2*headLines + int(min(o.text.lines, 1<<30)), true
	}
	for _, line := range o.head {
		if slices.Contains(f.head, line) {
			likeness++
		}
	}
	fits = likeness == len(o.head) && f.text.lines >= o.text.lines
	if likeness > 0 && f.text.lines == o.text.lines {
		likeness++
	}
	if likeness > 0 && f.lastLine == o.lastLine {
		likeness += 2
	}
	return likeness, fits
}
