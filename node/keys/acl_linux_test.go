package keys_test

import (
	"encoding/binary"
	"errors"
	"os"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/keys"
)

// setACL lets one named user read, and gives rights to the group and to others.
func setACL(t *testing.T, path string, user int, group, others uint16) {
	t.Helper()
	const none = 1<<32 - 1
	acl, err := binary.Append([]byte{2, 0, 0, 0}, binary.LittleEndian, []struct {
		Tag, Rights uint16
		ID          uint32
	}{{0x01, 7, none}, {0x02, 5, uint32(user)}, {0x04, group, none}, {0x10, 5, none}, {0x20, others, none}})
	if err == nil {
		err = syscall.Setxattr(path, "system.posix_acl_access", acl, 0)
	}
	if errors.Is(err, errors.ErrUnsupported) {
		t.Skip("the file system has no access control lists")
	} else if err != nil {
		t.Fatal(err)
	}
}

func TestCredentialOfSystemdIsAccepted(t *testing.T) {
	self := os.Geteuid()
	s := newStore(t)
	file := mustNew(t, s, "alice", "").File
	for _, path := range []string{file, s.Dir()} {
		for _, row := range []struct {
			user          int
			group, others uint16
			accepted      bool
		}{
			{self + 1, 0, 0, false},
			{self, 4, 0, false},
			{self, 0, 4, false},
			{self, 0, 0, true},
		} {
			setACL(t, path, row.user, row.group, row.others)
			if _, err := s.Unlock("alice", keys.Passphrase{}); row.accepted && err != nil || !row.accepted && !errors.Is(err, keys.ErrPermissions) {
				t.Errorf("%s with %+v: got %v", path, row, err)
			}
		}
	}
}
