package archive

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/walk"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// readers finds out who may read a new receipt file. That file has the name and the unsalted hash of each item, so it
// gets only the readers of all of them. The walk that lists the items also narrows the readers, because a pass of its
// own would miss a private file that appears in between. The receipt file stays private until that walk has ended.
type readers struct {
	access  safefile.Access
	top     string // the recorded directory
	lastDir string // of the previous entry; the access already reflects it, and the directories above it
}

// trackReaders makes the walk find the readers of a new receipt file.
func (t *tree) trackReaders(receiptFile string) {
	t.readers = &readers{access: safefile.ReadersOf(t.dir.Name(), receiptFile), top: t.dir.Name()}
	if t.ignore != nil { // The receipt file has the patterns even if they match their own file.
		t.readers.narrow(walk.Entry{Path: record.IgnoreName})
	}
}

// narrow removes the readers who cannot read an entry.
func (r *readers) narrow(e walk.Entry) {
	if errors.Is(e.Err, walk.ErrName) { // The receipt file does not list it.
		return
	}
	if errors.Is(e.Err, fs.ErrNotExist) { // Of a deleted entry, it has at most the name, which its directory has shown.
		name := strings.TrimSuffix(e.Path, "/")
		e.Path = name[:strings.LastIndexByte(name, '/')+1]
	}
	dir := ""
	for name := range strings.SplitAfterSeq(e.Path, "/") {
		if !strings.HasSuffix(name, "/") {
			break
		}
		dir += name
		if !strings.HasPrefix(r.lastDir, dir) {
			r.access.Narrow(r.pathOf(dir), true)
		}
	}
	r.lastDir = dir
	if e.Path != dir {
		r.access.Narrow(r.pathOf(e.Path), false)
	}
}

// pathOf does not clean the path, because ".." in the name of the recorded directory may follow a link.
func (r *readers) pathOf(entry string) string { return r.top + string(filepath.Separator) + entry }
