package devchain

import "github.com/cockroachdb/pebble/v2/vfs"

// WithoutSyncs returns a disk that never waits until its data is durable. That suits a temporary chain, which nobody starts
// again after a power cut, and whose start would otherwise spend most of its time on about seventy syncs.
func WithoutSyncs(disk vfs.FS) vfs.FS { return unsyncedFS{disk} }

type unsyncedFS struct{ vfs.FS }

func (u unsyncedFS) Unwrap() vfs.FS { return u.FS }

func (u unsyncedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return unsynced(u.FS.Create(name, category))
}

func (u unsyncedFS) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return unsynced(u.FS.OpenReadWrite(name, category, opts...))
}

func (u unsyncedFS) ReuseForWrite(oldname, newname string, category vfs.DiskWriteCategory) (vfs.File, error) {
	return unsynced(u.FS.ReuseForWrite(oldname, newname, category))
}

func (u unsyncedFS) OpenDir(name string) (vfs.File, error) { return unsynced(u.FS.OpenDir(name)) }

type unsyncedFile struct{ vfs.File }

func unsynced(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return unsyncedFile{f}, nil
}

func (unsyncedFile) Sync() error                { return nil }
func (unsyncedFile) SyncData() error            { return nil }
func (unsyncedFile) SyncTo(int64) (bool, error) { return true, nil }
