package record

import (
	"strings"

	"github.com/lp2pnode/lp2pnode/chain"
)

// gapName ends the path of the gap of a directory.
const gapName = "*"

// Gap returns the leaf that says that a file or a directory could not be read (protocol §9.1).
// The path of a directory ends in a slash.
func Gap(path string) Leaf {
	if strings.HasSuffix(path, "/") {
		return Leaf{Path: path + gapName, Size: 1}
	}
	return Leaf{Path: path}
}

// IsGap reports whether the leaf stands for what could not be read, and so proves no content.
func (l *Leaf) IsGap() bool { return l.Path != "" && l.SHA256 == chain.Hash{} }

// covers reports whether the leaf is the gap of a path, or of a directory above it.
func (l *Leaf) covers(path string) bool {
	if !l.IsGap() {
		return false
	}
	if l.Size == 1 && strings.HasSuffix(l.Path, "/"+gapName) {
		return strings.HasPrefix(path, strings.TrimSuffix(l.Path, gapName))
	}
	return path == l.Path
}
