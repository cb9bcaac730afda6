// Package userdir finds the directories of the user, so that the command and Go programs agree on them.
package userdir

import (
	"cmp"
	"path/filepath"
)

// Home returns the home directory, or "". getenv is like os.Getenv.
func Home(getenv func(string) string) string { return cmp.Or(getenv("HOME"), getenv("USERPROFILE")) }

// Data returns the default data directory, which follows the XDG base directory specification, or ""
// if there is no home directory.
func Data(getenv func(string) string) string {
	if dir := getenv("XDG_DATA_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "lp2pnode")
	}
	if home := Home(getenv); home != "" {
		return filepath.Join(home, ".local", "share", "lp2pnode")
	}
	return ""
}
