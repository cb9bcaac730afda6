//go:build !unix

package store

import "io/fs"

// idOf always returns zero. On Windows, a file that stays open would also keep its directory from being renamed.
func idOf(fs.FileInfo) fileID { return fileID{} }
