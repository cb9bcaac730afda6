package datadir

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestEachKeyOfACopyIsAddedOrLeftOut(t *testing.T) {
	const key = "admin.json"
	link := func(target, path string) {
		if err := os.Symlink(target, path); err != nil {
			t.Skip("it needs symbolic links:", err)
		}
	}
	vault := t.TempDir()
	succeed(t, writeNamed(vfs.Default, vault, key))
	for name, prepare := range map[string]func(from, to string){
		"plain":            func(from, _ string) { succeed(t, writeNamed(vfs.Default, from, key)) },
		"linked directory": func(from, _ string) { link(vault, from) },
		"linked key": func(from, _ string) {
			succeed(t, MakeDir(vfs.Default, from))
			link(filepath.Join(vault, key), filepath.Join(from, key))
		},
		"linked target": func(from, to string) {
			succeed(t, writeNamed(vfs.Default, from, key))
			link(t.TempDir(), to)
		},
		"namesake": func(from, to string) {
			succeed(t, writeNamed(vfs.Default, from, key), MakeDir(vfs.Default, to), os.WriteFile(filepath.Join(to, key), nil, 0o600))
		},
	} {
		from, to := t.TempDir(), t.TempDir()
		prepare(filepath.Join(from, KeysName), filepath.Join(to, KeysName))
		had := SnapshotFiles(to)
		succeed(t, CopyMissing(vfs.Default, filepath.Join(from, KeysName), filepath.Join(to, KeysName), func(error) {}))
		added, leftOut := AddedKeys(had, to), LeftOut(SnapshotFiles(from), from, to)
		if !slices.Equal(slices.Concat(added, leftOut), []string{filepath.Join(KeysName, key)}) || (len(added) == 1) != (name == "plain") {
			t.Errorf("%s: %q are added, and %q left out", name, added, leftOut)
		}
	}
}
