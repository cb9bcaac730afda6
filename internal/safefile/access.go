package safefile

import (
	"io"
	"io/fs"
	"os"
)

// Access says who may read a new file that repeats the content of another one. Its zero value admits
// only the user who writes the file. On Windows, a new file always gets the rights of its directory.
type Access struct {
	perm         fs.FileMode // of the group and of others
	owner, group int
	acl          string // the predecessor's access control list, if it has one
	inherited    bool   // from a predecessor, so the umask does not apply
}

// Public is the Access of a file that only the umask restricts.
var Public = Access{perm: 0o066}

// PublicUnless returns Public, or for private content the Access that admits only the user who writes the file.
func PublicUnless(isPrivate bool) Access {
	if isPrivate {
		return Access{}
	}
	return Public
}

func (a Access) isPublic() bool { return a.perm&0o044 == 0o044 }

// Exceeds reports whether a admits readers whom source does not.
func (a Access) Exceeds(source Access) bool {
	admitsOtherGroup := a.perm&0o040 != 0 && a.group != source.group
	return !source.isPublic() && (a.perm&^source.perm&0o044 != 0 || admitsOtherGroup)
}

// initial returns the permissions with which the file is created. Whoever opens a file keeps that right,
// so its group may read it only once it is the right group.
func (a Access) initial() fs.FileMode {
	if a.isPublic() {
		return 0o600 | a.perm
	}
	return 0o600
}

// Write is the function Write with this access. It also accepts a disk without permissions.
func (a Access) Write(path string, content []byte) error { return a.create(path, writeAll(content)) }

// WriteFunc is Write with the content that write produces.
func (a Access) WriteFunc(path string, write func(io.Writer) error) error {
	removeRemains(path)
	return a.create(path, write)
}

func (a Access) create(path string, write func(io.Writer) error) error {
	return create(path, a.initial(), false, a.grant, write)
}

// LockPartial is the function LockPartial with this access.
func (a Access) LockPartial(path string) (*Locked, error) {
	return lockPartial(path, a.initial(), a.grant)
}

func inheritOwner(f *os.File) error { return InheritOwner(f.Name()) }
