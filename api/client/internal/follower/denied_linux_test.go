package follower

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestEachClosedDirectoryIsNamedOnce(t *testing.T) {
	// Without its capabilities, root is refused like any other user. The thread ends with the test.
	runtime.LockOSThread()
	var none [2]unix.CapUserData
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]); err != nil {
		t.Fatal(err)
	}
	root := resolveDir(t.TempDir())
	in := func(path string) string { return filepath.Join(root, path) }
	if err := errors.Join(os.MkdirAll(in("data/log"), 0o700), os.Symlink("data/log", in("link"))); err != nil {
		t.Fatal(err)
	}
	for name, row := range map[string]struct {
		names    naming
		closed   string
		mode     os.FileMode
		warnings int
	}{
		"a parent":                    {naming{pattern: in("data/log/a-*.log")}, "data", 0, 2},
		"a parent that needs no list": {naming{pattern: in("data/log/a-*.log")}, "data", 0o100, 0},
		"a linked directory":          {naming{pattern: in("link/a-*.log")}, "data", 0, 2},
		"a linked match":              {naming{pattern: in("li*")}, "data", 0, 2},
		"no list":                     {naming{pattern: in("data/log/a-*.log")}, "data/log", 0o100, 2},
		"no entry":                    {naming{pattern: in("data/log/a-*.log")}, "data/log", 0o400, 2},
		"a dated directory":           {naming{pattern: in("data/*/a.log")}, "data/log", 0, 2},
		"rotated files":               {naming{Glob: in("data/log/a.*")}, "data", 0, 2},
		"a fixed name":                {naming{Paths: []string{in("data/log/a.log")}}, "data/log", 0o100, 2},
	} {
		said := ""
		c := &catalog{names: row.names, warn: func(why error) { said += why.Error() + "\n" }}
		for _, mode := range []os.FileMode{row.mode, row.mode, 0o700, row.mode, 0o700} {
			if err := os.Chmod(in(row.closed), mode); err != nil {
				t.Fatal(err)
			}
			c.noteDenied()
		}
		if strings.Count(said, in(row.closed)+": permission denied") != row.warnings || strings.Count(said, "\n") != row.warnings {
			t.Errorf("%s: want %d warnings, got:\n%s", name, row.warnings, said)
		}
	}
}
