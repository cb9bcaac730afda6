package archive

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const (
	chunkEntries = 256       // entries that go from one goroutine to the next together
	chunksAhead  = 64        // bounds memory and open directories
	readBytes    = 256 << 10 // of one read
)

var (
	errLink    = errors.New("it is a symbolic link")
	errSpecial = errors.New("it is not a regular file")
	errReceipt = errors.New("it is the receipt file")
	errName    = errors.New("its name is not UTF-8 (rename it)")
	errChanged = errors.New("it changed while it was read")
)

// tree reads a directory that other programs may be changing. It follows no link below it.
type tree struct {
	root    *os.File
	leftOut func(path string, why error)
	failed  int // entries that could not be read

	receiptDir    fs.FileInfo // nil if it is not known
	receiptName   string
	receiptNormal string // the name in NFC
	recording     bool   // so the partial file is no part of the tree either
}

// openTree opens a directory, which may itself be a link. The receipt file is no part of it.
func openTree(dir, receiptFile string, leftOut func(string, error)) (*tree, error) {
	if info, err := os.Stat(dir); err != nil {
		return nil, err
	} else if !info.IsDir() {
		return nil, &fs.PathError{Op: "open", Path: dir, Err: errors.New("not a directory")}
	}
	root, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	t := &tree{root: root, leftOut: leftOut}
	if target, err := filepath.EvalSymlinks(receiptFile); err == nil && receiptFile != "" {
		receiptFile = target
	}
	if info, err := os.Stat(filepath.Dir(receiptFile)); err == nil && receiptFile != "" {
		t.receiptDir, t.receiptName = info, filepath.Base(receiptFile)
		t.receiptNormal = norm.NFC.String(t.receiptName)
	}
	return t, nil
}

func (t *tree) close() { _ = t.root.Close() } // it was only read

// chunk is entries of one directory that follow each other. Each worker takes one at a time, so
// that a few large files use all processors too.
type chunk struct {
	dir     *os.File
	last    bool // of the chunks of dir
	entries []record.Entry
	names   []string // on disk
	taken   atomic.Int64
	hashed  sync.WaitGroup // has a count for each worker that gets the chunk
}

// walk is one pass over a tree: one goroutine lists, and the workers hash.
type walk struct {
	*tree
	workers       int
	ordered, work chan *chunk
}

// entries returns the files in the order of their paths, and what cannot be read. It reports that,
// and each entry that is no item. It ends early if ctx does. Use it once.
func (t *tree) entries(ctx context.Context) iter.Seq[record.Entry] {
	return func(yield func(record.Entry) bool) {
		ctx, stop := context.WithCancel(ctx)
		w := &walk{tree: t, workers: runtime.GOMAXPROCS(0), ordered: make(chan *chunk, chunksAhead)}
		w.work = make(chan *chunk, (chunksAhead+2)*w.workers)
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		for range w.workers {
			running.Go(func() { w.hashChunks(ctx) })
		}
		running.Go(func() {
			defer close(w.ordered)
			defer close(w.work)
			w.list(ctx, t.root, "")
		})
		for c := range w.ordered { // to its end, which closes all directories
			c.hashed.Wait()
			for i := 0; i < len(c.entries) && ctx.Err() == nil; i++ {
				if e := c.entries[i]; (e.Err == nil || t.report(e)) && !yield(e) {
					stop()
				}
			}
			if c.last && c.dir != t.root {
				_ = c.dir.Close() // it was only read
			}
		}
	}
}

// report passes on why an entry is left out, and returns whether that is a failure.
func (t *tree) report(e record.Entry) (failed bool) {
	if failed = !errors.Is(e.Err, errLink) && !errors.Is(e.Err, errSpecial) && !errors.Is(e.Err, errReceipt); failed {
		t.failed++
	}
	if !errors.Is(e.Err, errReceipt) {
		if pathErr, ok := errors.AsType[*fs.PathError](e.Err); ok {
			e.Err = pathErr.Err
		}
		t.leftOut(filepath.Join(t.root.Name(), filepath.FromSlash(e.Path)), e.Err)
	}
	return failed
}

