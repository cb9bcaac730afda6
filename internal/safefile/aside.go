package safefile

import (
	"errors"
	"fmt"
)

// MoveAside renames a file to the first free name of PATH.old, PATH.old-2 and so on, and returns that name.
func MoveAside(path string) (string, error) {
	aside := path + ".old"
	for n := 2; ; n++ {
		if err := renameToNew(path, aside); !errors.Is(err, ErrExists) {
			return aside, err
		}
		aside = fmt.Sprintf("%s.old-%d", path, n)
	}
}
