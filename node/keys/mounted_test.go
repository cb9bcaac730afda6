//go:build linux || darwin

package keys_test

import (
	"errors"
	"os"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/keys"
)

func TestSecretsMayBeSharedWithTheOwnGroup(t *testing.T) {
	const shared = 0o770 | os.ModeSetgid
	own, other := os.Getegid(), 54321
	s := newStore(t)
	file := mustNew(t, s, "alice", "").File
	for _, row := range []struct {
		dir, file os.FileMode
		group     int // of the file
		accepted  bool
	}{
		{0o700, 0o440, own, true},
		{shared, 0o440, own, true},
		{shared, 0o660, own, true},
		{0o550, 0o400, own, true},
		{0o700, 0o640, own, false},
		{0o770, 0o400, own, false},
		{shared, 0o444, own, false},
		{shared | 0o005, 0o440, own, false},
		{shared, 0o440, other, false},
	} {
		if row.group == other && os.Geteuid() != 0 {
			continue
		}
		if err := errors.Join(os.Chown(s.Dir(), -1, own), os.Chown(file, -1, row.group), os.Chmod(file, row.file), os.Chmod(s.Dir(), row.dir)); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Unlock("alice", keys.Passphrase{}); row.accepted && err != nil || !row.accepted && !errors.Is(err, keys.ErrPermissions) {
			t.Errorf("%+v: got %v", row, err)
		}
	}
}
