package keytable

import "github.com/lp2pnode/lp2pnode/internal/safefile"

// Disk is the file system of the tables. datadir.Files implements it, on a real disk or in memory.
type Disk interface {
	List(dir string) ([]string, error)
	PathJoin(parts ...string) string
	OpenFile(path string) (_ safefile.RandomAccess, size int64, _ error)
	CreateFile(path string) (safefile.RandomAccess, error)
	Rename(from, to string) error
	Remove(path string) error
	RemoveAll(dir string) error
	MakeDir(dir string) error
	SyncDir(dir string) error
	FreeBytes(dir string) (uint64, error)
}
