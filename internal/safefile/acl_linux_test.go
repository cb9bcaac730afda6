package safefile

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestASuccessorKeepsTheAccessControlList(t *testing.T) {
	const attribute = "system.posix_acl_access"
	// The list admits user 34 but not the group, although the mode shows the group's bit.
	list := []byte{2, 0, 0, 0}
	for _, entry := range [][3]int{{1, 6, -1}, {2, 4, 34}, {4, 0, -1}, {16, 4, -1}, {32, 0, -1}} {
		list = binary.LittleEndian.AppendUint32(append(list, byte(entry[0]), 0, byte(entry[1]), 0), uint32(entry[2]))
	}
	first, next := filepath.Join(t.TempDir(), "first"), filepath.Join(t.TempDir(), "next")
	if err := os.WriteFile(first, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setxattr(first, attribute, list, 0); err != nil {
		t.Skip("this file system has no access control lists")
	}
	f, err := os.Open(first)
	if err != nil {
		t.Fatal(err)
	}
	l := &Locked{File: f, Path: first}
	if err := errors.Join(AccessOf(first).Write(next, nil), l.Rewrite(writeAll(nil)), l.Close()); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{first, next} {
		got := make([]byte, len(list))
		if _, err := syscall.Getxattr(path, attribute, got); err != nil || !bytes.Equal(got, list) {
			t.Errorf("%s has the list %x: %v", path, got, err)
		}
	}
}
