package record

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/text/unicode/norm"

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
		if errors.Is(err, io.EOF) {
			return nil, nil
		} else if err != nil || !l.IsErased() {
			return l, err
		}
	}
}

// compareDirectory merges two lists that are sorted by path.
func (c *comparison) compareDirectory(r *BatchReader) error {
	l, err := r.nextFile()
	skip := func(change Change, while func(path string) bool) (found bool) {
		for ; err == nil && l != nil && while(l.Path); l, err = r.nextFile() {
			c.differences.add(Difference{Change: change, Path: l.Path})
			found = true
		}
		return found
	}
	for e := range c.Directory {
		if skip(Missing, func(path string) bool { return path < e.Path }); err != nil {
			return err
		}
		switch {
		case e.isDirectory():
			if !skip(Unreadable, func(path string) bool { return strings.HasPrefix(path, e.Path) }) {
				c.differences.add(Difference{Change: Unreadable, Path: e.Path})
			}
		case l == nil || l.Path != e.Path:
			c.differences.add(Difference{Change: Added, Path: e.Path})
		default:
			c.compareEntry(l, e)
			l, err = r.nextFile()
		}
	}
	skip(Missing, func(string) bool { return true })
	c.subject = fmt.Sprintf("%s with %s", c.ContentName, count(r.items()-r.erased, "file"))
	return err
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
	for e := range c.Directory {
		if e.Path == l.Path || e.isDirectory() && strings.HasPrefix(l.Path, e.Path) {
			c.compareEntry(l, e)
			return
		} else if e.Path > l.Path {
			break
		}
	}
	c.differences.add(Difference{Change: Missing, Path: l.Path})
}

// compareFile looks for one file in an archive. If its path ends in that of a leaf, the longest
// such leaf decides. Otherwise one file could stand in for another.
func (c *comparison) compareFile(r *BatchReader) error {
	file, err := HashFile(c.ContentName, c.Content)
	if err != nil {
		return err
	}
	raw, normal := "/"+c.ContentPath, "/"+norm.NFC.String(c.ContentPath)
	var byPath, byContent string
	var best int
	var matches bool
	l, err := r.nextFile()
	for ; l != nil; l, err = r.nextFile() {
		same := l.Size == file.Size && l.SHA256 == file.SHA256
		if same && byContent == "" {
			byContent = l.Path
		}
		rank := 2 * (1 + strings.Count(l.Path, "/"))
		if endsInPath(raw, l.Path) {
			rank++ // two names may differ only in their Unicode form
		} else if !endsInPath(normal, norm.NFC.String(l.Path)) {
			continue
		}
		if rank > best {
			best, byPath, matches = rank, l.Path, same
		}
	}
	switch {
	case byPath != "" && !matches:
		c.differences.add(Difference{Change: Changed, Path: byPath})
		c.mismatch = fmt.Sprintf("%s is not the file %q on record", c.ContentName, byPath)
		if byContent != "" {
			c.notes = append(c.notes, fmt.Sprintf("Its content is on record as %q.", byContent))
		}
	case byPath != "":
		c.Item = byPath
	case byContent != "":
		c.Item = byContent
	default:
		c.mismatch = fmt.Sprintf("the archive has no file with the path or the content of %s", c.ContentName)
	}
	c.subject = fmt.Sprintf("%s, as %q,", c.ContentName, c.Item)
	return err
}

func endsInPath(whole, path string) bool {
	rest, ok := strings.CutSuffix(whole, path)
	return ok && strings.HasSuffix(rest, "/")
}
