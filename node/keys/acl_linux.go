package keys

import (
	"encoding/binary"
	"os"
	"slices"
	"syscall"
)

// The layout of a POSIX access control list in Linux: a version, and entries with a tag, rights and an id.
const (
	aclAttribute  = "system.posix_acl_access"
	aclVersion    = 2
	aclHeaderSize = 4
	aclEntrySize  = 8

	aclOwner = 0x01
	aclUser  = 0x02
	aclMask  = 0x10
)

// isPrivateByACL reports whether a file or directory has an access control list that admits nobody but
// its owner, root and this process's user. systemd hands over credentials in that way. The group bits of
// the mode then show the list's mask, and not the rights of the group.
func isPrivateByACL(path string) bool {
	acl := make([]byte, aclHeaderSize+32*aclEntrySize) // a longer list is not private
	size, err := syscall.Getxattr(path, aclAttribute, acl)
	if err != nil || size%aclEntrySize != aclHeaderSize || binary.LittleEndian.Uint32(acl) != aclVersion {
		return false
	}
	for entry := range slices.Chunk(acl[aclHeaderSize:size], aclEntrySize) {
		tag, rights, id := binary.LittleEndian.Uint16(entry), binary.LittleEndian.Uint16(entry[2:]), binary.LittleEndian.Uint32(entry[4:])
		trusted := tag == aclOwner || tag == aclUser && (id == 0 || id == uint32(os.Geteuid()))
		if rights != 0 && tag != aclMask && !trusted {
			return false
		}
	}
	return true
}
