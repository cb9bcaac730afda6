//go:build !unix

package safefile

import (
	"io/fs"
	"os"
)

// InheritOwner does nothing: on Windows, a new file inherits the rights of its directory.
func InheritOwner(string) error { return nil }

// CopyOwner does nothing: on Windows, a new file inherits the rights of its directory.
func CopyOwner(*os.File, fs.FileInfo) error { return nil }

// copyAccess does nothing: on Windows, a new file inherits the rights of its directory.
func copyAccess(*os.File, string, fs.FileInfo) {}

// SameOwner is always true: on Windows, the rights of a file do not depend on its owner.
func SameOwner(_, _ fs.FileInfo) bool { return true }
