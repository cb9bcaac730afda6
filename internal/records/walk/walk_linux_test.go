package walk

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"testing"
)

// openWith opens a new working directory, after fill has made its entries.
func openWith(t *testing.T, fill func() error) *Dir {
	t.Chdir(t.TempDir())
	d, err := Open(".")
	if err := errors.Join(err, fill()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}

func entry(path string, err error) Entry { return Entry{Path: path, Normal: path, Err: err} }

func touch(path string) error { return os.WriteFile(path, nil, 0o600) }

func TestEachEntryIsListedOrHasAReason(t *testing.T) {
	d := openWith(t, func() error {
		return errors.Join(os.Mkdir(".git", 0o700), touch(".git/config"), touch("caf\xe9"), os.Mkdir("d\xe9", 0o700),
			touch("d\xe9/a"), os.Symlink(".", "loop"), syscall.Mkfifo("pipe", 0o600))
	})
	for hidden, first := range map[bool]Entry{false: entry(".git/", Hidden), true: entry(".git/config", nil)} {
		want := []Entry{first, entry("caf\xe9", ErrName), entry("d\xe9/a", nil), entry("loop", Link), entry("pipe", Special)}
		if got, err := open(t, ".").List(t.Context(), hidden); err != nil || !slices.Equal(got, want) {
			t.Errorf("hidden %t: want %v, got %v, %v", hidden, want, got, err)
		}
	}
	if got := slices.Collect(open(t, ".").Hashes(t.Context(), nil)); got[2] != entry("d\xe9/", ErrName) {
		t.Errorf("want only paths in UTF-8 for an archive, got %v", got)
	}
	for path, want := range map[string]error{"loop": syscall.ELOOP, "pipe": ErrChanged, "gone": fs.ErrNotExist, "d\xe9/a": nil} {
		if err := d.Read(t.Context(), path, func(io.Reader) error { return nil }); !errors.Is(err, want) {
			t.Errorf("read %q: want %v, got %v", path, want, err)
		}
	}
}

func TestUnreadableDirectoryDoesNotEndTheList(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("root can read everything")
	}
	d := openWith(t, func() error { return errors.Join(os.Mkdir("lost+found", 0), touch("z")) })
	if got, err := d.List(t.Context(), true); err != nil || !slices.Equal(got, []Entry{entry("lost+found/", syscall.EACCES), entry("z", nil)}) {
		t.Errorf("got %v, %v", got, err)
	}
}
