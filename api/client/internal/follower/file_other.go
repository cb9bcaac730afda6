//go:build !unix

package follower

import (
	"io/fs"
	"os"
)

// keepsLogOpen is false where an open file would block a rotation.
const keepsLogOpen = false

func inodeOf(fs.FileInfo) uint64 { return 0 }

func isRemoved(*os.File, fs.FileInfo) bool { return false }

func lastPathOf(*os.File) string { return "" }
