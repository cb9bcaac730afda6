package archive

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// versionName matches the receipt file of a version. The number gives the order, whatever the clock did.
var versionName = regexp.MustCompile(`^(\d{6,15})-\d{4}-\d\d-\d\d\.jsonl$`)

// nextName stands for the version that is being written. Its partial file is the lock of the folder.
const nextName = "next"

// ErrNoVersion means that a folder has no receipt file of RecordVersion.
var ErrNoVersion = errors.New("has no receipt file with a name like 000001-2026-12-31.jsonl")

// versionFiles returns the paths of the receipt files that RecordVersion has put into a folder, the oldest
// first. If there is none, the error matches ErrNoVersion.
func versionFiles(folder string) ([]string, error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, e := range entries {
		if versionName.MatchString(e.Name()) {
			paths = append(paths, filepath.Join(folder, e.Name()))
		}
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("%s is a directory, and %w: name a receipt file, or a folder of them", folder, ErrNoVersion)
	}
	slices.SortStableFunc(paths, func(a, b string) int { return cmp.Compare(numberOf(a), numberOf(b)) })
	return paths, nil
}

// Newest returns the last receipt file that [RecordVersion] has put into a folder. If there is none, the
// error matches ErrNoVersion. It returns the path of a file as it is.
func Newest(path string) (string, error) {
	if !isDir(path) {
		return path, nil
	}
	paths, err := versionFiles(path)
	if err != nil {
		return "", err
	}
	return paths[len(paths)-1], nil
}

// numberOf returns the number of a version, or 0 for "".
func numberOf(path string) (n uint64) {
	if m := versionName.FindStringSubmatch(filepath.Base(path)); m != nil {
		n, _ = strconv.ParseUint(m[1], 10, 64) // it has at most 15 digits
	}
	return n
}

// versionAfter returns the path for the version that follows last, which may be "".
func versionAfter(folder, last string) string {
	return filepath.Join(folder, fmt.Sprintf("%06d-%s.jsonl", numberOf(last)+1, time.Now().UTC().Format(time.DateOnly)))
}

// lockFolder returns the empty file for the next version. It replaces what a killed call has left.
func lockFolder(folder string, access safefile.Access) (*safefile.Locked, error) {
	l, err := access.LockPartial(filepath.Join(folder, nextName))
	if errors.Is(err, ErrBusy) {
		return nil, fmt.Errorf("%s %w: wait until that ends, or stop it", folder, ErrBusy)
	}
	return l, err
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
