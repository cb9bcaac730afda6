package serve

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/cmd/internal/serve/keytable"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
	"github.com/lp2pnode/lp2pnode/internal/waits"
)

const (
	maxUnsweptBytes = 64 << 20 // of the file, which a start has to read
	sweepInterval   = time.Hour
	sweepRetryPause = 10 * time.Second
)

// maintain keeps the journal's memory and files small until ctx ends. Sweeps do not wait for a
// compaction, which takes longer as the tables grow.
func (j *journal) maintain(ctx context.Context) {
	var compacting sync.WaitGroup
	defer compacting.Wait()
	compacting.Go(func() {
		j.repeat(ctx, j.compactDue, func() error { return j.tables.Compact(ctx, j.oldest()) })
	})
	j.repeat(ctx, j.sweepDue, j.sweep)
}

// repeat runs a task now, whenever it is due, and at least once in sweepInterval.
func (j *journal) repeat(ctx context.Context, due <-chan struct{}, task func() error) {
	for ctx.Err() == nil {
		if err := task(); err != nil && ctx.Err() == nil {
			j.log.Warn("cannot shorten the journal", "error", err)
			waits.Sleep(ctx, sweepRetryPause)
		}
		select {
		case <-due:
		case <-time.After(sweepInterval):
		case <-ctx.Done():
		}
	}
}

// signal fills a channel that holds one.
func signal(due chan<- struct{}) {
	select {
	case due <- struct{}{}:
	default:
	}
}

// sweep moves the recent keys to the tables, and then writes the file again without them.
func (j *journal) sweep() error {
	if err := j.moveRecent(); err != nil {
		return err
	}
	signal(j.compactDue)
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.size == j.sweptSize {
		return nil
	}
	if j.failure != nil { // If the rewrite fails too, relock must not take the rest of a failed write for an entry.
		if err := j.file.Shorten(j.size); err != nil && !errors.Is(err, fs.ErrClosed) {
			return err
		}
	}
	var size int64
	err := j.file.Rewrite(func(w io.Writer) (err error) {
		size, err = j.writeTo(w)
		return err
	})
	if err != nil {
		return errors.Join(err, j.relock())
	}
	j.size = size
	j.sweptSize = size
	j.failure = nil
	select {
	case <-j.sweepDue: // writes during this sweep have asked for it
	default:
	}
	return nil
}

// moveRecent writes the recent keys to a table. Requests go on meanwhile, and keys that they change stay recent.
func (j *journal) moveRecent() error {
	j.mu.Lock()
	records := slices.AppendSeq(make([]keytable.Record, 0, len(j.recent)), maps.Values(j.recent))
	j.mu.Unlock()
	if err := j.tables.Add(records); err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, r := range records {
		if j.recent[r.Key] == r {
			j.dropRecent(r.Key)
		}
	}
	return nil
}

// relock opens the file again after a failed rewrite, which may have replaced it. The caller holds mu.
func (j *journal) relock() error {
	_ = j.file.Close() // all that counts is synced
	file, err := safefile.LockExisting(j.file.Path)
	if err != nil { // all writes to the closed file fail
		return err
	}
	size, err := readEntries(file, func(entry) error { return nil })
	if err != nil {
		return errors.Join(err, file.Close())
	}
	j.file, j.size = file, size
	return safefile.SyncDir(filepath.Dir(file.Path))
}

// writeTo writes a journal with the entries that the tables lack. The caller holds mu.
func (j *journal) writeTo(to io.Writer) (size int64, _ error) {
	w := bufio.NewWriterSize(to, 64<<10)
	_, _ = w.WriteString(journalHeader) // Flush has the first error
	size = int64(len(journalHeader))
	write := func(e entry) {
		n, _ := w.Write(e.appendTo(w.AvailableBuffer()))
		size += int64(n)
	}
	for _, r := range j.recent {
		write(entry{Request: r.Key, Digest: r.Digest, ID: r.ID, Time: r.Time})
	}
	for _, e := range j.open {
		if !e.Transaction.IsZero() {
			write(e)
		}
	}
	return size, w.Flush()
}
