//go:build unix

package datadir

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestOnlyTheOwnerOfASecretCanReadItsCopy(t *testing.T) {
	from := filepath.Join(t.TempDir(), "source")
	dir := t.TempDir()
	succeed(t, os.WriteFile(from, []byte("secret"), 0o644))
	sourceOwner := os.Geteuid()
	dirOwner := os.Geteuid()
	if os.Geteuid() == 0 {
		sourceOwner = 1001
		dirOwner = 1002
		succeed(t, os.Chown(from, sourceOwner, sourceOwner), os.Chown(dir, dirOwner, dirOwner))
	}
	skip := func(err error) { t.Error(err) }
	succeed(t, CopySecret(vfs.Default, from, filepath.Join(dir, "secret"), skip), CopyMissing(vfs.Default, from, filepath.Join(dir, "other"), skip))
	for name, want := range map[string]int{"secret": sourceOwner, "other": dirOwner} {
		info, err := os.Stat(filepath.Join(dir, name))
		succeed(t, err)
		if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != want || info.Mode() != 0o600 {
			t.Errorf("%s has the owner %d and the mode %v, want %d and 0600", name, owner, info.Mode(), want)
		}
	}
}
