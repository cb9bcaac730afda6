package job

import (
	"fmt"

	"github.com/lp2pnode/lp2pnode/internal/walk"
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

// warnIfEmpty warns of an input without bytes, which is what a program leaves that has failed. An empty
// regular file is nothing unusual, unless it replaces the last record about a subject.
func (r *recording) warnIfEmpty(one *item) {
	if !one.empty || r.isFile() && one.subject == "" {
		return
	}
	what := "the record is of a file without bytes"
	if one.subject != "" {
		what += fmt.Sprintf(", and replaces any earlier record about %q", one.subject)
	}
	r.warn(errorf(CodeEmpty, "%s is empty, so %s: check whether the program that writes it has failed", r.Path, what))
}
