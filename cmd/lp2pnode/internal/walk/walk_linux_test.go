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

func touch(path string) error { return os.WriteFile(path, nil, 0o600) }

func TestEachEntryIsListedOrHasAReason(t *testing.T) {
	d := openWith(t, func() error {
		return errors.Join(os.Mkdir(".git", 0o700), touch(".git/config"), touch("caf\xe9"), os.Mkdir("d\xe9", 0o700),
			touch("d\xe9/a"), os.Symlink(".", "loop"), syscall.Mkfifo("pipe", 0o600))
	})
	for hidden, first := range map[bool]Entry{false: {".git", Hidden}, true: {".git/config", nil}} {
		want := []Entry{first, {"caf\xe9", errName}, {"d\xe9/a", nil}, {"loop", Link}, {"pipe", Special}}
		if got, err := d.List(t.Context(), hidden); err != nil || !slices.Equal(got, want) {
			t.Errorf("hidden %t: want %v, got %v, %v", hidden, want, got, err)
		}
	}
	for path, want := range map[string]error{"loop": Link, "pipe": Special, "gone": fs.ErrNotExist, "d\xe9/a": nil} {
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
	if got, err := d.List(t.Context(), true); err != nil || !slices.Equal(got, []Entry{{"lost+found", syscall.EACCES}, {"z", nil}}) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestChangingFileIsReadAgainOrLeftOut(t *testing.T) {
	for changes, want := range map[int64]error{2: nil, 3: errChanged} {
		d, reads := openWith(t, func() error { return touch("log") }), int64(0)
		err := d.Read(t.Context(), "log", func(io.Reader) error {
			if reads++; reads > changes {
				return nil
			}
			return os.Truncate("log", reads)
		})
		if !errors.Is(err, want) || reads != 3 {
			t.Errorf("%d changes: got %d reads, %v", changes, reads, err)
		}
	}
}
