package follower

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// noteDenied warns once about each directory that may hide files of the log, because the listing leaves them out without
// an error. It warns again if a directory is closed a second time.
func (c *catalog) noteDenied() {
	var denied []string
	for _, glob := range c.names.globs() {
		denied = append(denied, deniedOn(glob+"*")...)
	}
	if !c.followsPattern() {
		denied = append(denied, slices.DeleteFunc(c.names.directories(), func(dir string) bool { return !isDenied(dir, true) })...)
	}
	slices.Sort(denied)
	denied = slices.Compact(denied)
	for _, dir := range denied {
		if !slices.Contains(c.denied, dir) {
			c.warn(fmt.Errorf("cannot look for logs in %s: permission denied: let this user enter and list that directory, and recording goes on", dir))
		}
	}
	c.denied = denied
}

// deniedOn returns the directories on the way of a pattern that this user may not enter, or has to list and may not.
func deniedOn(pattern string) (denied []string) {
	matches, _ := filepath.Glob(pattern) // The pattern was checked.
	for _, path := range matches {
		if dir := closedBehindLink(path); dir != "" {
			denied = append(denied, dir)
		}
	}
	for ; pattern != filepath.Dir(pattern); pattern = filepath.Dir(pattern) {
		needsList := strings.ContainsAny(filepath.Base(pattern), "*?[")
		dirs, _ := filepath.Glob(filepath.Dir(pattern)) // The whole pattern was checked.
		for _, dir := range dirs {
			if isDenied(dir, needsList) {
				denied = append(denied, cmp.Or(closedBehindLink(dir), dir))
			}
		}
	}
	return denied
}

// closedBehindLink returns the closed directory through which a symbolic link leads, or "".
func closedBehindLink(path string) string {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrPermission) {
		return ""
	}
	_, err := filepath.EvalSymlinks(path)
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		return filepath.Dir(failed.Path)
	}
	return ""
}

func isDenied(dir string, needsList bool) bool {
	_, err := os.Stat(dir + string(filepath.Separator) + ".")
	if err == nil && needsList {
		var f *os.File
		if f, err = os.Open(dir); err == nil {
			_ = f.Close() // it was not even read
		}
	}
	return errors.Is(err, fs.ErrPermission)
}
