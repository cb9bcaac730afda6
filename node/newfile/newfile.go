// Package newfile writes a file that a user has asked for, such as a key or a receipt. After a crash, the file has
// all of its content or does not exist.
package newfile

import (
	"io/fs"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// ErrExists means that the name of the new file is taken.
var ErrExists = safefile.ErrExists

// Write writes a new file, and never replaces one. If perm is for the owner alone, it refuses disks without permissions.
func Write(path string, content []byte, perm fs.FileMode) error {
	return safefile.Write(path, content, perm)
}
