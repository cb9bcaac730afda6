package userdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// handoverName is the file with the path of the directory that has taken the trial's place as the default. It lies
// in the trial's own directory, so that a reset of the trial ends the handover.
const handoverName = "default.txt"

// HandOver notes in the trial's directory that another directory is the default.
func HandOver(trialDir, dir string) error {
	if !fitsList(dir) {
		return errUnfitPath(dir)
	}
	return safefile.Replace(safefile.OS{}, filepath.Join(trialDir, handoverName), fmt.Appendln(nil, dir))
}

// HandedOverTo returns the directory that HandOver has noted, which may have vanished since. It returns "" unless
// the file names exactly one directory.
func HandedOverTo(trialDir string) string {
	if trialDir == "" {
		return ""
	}
	dirs := readList(filepath.Join(trialDir, handoverName))
	if len(dirs) != 1 {
		return ""
	}
	return dirs[0]
}

// EndHandover undoes HandOver, if there has been one.
func EndHandover(trialDir string) error {
	if trialDir == "" || !exists(trialDir, handoverName) {
		return nil
	}
	if err := os.Remove(filepath.Join(trialDir, handoverName)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
