package record

import (
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
)

// Entry is a file of a directory, as [VerifyBatch] compares it.
type Entry struct {
	Path   string // as in a leaf (protocol §9.1); that of a directory with Err is empty or ends in a slash
	SHA256 chain.Hash
	Size   uint64
	Err    error // why it cannot be read, or nil
}

func (e Entry) isDirectory() bool { return e.Path == "" || strings.HasSuffix(e.Path, "/") }

// nextFile returns the next leaf that is not erased, or nil at the end.
func (r *BatchReader) nextFile() (*Leaf, error) {
	for {
		l, err := r.Next()
		if errors.Is(err, io.EOF) || r.awaitsReceipt(err) {
			return nil, nil
		} else if err != nil || !l.IsErased() {
			return l, err
		}
	}
}

// directoryMerge compares two lists that are sorted by path: the leaves and the entries.
type directoryMerge struct {
	*comparison
	r        *BatchReader
	leaf     *Leaf // the next one that counts, or nil
	err      error
	spelled  spellings
	compared uint64 // leaves
}

// compareDirectory finds each file that differs.
func (c *comparison) compareDirectory(r *BatchReader) error {
	m := &directoryMerge{comparison: c, r: r}
	c.Excluded = append(c.IgnoreFile.texts(), c.Exclude.texts()...)
	m.advance()
	for e := range c.IgnoreFile.Entries(c.Exclude.Entries(c.Directory)) {
		if m.take(e); m.err != nil {
			return m.err
		}
	}
	m.skip(Missing, func(*Leaf) bool { return true })
	c.differences = m.spelled.remove(c.differences)
	c.files, c.noFile = m.compared, m.compared == 0
	if c.BatchOptions.Skipped != nil {
		c.BatchVerdict.Skipped = slices.DeleteFunc(slices.Clone(c.BatchOptions.Skipped()), func(path string) bool {
			return c.IgnoreFile.Match(path) || c.Exclude.Match(path)
		})
	}
	return m.err
}

func (m *directoryMerge) advance() {
	for m.leaf, m.err = m.r.nextFile(); m.err == nil && m.leaf != nil; m.leaf, m.err = m.r.nextFile() {
		if m.IgnoreFile.Match(m.leaf.Path) || m.Exclude.Match(m.leaf.Path) {
			continue
		}
		if !m.leaf.IsGap() {
			m.compared++
		}
		return
	}
}

// skip notes the leaves that have no entry. A gap needs none.
func (m *directoryMerge) skip(change Change, while func(*Leaf) bool) (found bool) {
	for ; m.err == nil && m.leaf != nil && while(m.leaf); m.advance() {
		if l := m.leaf; !l.IsGap() {
			m.differences.add(Difference{Change: change, Path: l.Path})
			if found = true; change == Missing {
				m.spelled.add(Missing, Entry{Path: l.Path, SHA256: l.SHA256, Size: l.Size})
			}
		}
	}
	return found
}

func (m *directoryMerge) take(e Entry) {
	if m.skip(Missing, func(l *Leaf) bool { return l.Path < e.Path && !l.covers(e.Path) }); m.err != nil {
		return
	}
	switch l := m.leaf; {
	case l != nil && l.covers(e.Path) && e.Err == nil:
		m.differences.add(Difference{Change: LeftOut, Path: e.Path})
	case l != nil && l.covers(e.Path):
		m.differences.add(Difference{Change: Unreadable, Path: e.Path})
	case e.isDirectory():
		if !m.skip(Unreadable, func(l *Leaf) bool { return strings.HasPrefix(l.Path, e.Path) }) {
			m.differences.add(Difference{Change: Unreadable, Path: e.Path})
		}
	case (l == nil || l.Path != e.Path) && e.Err != nil: // recording has left it out, too
		m.differences.add(Difference{Change: Unreadable, Path: e.Path})
	case l == nil || l.Path != e.Path:
		m.differences.add(Difference{Change: Added, Path: e.Path})
		m.spelled.add(Added, e)
	default:
		m.compareEntry(l, e)
		m.advance()
	}
}

// spellings finds pairs of a missing and a new file that are one file, whose path has two Unicode
// forms. That happens if another version of Unicode wrote the path, or if its twin is erased.
type spellings struct {
	open   map[spelling][]Difference // of one kind
	paired map[Difference]bool
}

type spelling struct {
	path, sum chain.Hash
	size      uint64
}

func (s *spellings) add(change Change, e Entry) {
	if isASCII(e.Path) {
		return
	}
	if s.open == nil {
		s.open, s.paired = map[spelling][]Difference{}, map[Difference]bool{}
	}
	key, d := spelling{sha256.Sum256([]byte(comparableName(e.Path))), e.SHA256, e.Size}, Difference{Change: change, Path: e.Path}
	if open := s.open[key]; len(open) > 0 && open[0].Change != change {
		s.open[key], s.paired[open[0]], s.paired[d] = open[1:], true, true
	} else {
		s.open[key] = append(open, d)
	}
}

// remove returns the differences without the pairs.
func (s *spellings) remove(all differences) (rest differences) {
	if len(s.paired) == 0 {
		return all
	}
	for d := range all.all() {
		if !s.paired[d] {
			rest.add(d)
		}
	}
	return rest
}

func (c *comparison) compareEntry(l *Leaf, e Entry) {
	if e.Err != nil {
		c.differences.add(Difference{Change: Unreadable, Path: l.Path})
	} else if l.Size != e.Size || l.SHA256 != e.SHA256 {
		c.differences.add(Difference{Change: Changed, Path: l.Path})
	}
}

// findEntry compares the file of one leaf, and ignores the rest of the directory.
func (c *comparison) findEntry(l *Leaf) {
	path, respelled := comparableName(l.Path), false
	for e := range c.Directory {
		if e.Path == l.Path || e.isDirectory() && strings.HasPrefix(l.Path, e.Path) {
			c.compareEntry(l, e)
			return
		} else if e.Path > l.Path && isASCII(l.Path) {
			break
		}
		respelled = respelled || e.Err == nil && e.SHA256 == l.SHA256 && e.Size == l.Size && comparableName(e.Path) == path
	}
	if !respelled {
		c.differences.add(Difference{Change: Missing, Path: l.Path})
	}
}

func isASCII(s string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool { return c >= utf8.RuneSelf })
}
