package safefile

import (
	"os"
	"path/filepath"
	"strings"
)

// The temporary name of a new file is its own, partialInfix, and so many random characters of base32.
const (
	partialInfix  = ".partial-"
	partialDigits = 8
)

// removeRemains removes the temporary files for a path that no process has locked. It ignores errors, because the
// remains are in nobody's way.
func removeRemains(path string) {
	dir, prefix := filepath.Dir(path), filepath.Base(path)+partialInfix
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		random, isPartial := strings.CutPrefix(entry.Name(), prefix)
		isRandom := len(random) == partialDigits && strings.Trim(random, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
		if !isPartial || !isRandom || !IsFile(entry.Type()) {
			continue
		}
		f, err := os.OpenFile(filepath.Join(dir, entry.Name()), os.O_RDWR, 0)
		if err != nil {
			continue
		}
		if left, err := lock(f, path); err == nil {
			_ = left.remove()
		}
	}
}
