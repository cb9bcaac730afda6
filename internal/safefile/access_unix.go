//go:build unix

package safefile

import (
	"crypto/rand"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// AccessOf returns the mode and group of a file, for its successor.
func AccessOf(path string) Access {
	info, err := os.Stat(path)
	if err != nil {
		return Access{}
	}
	stat := info.Sys().(*syscall.Stat_t)
	return Access{perm: info.Mode().Perm() & 0o077, owner: int(stat.Uid), group: int(stat.Gid), acl: aclOf(path), inherited: true}
}

// ReadersOf returns the access for a new file at target that repeats the content of source. A directory
// that keeps users from source counts too, unless target lies below it as well. If source is a
// directory, its readers are those who may list and enter it. If it is a pipe or does not exist, the result is zero.
func ReadersOf(source, target string) Access {
	source, target = resolve(source), resolve(filepath.Dir(target))
	info, err := os.Stat(source)
	if err != nil || !IsFile(info.Mode()) && !info.IsDir() {
		return Access{}
	}
	file := AccessOf(source)
	a := Access{perm: file.perm & 0o066, owner: file.owner, group: file.group}
	a.narrow(file, 0o4)
	if info.IsDir() {
		a.narrow(file, 0o1)
	}
	for dir := filepath.Dir(source); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if !strings.HasPrefix(target+"/", dir+"/") {
			a.narrow(AccessOf(dir), 0o1)
		}
	}
	return a
}

// Narrow removes the readers who cannot read a file, or who cannot list and enter a directory. Call it on the result of
// ReadersOf for each file below the source that the new file describes, and for the directories between them.
func (a *Access) Narrow(path string, isDir bool) {
	isForWriterOnly := a.perm == 0 && (a.owner == 0 || os.Geteuid() != 0) // Only root gives a file to another owner.
	if isForWriterOnly {
		return
	}
	at, byEntry := AccessOf(path), Public
	a.narrow(at, 0o4)
	byEntry.narrow(at, 0o4)
	if isDir {
		a.narrow(at, 0o1)
		byEntry.narrow(at, 0o1)
	}
	if at.owner != a.owner && !byEntry.isPublic() {
		a.owner = 0
	}
}

// narrow leaves the readers who certainly have a permission at a file with the access at.
func (a *Access) narrow(at Access, permission fs.FileMode) {
	switch {
	case at.perm&(permission<<3) == 0 || at.acl != "":
		a.perm = 0
	case at.perm&permission != 0:
	case a.group == at.group:
		a.perm &= 0o060
	case a.isPublic():
		a.perm, a.group = 0o040, at.group
	default:
		a.perm = 0
	}
}

// resolve returns an absolute path without links, or "".
func resolve(path string) string {
	if !filepath.IsAbs(path) {
		dir, _ := os.Getwd() // without it, the path leads nowhere
		path = dir + "/" + path
	}
	path, _ = filepath.EvalSymlinks(path)
	return path
}

// grant gives a new file its owner, group and mode. If the user may not choose that group, the
// file stays as it was created. A disk without permissions is no error.
func (a Access) grant(f *os.File) error {
	if a.inherited {
		_ = f.Chown(a.owner, -1) // only root may
	} else if os.Geteuid() == 0 && a.admits(AccessOf(filepath.Dir(f.Name())).owner) {
		if err := inheritOwner(f); err != nil {
			return err
		}
	}
	perm := 0o600 | a.perm
	if !a.inherited {
		if perm == a.initial() || aclOf(f.Name()) != "" {
			return nil
		}
		perm = withUmask(perm, f.Name())
	}
	if f.Chown(-1, a.group) == nil && setACL(f, a.acl) == nil {
		_ = f.Chmod(perm)
	}
	return nil
}

// Grant gives a partial file that only its writer may read the access that LockPartial would have given it. It is for
// a file whose readers are known only when its content is complete.
func (l *Locked) Grant(a Access) error {
	if a.isPublic() {
		_ = l.Chmod(withUmask(a.initial(), l.Path)) // A disk without permissions is no error.
	}
	return a.grant(l.File)
}

// admits reports whether a user is among the readers.
func (a Access) admits(id int) bool {
	if a.isPublic() || id == a.owner {
		return true
	}
	u, err := user.LookupId(strconv.Itoa(id))
	if err != nil || a.perm&0o040 == 0 {
		return false
	}
	groups, _ := u.GroupIds()
	return slices.Contains(groups, strconv.Itoa(a.group))
}

// withUmask returns the permissions that a new file beside path would get. It creates one, because
// reading the umask changes it for all goroutines.
func withUmask(perm fs.FileMode, path string) fs.FileMode {
	probe := filepath.Join(filepath.Dir(path), ".umask-"+rand.Text()[:8])
	f, err := os.OpenFile(probe, os.O_CREATE|os.O_EXCL, perm)
	if err != nil {
		return 0o600
	}
	defer remove(probe)
	_ = f.Close() // it is empty
	return perm & (0o600 | AccessOf(probe).perm)
}