// list sends the entries in and below a directory. Its path is empty or ends in a slash.
func (w *walk) list(ctx context.Context, dir *os.File, path string) {
	c := &chunk{dir: dir}
	add := func(onDisk, path string, err error) {
		c.names, c.entries = append(c.names, onDisk), append(c.entries, record.Entry{Path: path, Err: err})
		if len(c.entries) == chunkEntries {
			w.send(c)
			c = &chunk{dir: dir, names: make([]string, 0, chunkEntries), entries: make([]record.Entry, 0, chunkEntries)}
		}
	}
	names, err := readNames(dir)
	if err != nil {
		add("", path, err)
	}
	for i := 0; i < len(names) && ctx.Err() == nil; i++ {
		inPath, onDisk, kind := names[i].parts()
		switch names[i] = ""; {
		case kind == kindLink:
			add("", path+inPath, errLink)
		case kind == kindSpecial:
			add("", path+inPath, errSpecial)
		case !utf8.ValidString(onDisk):
			add("", path+inPath, errName)
		case kind == kindFile:
			add(onDisk, path+inPath, w.checkNotReceipt(dir, inPath, onDisk))
		default:
			below, err := openEntry(dir, onDisk)
			if err != nil {
				add("", path+inPath, err)
				continue
			}
			if len(c.entries) > 0 {
				w.send(c)
				c = &chunk{dir: dir}
			}
			w.list(ctx, below, path+inPath)
		}
	}
	c.last = true
	w.send(c)
}

// checkNotReceipt returns errReceipt for the receipt file, and for the partial file of a recording.
// The file system may ignore the case and the Unicode form of a name.
func (t *tree) checkNotReceipt(dir *os.File, inPath, onDisk string) error {
	base := onDisk
	if t.recording {
		base, inPath = strings.TrimSuffix(onDisk, safefile.LockedSuffix), strings.TrimSuffix(inPath, safefile.LockedSuffix)
	}
	if t.receiptDir == nil || !strings.EqualFold(inPath, t.receiptNormal) && base != t.receiptName {
		return nil
	}
	if info, err := dir.Stat(); err != nil || !os.SameFile(info, t.receiptDir) {
		return nil
	}
	entry, entryErr := os.Lstat(filepath.Join(dir.Name(), onDisk))
	receipt, receiptErr := os.Lstat(filepath.Join(dir.Name(), t.receiptName+onDisk[len(base):]))
	if base == t.receiptName || entryErr == nil && receiptErr == nil && os.SameFile(entry, receipt) {
		return errReceipt
	}
	return nil
}

func (w *walk) send(c *chunk) {
	workers := min(w.workers, len(c.entries))
	c.hashed.Add(workers)
	for range workers {
		w.work <- c
	}
	w.ordered <- c
}

func (w *walk) hashChunks(ctx context.Context) {
	buffer := make([]byte, readBytes)
	for c := range w.work {
		for i := int(c.taken.Add(1)) - 1; i < len(c.entries) && ctx.Err() == nil; i = int(c.taken.Add(1)) - 1 {
			e := &c.entries[i]
			if e.Err != nil || hashSmall(c.dir, c.names[i], buffer, e) {
				continue
			}
			for range 3 {
				if e.Err = hashEntry(ctx, c.dir, c.names[i], buffer, e); !errors.Is(e.Err, errChanged) {
					break
				}
			}
		}
		c.hashed.Done()
	}
}

// hashEntry sets the hash and size of e, unless the file changes meanwhile.
func hashEntry(ctx context.Context, dir *os.File, name string, buffer []byte, e *record.Entry) error {
	f, err := openEntry(dir, name)
	if err != nil {
		return err
	}
	defer f.Close()
	before, err := f.Stat()
	if err != nil {
		return err
	} else if !before.Mode().IsRegular() {
		return errChanged
	}
	sum := sha256.New()
	size, err := io.CopyBuffer(sum, untilDone(ctx, f), buffer)
	if err != nil {
		return err
	}
	after, err := f.Stat()
	if err == nil && (before.Size() != after.Size() || !before.ModTime().Equal(after.ModTime())) {
		return errChanged
	}
	e.SHA256, e.Size = chain.Hash(sum.Sum(nil)), uint64(size)
	return err
}
