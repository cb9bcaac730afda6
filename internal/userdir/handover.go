package userdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// handoverName is the file with the path of the directory that has taken the default directory's place. It lies
// in the default directory itself, so that a reset of the trial ends the handover.
const handoverName = "default.txt"

// HandOver notes in the default directory that another directory takes its place.
func HandOver(defaultDir, dir string) error {
	if !fitsList(dir) {
		return errUnfitPath(dir)
	}
	return safefile.Replace(safefile.OS{}, filepath.Join(defaultDir, handoverName), fmt.Appendln(nil, dir))
}

// HandedOverTo returns the directory that HandOver has noted, which may have vanished since. It returns "" unless
// the file names exactly one directory.
func HandedOverTo(defaultDir string) string {
	if defaultDir == "" {
		return ""
	}
	dirs := readList(filepath.Join(defaultDir, handoverName))
	if len(dirs) != 1 {
		return ""
	}
	return dirs[0]
}

// EndHandover undoes HandOver, if there has been one.
func EndHandover(defaultDir string) error {
	if defaultDir == "" || !exists(defaultDir, handoverName) {
		return nil
	}
	if err := os.Remove(filepath.Join(defaultDir, handoverName)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
