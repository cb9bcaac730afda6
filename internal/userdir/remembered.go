package userdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const (
	maxRemembered = 100
	maxListBytes  = 1 << 20

	// Nodes that start together take turns to change the list.
	lockAttempts = 100
	lockPause    = 20 * time.Millisecond
)

// ListFile returns the file with the user's data directories, one absolute path a line, or "" if there is
// no home directory. It lies beside the default data directory, so that it outlasts a reset of that one.
func ListFile(getenv func(string) string) string {
	if dir := Data(getenv); dir != "" {
		return dir + ".directories"
	}
	return ""
}

// Remembered returns the directories in a ListFile for which hasChain is true, the oldest first. The list
// is only an aid, so what cannot be read counts as empty.
func Remembered(file string, hasChain func(dir string) bool) []string {
	return slices.DeleteFunc(readList(file), func(dir string) bool { return !hasChain(dir) })
}

// IsListed reports whether a ListFile has a directory, even one that has vanished since.
func IsListed(file, dir string) bool { return slices.Contains(readList(file), dir) }

func readList(file string) []string {
	text, _ := readText(file)
	return parseList(text)
}

func readText(file string) (string, error) {
	info, err := os.Stat(file)
	if err != nil {
		return "", err
	}
	if !safefile.IsFile(info.Mode()) { // Opening a pipe would block.
		return "", errors.New("it is not a regular file")
	}
	f, err := safefile.RetryOpen(func() (*os.File, error) { return os.Open(file) })
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := input.ReadAll(f, maxListBytes)
	return string(text), err
}

func parseList(text string) (dirs []string) {
	lines := strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })
	for _, line := range lines[max(0, len(lines)-maxRemembered):] {
		if dir := filepath.Clean(strings.TrimSpace(line)); fitsList(dir) && !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func fitsList(dir string) bool {
	isOneLine := !strings.ContainsFunc(dir, unicode.IsControl) && strings.TrimSpace(dir) == dir
	return filepath.IsAbs(dir) && utf8.ValidString(dir) && isOneLine
}

func errUnfitPath(dir string) error {
	return fmt.Errorf("the path %q has a control character, invalid UTF-8 or a space at its end: rename the directory", dir)
}

// Remember adds directories to a ListFile, and drops those for which hasChain is false. It writes only if
// that changes the list.
func Remember(file string, hasChain func(dir string) bool, dirs ...string) error {
	dirs = slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return !fitsList(dir) })
	updated := func() (list []string, changed bool) {
		old := readList(file)
		list = parseList(strings.Join(slices.Concat(old, dirs), "\n"))
		list = slices.DeleteFunc(list, func(dir string) bool { return !hasChain(dir) })
		return list, !slices.Equal(list, old)
	}
	if _, changed := updated(); file == "" || !changed {
		return nil
	}
	lock, err := lockList(file)
	if err != nil {
		return fmt.Errorf("lock %s: %w", file, err)
	}
	defer lock.Discard()
	list, _ := updated()
	var text []byte
	for _, dir := range list {
		text = fmt.Appendln(text, dir)
	}
	return safefile.Replace(safefile.OS{}, file, text)
}

// Forget removes a directory from a ListFile, under whichever path the list has it.
func Forget(file, dir string) error {
	return Remember(file, func(listed string) bool { return !Same(listed, dir) })
}

func lockList(file string) (lock *safefile.Locked, err error) {
	if err := safefile.MakeDirs(filepath.Dir(file), 0o700); err != nil {
		return nil, err
	}
	for range lockAttempts {
		lock, err = safefile.LockPartial(file, 0o600)
		isContended := errors.Is(err, safefile.ErrBusy) || errors.Is(err, os.ErrNotExist)
		if !isContended {
			break
		}
		time.Sleep(lockPause)
	}
	return lock, err
}
