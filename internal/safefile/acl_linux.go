package safefile

import (
	"os"

	"golang.org/x/sys/unix"
)

const aclAttribute = "system.posix_acl_access"

// aclOf returns the encoded access control list of a file, or "". With such a list, the group's bits in
// the mode are only a limit for its entries, so the mode must not be copied without it.
func aclOf(path string) string {
	if _, err := unix.Getxattr(path, aclAttribute, nil); err != nil { // Most files have none, and need no buffer.
		return ""
	}
	list := make([]byte, 64<<10) // the kernel's limit
	size, err := unix.Getxattr(path, aclAttribute, list)
	if err != nil {
		return ""
	}
	return string(list[:size])
}

// setACL gives a file a list that aclOf has returned, unless that is empty.
func setACL(f *os.File, list string) error {
	if list == "" {
		return nil
	}
	return unix.Fsetxattr(int(f.Fd()), aclAttribute, []byte(list), 0)
}
