package job

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/records/packed"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Nobody can remove a record, so a job looks for the usual slips of its caller before it sends anything.

func (r *recording) warn(why error) {
	if r.Warn != nil {
		r.Warn(why)
	}
}

// wantsNamedPath reports whether the caller probably wants a path although a list above it matches it.
// Several paths may come from a pattern of the shell.
func (r *recording) wantsNamedPath() bool { return len(r.Paths) <= 1 }

// checkNamedFile applies refuseMisses to a single file.
func (r *recording) checkNamedFile() error {
	if !r.isFile() {
		return nil
	}
	var check walk.IgnoreCheck
	check.Named(r.Path, r.wantsNamedPath())
	return r.refuseMisses(&check)
}

// refuseMisses returns an error if an ignore list has failed to keep a file out. Where the caller may want
// the file, and only its name and hash become public, it warns instead.
func (r *recording) refuseMisses(check *walk.IgnoreCheck) error {
	for _, miss := range check.Misses() {
		if !miss.Doubtful || r.Embed {
			return errorf(CodeIgnored, "nothing is recorded: %w", miss)
		}
	}
	for _, miss := range check.Misses() {
		r.warn(&Error{CodeIgnored, miss})
	}
	return nil
}

// shortBytes is the greatest size of a file whose content warnOfContent looks at.
const shortBytes = 512

// contentStart is the first shortBytes bytes of a file.
type contentStart []byte

// keep returns a function like read that also fills s.
func (s *contentStart) keep(read func(io.Reader) error) func(io.Reader) error {
	return func(content io.Reader) error {
		*s = contentStart{}
		return read(io.TeeReader(content, s))
	}
}

func (s *contentStart) Write(b []byte) (int, error) {
	*s = append(*s, b[:min(len(b), shortBytes-len(*s))]...)
	return len(b), nil
}

// warnOfContent warns of an input that a program leaves when it has failed. In a regular file that is
// nothing unusual, unless the file replaces the last record about a subject.
func (r *recording) warnOfContent(one *item) {
	if one.short == nil || r.isFile() && one.subject == "" {
		return
	}
	var what string
	switch text, format := strings.TrimSpace(string(one.short)), packed.Format(one.short); {
	case len(one.short) == 0:
		what = "is empty, so the record is of a file without bytes"
	case text == "":
		what = "has only white space"
	case packed.Readable(format) && isAtEnd(packed.Unpack(format, bytes.NewReader(one.short))):
		what = "is an empty file compressed with " + format
	case !r.isFile() && isLocalFile(text):
		what = fmt.Sprintf("has the name %q instead of that file's content", text)
	default:
		return
	}
	if one.subject != "" {
		what += fmt.Sprintf(", and replaces any earlier record about %q", one.subject)
	}
	r.warn(errorf(CodeEmpty, "%s %s: check whether the program that writes it has failed", r.Path, what))
}

func isAtEnd(r io.Reader) bool {
	_, err := io.ReadFull(r, make([]byte, 1))
	return errors.Is(err, io.EOF)
}

// isLocalFile looks only below the working directory, because a stream may come from anybody, and
// another path may lead to a server.
func isLocalFile(path string) bool {
	if !filepath.IsLocal(path) {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && safefile.IsFile(info.Mode())
}
