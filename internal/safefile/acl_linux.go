package safefile

import "syscall"

// hasACL reports whether a file has an access control list. The group's bits in its mode are then only
// a limit for the entries of that list.
func hasACL(path string) bool {
	size, err := syscall.Getxattr(path, "system.posix_acl_access", nil)
	return err == nil && size > 0
}
