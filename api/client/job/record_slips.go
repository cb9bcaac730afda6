package job

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/emptyinput"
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
			return errorf(CodeIgnored, "nothing is recorded: %w", *miss)
		}
	}
	for _, miss := range check.Misses() {
		r.warn(&Error{CodeIgnored, miss})
	}
	return nil
}

// shortBytes is the greatest size of a file whose content warnOfContent looks at.
const shortBytes = emptyinput.MaxBytes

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
	what := emptyinput.Describe(one.short)
	if what != "" && r.AllowEmpty {
		return
	}
	if text := strings.TrimSpace(string(one.short)); what == "" && !r.isFile() && isLocalFile(text) {
		what = fmt.Sprintf("has the name %q instead of that file's content", text)
	}
	if what == "" {
		return
	}
	if one.subject != "" {
		what += fmt.Sprintf(", and replaces any earlier record about %q", one.subject)
	}
	r.warn(errorf(CodeEmpty, "%s %s: check whether the program that writes it has failed", r.Path, what))
}

// checkEmpty refuses an empty input that would supersede a document with content.
func (r *recording) checkEmpty(ctx context.Context, one *item) error {
	name, content := r.Path, []byte(one.short)
	if r.Text != "" {
		name, content = "the text", []byte(r.Text)
	}
	if r.AllowEmpty || one.subject == "" || content == nil {
		return nil
	}
	what := emptyinput.Describe(content)
	if what == "" {
		return nil
	}
	if _, err := r.sender.Rules(ctx); err != nil { // a Sender may choose its key only now
		return err
	}
	err := CheckEmptyVersion(ctx, r.node, r.sender.Address(), one.subject, record.Parse(one.data).File)
	if codeOf(err) == CodeEmptyVersion {
		return errorf(CodeEmptyVersion, "nothing is recorded, because %s %s, and %w: check whether the program that writes it has failed", name, what, err)
	}
	return err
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
