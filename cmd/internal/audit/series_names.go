package audit

import (
	"cmp"
	"path"
	"regexp"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// changing is the first part of a name that cannot belong to the name of the log itself.
var changing = regexp.MustCompile(`[._-]?(?:(?:19|20)\d\d|\d\d[._-]\d\d[._-]\d|\d+$)`)

// numbering returns how the names of the logs count: as the caller says, or else as the recorder has
// signed it last. The names themselves cannot tell, because somebody may have reversed them all.
func (s *series) numbering() (signed loglink.Numbering) {
	for _, l := range s.logs {
		if l.start != nil {
			signed = cmp.Or(l.start.Numbering, signed)
		}
	}
	return cmp.Or(s.Numbering, signed)
}

func commonPrefix(a, b string) string {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

// family tells which files a reader would take for logs of the series, from the names of those that are.
type family struct {
	names  map[string]bool
	dirs   map[string]bool
	prefix string // of all base names; it keeps worker-1.log and worker-2.log apart
}

func (f *family) add(n loglink.LogName) {
	own := path.Base(n.Plain)
	if at := changing.FindStringIndex(own); at != nil {
		own = own[:at[0]]
	}
	if f.names == nil {
		f.names, f.dirs, f.prefix = map[string]bool{}, map[string]bool{".": true}, own
	}
	f.names[n.Family], f.dirs[path.Dir(n.Shape)], f.prefix = true, true, commonPrefix(f.prefix, own)
}

func (f *family) has(n loglink.LogName) bool {
	return f.names[n.Family] && f.isBeside(n) && strings.HasPrefix(path.Base(n.Plain), f.prefix)
}

// admits is like has, but is true for any name while no log has a file.
func (f *family) admits(n loglink.LogName) bool { return f.names == nil || f.has(n) }

func (f *family) isBeside(n loglink.LogName) bool { return f.dirs[path.Dir(n.Shape)] }
