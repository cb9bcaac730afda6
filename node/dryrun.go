package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/internal/problems"
	"github.com/lp2pnode/lp2pnode/internal/safefile/datadir"
	"github.com/lp2pnode/lp2pnode/node/internal/finalizer"
)

// DryRun does what Open does, on a disk that discards all writes, and closes the node again. It returns
// a failed check for each cause for which Open would fail, or that needs an operator. Their names are
// "settings", "store", "files" and those of Warnings. Each warning that Open would log is a passed check "log",
// and so is the removal of the node's organisation. The passed checks "pin" and "reorg" name the pin and a recent deep reorg.
func DryRun(cfg Config) (checks []Check) {
	log := &warningLog{}
	cfg.Logger = slog.New(log)
	s, err := validate(cfg)
	if err == nil {
		err = s.checkUnpin()
	}
	if err != nil {
		return []Check{failed("settings", "", "%s", err)}
	}
	s.FS = dryFS{datadir.KeepOwner(s.FS), vfs.NewMem()}
	if err := s.loadTrust(); err != nil {
		checks = append(checks, failed("files", "", "%s", err))
	}
	n := newNode(&s)
	if n.Directory, err = openExisting(s, n.metrics); err != nil {
		checks = append(checks, failed("store", "", "%s", err))
	}
	if n.Directory == nil { // the other files are checked all the same
		empty := s
		empty.FS = vfs.NewMem()
		if n.Directory, err = openDirectory(empty, Create, n.metrics); err != nil {
			return append(checks, failed("settings", "", "%s", err))
		}
		n.cfg = s
	}
	defer n.Close()
	if err := n.assemble(); err != nil {
		return append(checks, failed("files", "", "%s", err))
	}
	if c := checkVoteFile(n); !c.OK {
		checks = append(checks, c)
	}
	if why := n.whyRemoved(); why != "" {
		const fix = "leave this node stopped if its organisation has left; its chain and its receipts remain valid"
		checks = append(checks, Check{Name: "log", OK: true, Code: problems.Removed, Detail: why, Fix: fix})
	}
	checks = append(checks, n.checkPin()...)
	for _, c := range checksOf(n.deepReorgNotes()) {
		c.OK = true
		checks = append(checks, c)
	}
	return append(append(checks, n.Warnings()...), log.taken()...)
}

// checkPin finds the pin with which the node would start, which a read-only directory ignores.
func (d *Directory) checkPin() []Check {
	if d.cfg.Params.Validators != nil {
		return nil
	}
	var err error
	if d.pin, err = d.cfg.choosePin(); err != nil {
		return []Check{failed("files", "", "%s", err)}
	}
	if d.pin == (chain.Hash{}) {
		return nil
	}
	return []Check{passed("pin", "the node will follow only chains with the pinned block %s", d.pin)}
}

func passed(name, format string, args ...any) Check {
	return Check{Name: name, OK: true, Detail: fmt.Sprintf(format, args...)}
}

func failed(name, fix, format string, args ...any) Check {
	return Check{Name: name, Detail: fmt.Sprintf(format, args...), Fix: fix}
}

// openExisting returns nil and no error if there is no store that can be opened without writing.
func openExisting(s settings, m *metrics) (*Directory, error) {
	if exists, err := store.Exists(s.dir, s.FS); err == nil && !exists {
		return nil, nil
	}
	d, err := openDirectory(s, ReadOnly, m)
	if errors.Is(err, errDryRun) { // the start migrates it
		return nil, nil
	}
	return d, err
}

// checkVoteFile fails if a validator will start, but not know how it has voted.
func checkVoteFile(n *Node) Check {
	if _, err := (&finalizer.VoteFile{FS: n.cfg.FS, Dir: n.cfg.dir}).Load(); err != nil && n.ledger.Final().Validators[n.key.address] > 0 {
		return failed("files", "start the node: it votes again once the other validators have decided without it or have answered (lp2pnode help validators)",
			"%s: %s", n.cfg.path(finalizer.VoteFileName), err)
	}
	return passed("files", "the record of votes can be read")
}

var errDryRun = errors.New("a dry run writes nothing")

// dryFS reads a file system. It discards the files that are replaced, and refuses other writes.
type dryFS struct {
	vfs.FS
	scratch vfs.FS
}

func (s *settings) isDryRun() bool {
	_, dry := s.FS.(dryFS)
	return dry
}

func (dryFS) Unwrap() vfs.FS { return nil }

func (d dryFS) Create(_ string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return d.scratch.Create("discarded", c)
}

func (d dryFS) OpenDir(path string) (vfs.File, error) {
	if dir, err := d.FS.OpenDir(path); !errors.Is(err, os.ErrNotExist) {
		return dir, err
	}
	return d.scratch.OpenDir("") // Open would have made it
}

func (d dryFS) MkdirAll(path string, _ os.FileMode) error {
	if _, err := d.Stat(path); err != nil {
		return errDryRun
	}
	return nil
}

func (d dryFS) OpenReadWrite(path string, c vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	if d.PathBase(path) == finalizer.VoteFileName { // On Windows, replacing this file opens it again to sync it.
		return d.Create(path, c)
	}
	return nil, errDryRun
}

func (dryFS) ReuseForWrite(string, string, vfs.DiskWriteCategory) (vfs.File, error) {
	return nil, errDryRun
}

// Rename pretends to replace a file. A directory that moves would be opened next.
func (d dryFS) Rename(from, _ string) error {
	if info, err := d.Stat(from); err == nil && info.IsDir() {
		return errDryRun
	}
	return nil
}

func (dryFS) Link(string, string) error { return errDryRun }
func (dryFS) Remove(string) error       { return nil }
func (dryFS) RemoveAll(string) error    { return nil }

// warningLog is a slog.Handler that keeps the warnings as checks.
type warningLog struct {
	mu     sync.Mutex
	checks []Check // guarded by mu
}

func (*warningLog) Enabled(_ context.Context, level slog.Level) bool { return level == slog.LevelWarn }
func (w *warningLog) WithAttrs([]slog.Attr) slog.Handler             { return w }
func (w *warningLog) WithGroup(string) slog.Handler                  { return w }

func (w *warningLog) Handle(_ context.Context, r slog.Record) error {
	c := passed("log", "%s", r.Message)
	r.Attrs(func(a slog.Attr) bool {
		c.Detail += fmt.Sprintf("; %s: %s", a.Key, a.Value)
		return true
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	w.checks = append(w.checks, c)
	return nil
}

func (w *warningLog) taken() []Check {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.checks
}
