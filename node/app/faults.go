package app

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/node/inuse"
	"github.com/lp2pnode/lp2pnode/node/newfile"
)

// faults keeps a failed write from ending the process, which may have a node too. Pebble would exit,
// panic with its locks released, or try again for ever. Instead, the goroutine that meets the
// failure stops for good, and run returns the error.
type faults struct {
	dir    string
	log    *slog.Logger
	once   sync.Once
	failed chan struct{} // closed by the first failure
	err    error         // written before failed is closed
}

// fail records a failure, and returns the first one.
func (f *faults) fail(cause error) error {
	f.once.Do(func() {
		f.err = fmt.Errorf("the state in %s has failed: %w (check the disk and start the program again; if you remove the directory, the application builds the state again)", f.dir, cause)
		close(f.failed)
	})
	return f.err
}

// check returns nil until a write has failed.
func (f *faults) check() error {
	select {
	case <-f.failed:
		return f.err
	default:
		return nil
	}
}

// stopIf never returns if err is not nil.
func (f *faults) stopIf(err error) {
	if err != nil {
		_ = f.fail(err)
		select {}
	}
}

// run calls write unless an earlier one has failed. After a failure it returns, even if write does not.
func (f *faults) run(write func() error) error {
	if err := f.check(); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- write() }()
	select {
	case err := <-done:
		if err != nil {
			return f.fail(err)
		}
		return nil
	case <-f.failed:
		return f.err
	}
}

// Infof implements pebble.Logger.
func (*faults) Infof(string, ...any) {}

// Errorf implements pebble.Logger.
func (f *faults) Errorf(format string, args ...any) {
	f.log.Warn("pebble", "text", fmt.Sprintf(format, args...))
}

// Fatalf implements pebble.Logger.
func (f *faults) Fatalf(format string, args ...any) { f.stopIf(fmt.Errorf(format, args...)) }

func (f *faults) events() *pebble.EventListener {
	return &pebble.EventListener{
		BackgroundError: f.stopIf,
		DataCorruption:  func(pebble.DataCorruptionInfo) {}, // the read or the compaction gets the error
		WALCreated:      func(info pebble.WALCreateInfo) { f.stopIf(info.Err) },
	}
}

// faultFS reports failed writes to logs and directories, at which Pebble would panic. It also
// keeps Pebble's markers valid across a power cut.
type faultFS struct {
	vfs.FS
	faults *faults
}

func (fs faultFS) Create(path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := fs.beforeMarker(path); err != nil {
		return nil, err
	}
	if strings.HasSuffix(path, ".log") {
		return fs.watch(fs.FS.Create(path, c))
	}
	return fs.FS.Create(path, c)
}

// Open waits for a table as long as another program has it, since a failed compaction ends the state.
func (fs faultFS) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(path, opts...)
	for inuse.Is(err) && strings.HasSuffix(path, ".sst") && fs.faults.check() == nil {
		fs.faults.log.Warn("waiting for a file of the state", "error", err)
		f, err = fs.FS.Open(path, opts...) // it waits some seconds
	}
	return f, err
}

func (fs faultFS) Remove(path string) error {
	if err := fs.beforeMarker(path); err != nil {
		return err
	}
	return fs.FS.Remove(path)
}

// beforeMarker syncs the directory before a marker is created or removed, as chain/store does. The
// manifest must be on disk before the marker that names it, and that before the old marker goes.
func (fs faultFS) beforeMarker(path string) error {
	if !strings.HasPrefix(fs.PathBase(path), "marker.") {
		return nil
	}
	return newfile.SyncDirOn(fs.FS, fs.PathDir(path))
}

// ReuseForWrite makes a new log if another program has the old one open.
func (fs faultFS) ReuseForWrite(from, to string, c vfs.DiskWriteCategory) (vfs.File, error) {
	f, err := fs.FS.ReuseForWrite(from, to, c)
	if inuse.Is(err) {
		_ = fs.Remove(from) // or Pebble removes it at the next start
		return fs.Create(to, c)
	}
	return fs.watch(f, err)
}

func (fs faultFS) OpenDir(path string) (vfs.File, error) { return fs.watch(fs.FS.OpenDir(path)) }

func (fs faultFS) watch(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return faultFile{f, fs.faults}, nil
}

type faultFile struct {
	vfs.File
	faults *faults
}

func (f faultFile) Write(b []byte) (int, error) {
	n, err := f.File.Write(b)
	return n, f.check(err)
}

func (f faultFile) Sync() error     { return f.check(f.File.Sync()) }
func (f faultFile) SyncData() error { return f.check(f.File.SyncData()) }
func (f faultFile) Close() error    { return f.check(f.File.Close()) }

func (f faultFile) check(err error) error {
	f.faults.stopIf(err)
	return nil
}
