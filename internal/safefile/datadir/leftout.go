package datadir

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// maxKeyBytes is far more than the file of a key has.
const maxKeyBytes = 64 << 10

// SnapshotFiles returns the relative paths of what a snapshot of a directory should have, beyond any other backup and
// apart from a miner's node key. A copy follows no links, but this list does, because commands sign through them.
func SnapshotFiles(dir string) (paths []string) {
	for _, name := range Names(func(e Entry) bool { return e.Backups == InSnapshots }) {
		if _, err := os.Lstat(filepath.Join(dir, name)); err != nil {
			continue
		}
		entries, err := os.ReadDir(filepath.Join(dir, name))
		if err != nil { // It is a file, or a directory whose content is not known.
			paths = append(paths, name)
		}
		for _, entry := range entries {
			if !strings.HasSuffix(entry.Name(), PartialSuffix) {
				paths = append(paths, filepath.Join(name, entry.Name()))
			}
		}
	}
	return paths
}

func isKey(path string) bool { return filepath.Dir(path) == KeysName && filepath.Ext(path) == ".json" }

// LeftOut returns those SnapshotFiles of one directory that another lacks. It also lacks a key if it has a different file
// under that name.
func LeftOut(paths []string, from, to string) (missing []string) {
	for _, path := range paths {
		_, err := os.Stat(filepath.Join(to, path))
		if errors.Is(err, os.ErrNotExist) || isKey(path) && differ(filepath.Join(from, path), filepath.Join(to, path)) {
			missing = append(missing, path)
		}
	}
	return missing
}

func differ(a, b string) bool {
	first, errFirst := safefile.ReadFile(a, maxKeyBytes)
	second, errSecond := safefile.ReadFile(b, maxKeyBytes)
	return errFirst == nil && errSecond == nil && !bytes.Equal(first, second)
}

// AddedKeys returns the keys of a directory that its earlier SnapshotFiles do not have.
func AddedKeys(earlier []string, dir string) []string {
	return slices.DeleteFunc(SnapshotFiles(dir), func(path string) bool { return !isKey(path) || slices.Contains(earlier, path) })
}
