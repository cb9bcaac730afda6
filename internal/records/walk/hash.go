package walk

import (
	"context"
	"crypto/sha256"
	"io"
	"iter"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
)

const (
	chunkEntries = 256       // entries that go from one goroutine to the next together
	chunksAhead  = 64        // bounds memory and open directories
	readBytes    = 256 << 10 // of one read
	maxLinked    = 16 << 10  // files with several names whose hashes are kept
)

// chunk is entries of one directory that follow each other. Each worker takes one at a time, so
// that a few large files use all processors too.
type chunk struct {
	dir     *os.File
	last    bool // of the chunks of a directory below the root
	entries []Entry
	names   []string // on disk
	taken   atomic.Int64
	hashed  sync.WaitGroup // has a count for each worker that gets the chunk
}

// hasher hashes a tree: one goroutine lists, and the workers read.
type hasher struct {
	workers       int
	ordered, work chan *chunk
	open          *chunk // not sent yet; only for the goroutine that lists

	mu     sync.Mutex
	linked map[version]func() (digest, error) // guarded by mu
}

type digest struct {
	sha256 [32]byte
	size   uint64
}

// Hashes returns the entries as an archive has them: also the hidden ones, each file with its hash and
// size, and only paths in UTF-8. It needs memory only for the names of the open directories. It ends
// early if ctx does.
//
// skip, unless it is nil, returns why a file is left out unread, or nil. It runs in another goroutine.
func (d *Dir) Hashes(ctx context.Context, skip func(dir *os.File, name string) error) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		ctx, stop := context.WithCancel(ctx)
		h := &hasher{workers: runtime.GOMAXPROCS(0), ordered: make(chan *chunk, chunksAhead), linked: map[version]func() (digest, error){}}
		h.work = make(chan *chunk, (chunksAhead+2)*h.workers)
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()
		for range h.workers {
			running.Go(func() { h.hashChunks(ctx) })
		}
		running.Go(func() { h.list(ctx, d, skip) })
		for c := range h.ordered { // to its end, which closes all directories
			c.hashed.Wait()
			for i := 0; i < len(c.entries) && ctx.Err() == nil; i++ {
				if !yield(c.entries[i]) {
					stop()
				}
			}
			if c.last {
				_ = c.dir.Close() // it was only read
			}
		}
	}
}

// list sends the entries of a tree in chunks.
func (h *hasher) list(ctx context.Context, d *Dir, skip func(*os.File, string) error) {
	defer close(h.ordered)
	defer close(h.work)
	h.open = &chunk{dir: d.root}
	w := walker{Dir: d, hidden: true, wholePaths: true}
	w.visit = func(dir *os.File, name string, e Entry) {
		if e.Err == nil && skip != nil {
			e.Err = skip(dir, name)
		}
		c := h.chunkOf(dir)
		c.names, c.entries = append(c.names, name), append(c.entries, e)
	}
	w.leave = func(dir *os.File) { h.chunkOf(dir).last = true }
	w.walk(ctx, d.root, Entry{})
	h.send(h.open)
}

// chunkOf returns a chunk that has room for an entry of dir.
func (h *hasher) chunkOf(dir *os.File) *chunk {
	if c := h.open; c.dir != dir {
		h.open = &chunk{dir: dir}
		h.send(c)
	} else if len(c.entries) == chunkEntries {
		h.open = &chunk{dir: dir, names: make([]string, 0, chunkEntries), entries: make([]Entry, 0, chunkEntries)}
		h.send(c)
	}
	return h.open
}

func (h *hasher) send(c *chunk) {
	workers := min(h.workers, len(c.entries))
	c.hashed.Add(workers)
	for range workers {
		h.work <- c
	}
	h.ordered <- c
}

func (h *hasher) hashChunks(ctx context.Context) {
	buffer := make([]byte, readBytes)
	for c := range h.work {
		for i := int(c.taken.Add(1)) - 1; i < len(c.entries) && ctx.Err() == nil; i = int(c.taken.Add(1)) - 1 {
			if e := &c.entries[i]; e.Err == nil && !hashSmall(c.dir, c.names[i], buffer, e) {
				e.Err = withoutPath(retryChanged(func() error { return h.hashEntry(ctx, c.dir, c.names[i], buffer, e) }))
			}
		}
		c.hashed.Done()
	}
}

// hashEntry sets the hash and size of e, unless the file changes meanwhile.
func (h *hasher) hashEntry(ctx context.Context, dir *os.File, name string, buffer []byte, e *Entry) error {
	f, err := openEntry(dir, name)
	if err != nil {
		return err
	}
	defer f.Close()
	before, err := fileVersion(f)
	if err != nil {
		return err
	}
	got, err := h.once(before, func() (digest, error) {
		sum, size := sha256.New(), int64(0)
		err := readVersion(ctx, f, before, func(content io.Reader) (err error) {
			size, err = io.CopyBuffer(sum, content, buffer)
			return err
		})
		return digest{[32]byte(sum.Sum(nil)), uint64(size)}, err
	})
	e.SHA256, e.Size = got.sha256, got.size
	return err
}

// once calls hash, unless another hard link of the same version of the file has its result.
func (h *hasher) once(v version, hash func() (digest, error)) (digest, error) {
	if v.links > 1 {
		h.mu.Lock()
		if known := h.linked[v]; known != nil {
			hash = known
		} else if len(h.linked) < maxLinked {
			hash = sync.OnceValues(hash)
			h.linked[v] = hash
		}
		h.mu.Unlock()
	}
	return hash()
}
