//go:build !unix

package userdir

import (
	"os"
	"path/filepath"
)

// Owns reports whether a directory belongs to the user of this process. Without the owners of Unix, that
// holds for the directories in the user's home directory and beside the default data directory.
func Owns(dir string) bool {
	for _, parent := range []string{Home(os.Getenv), filepath.Dir(Data(os.Getenv))} {
		below, err := filepath.Rel(parent, dir)
		if err == nil && filepath.IsLocal(below) {
			return true
		}
	}
	return false
}

// IsHiddenFromOwner reports false, because the check needs Unix file ownership.
func IsHiddenFromOwner(_, _ string) bool { return false }
