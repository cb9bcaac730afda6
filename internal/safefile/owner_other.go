//go:build !unix

package safefile

import (
	"io/fs"
	"os"
)

// InheritOwner does nothing: on Windows, a new file inherits the rights of its directory.
func InheritOwner(string) error { return nil }

// copyAccess does nothing: on Windows, a new file inherits the rights of its directory.
func copyAccess(*os.File, string, fs.FileInfo) {}
