// Package logqueue keeps a service independent of whoever reads its standard error. Lines wait in a
// bounded queue, from which one goroutine writes them. Lines that cannot be written are dropped and counted.
package logqueue

import (
	"bytes"
	"io"
	"sync"
	"time"
)

const (
	// maxBytes is the memory for waiting lines. Waiting results have as much again.
	maxBytes = 1 << 20
	// lastBytes is how much of its end a log keeps when Flush runs out of time.
	lastBytes = 8 << 10
	// entryBytes is about what an entry costs in addition to its text.
	entryBytes = 64
)

// Queue is a writer that passes its text straight on until [Queue.Start] is called, and never blocks
// or fails after that. It is safe for concurrent use.
type Queue struct {
	out    io.Writer
	notice func(dropped int) []byte
	torn   bool // a failed write has left half a line; only the writing goroutine uses it

	mu             sync.Mutex
	taken          sync.Cond     // signals that an entry has left the queue
	started        bool          // guarded by mu
	lines, results entries       // guarded by mu
	added          uint64        // entries so far; guarded by mu
	unreported     int           // dropped lines that no notice has counted yet; guarded by mu
	drained        chan struct{} // closed by the writing goroutine, and nil if there is none; guarded by mu
}

// New returns a queue in front of out. Where lines are missing, it writes the line that notice returns.
func New(out io.Writer, notice func(dropped int) []byte) *Queue {
	q := &Queue{out: out, notice: notice}
	q.taken.L = &q.mu
	return q
}

// Start makes all later writes go through the queue.
func (q *Queue) Start() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.started = true
}

// Write implements io.Writer. If the queue is full, the oldest lines are dropped, because the newest
// ones say what state the service is in, or why it has ended.
func (q *Queue) Write(text []byte) (int, error) {
	q.mu.Lock()
	if !q.started {
		q.mu.Unlock()
		return q.out.Write(text)
	}
	defer q.mu.Unlock()
	q.add(&q.lines, q.out, text)
	q.trim(maxBytes)
	return len(text), nil
}

// Results returns a writer for a second stream with the same reader, such as standard output after 2>&1.
// Its text keeps its place among the lines, and is never dropped to make room. Instead, a write blocks while
// a mebibyte of results is waiting.
func (q *Queue) Results(out io.Writer) io.Writer { return resultWriter{q, out} }

type resultWriter struct {
	queue *Queue
	out   io.Writer
}

func (w resultWriter) Write(text []byte) (int, error) {
	q := w.queue
	q.mu.Lock()
	if !q.started {
		q.mu.Unlock()
		return w.out.Write(text)
	}
	defer q.mu.Unlock()
	for q.results.bytes >= maxBytes {
		q.taken.Wait()
	}
	q.add(&q.results, w.out, text)
	return len(text), nil
}

// Flush waits until the queue is empty, but no longer than limit. After half of that time it skips to
// the last lines, so that a slow reader gets those too.
func (q *Queue) Flush(limit time.Duration) {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained == nil {
		return
	}
	skip := time.AfterFunc(limit/2, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.trim(lastBytes)
	})
	defer skip.Stop()
	select {
	case <-drained:
	case <-time.After(limit):
	}
}

// add queues a text, and makes sure that a goroutine writes it. The caller holds mu.
func (q *Queue) add(to *entries, out io.Writer, text []byte) {
	if len(text) == 0 {
		return
	}
	q.added++
	to.push(entry{number: q.added, out: out, text: bytes.Clone(text)})
	if q.drained == nil {
		q.drained = make(chan struct{})
		go q.drain()
	}
}

// trim drops the oldest lines until the rest fits into limit. The newest always stays. The caller holds mu.
func (q *Queue) trim(limit int) {
	for q.lines.bytes > limit && len(q.lines.list) > 1 {
		q.unreported += countDropped(q.lines.pop().text)
	}
}

// drain writes entries until there are no more.
func (q *Queue) drain() {
	for {
		e, missing, ok := q.next()
		if !ok {
			return
		}
		if missing > 0 && len(q.write(q.out, q.notice(missing))) == 0 {
			missing = 0
		}
		missing += countDropped(q.write(e.out, e.text))
		q.mu.Lock()
		q.unreported += missing
		q.mu.Unlock()
	}
}

// next takes the oldest entry, and the number of lines that are missing before it. If there is no entry,
// the writing goroutine has to end.
func (q *Queue) next() (e entry, missing int, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.results.comesBefore(&q.lines):
		q.taken.Broadcast()
		return q.results.pop(), 0, true
	case len(q.lines.list) > 0:
		missing = q.unreported
		q.unreported = 0
		return q.lines.pop(), missing, true
	}
	close(q.drained)
	q.drained = nil
	return entry{}, 0, false
}

// write returns the part of a text that it could not write. It first ends a line that a full disk has cut off.
func (q *Queue) write(out io.Writer, text []byte) (rest []byte) {
	if q.torn {
		if _, err := io.WriteString(out, "\n"); err != nil {
			return text
		}
	}
	n, err := out.Write(text)
	q.torn = err != nil && n > 0 && text[n-1] != '\n'
	return text[n:]
}

// entry is the text of one write.
type entry struct {
	number uint64
	out    io.Writer
	text   []byte
}

// entries is a first-in, first-out list that knows its size.
type entries struct {
	list  []entry
	bytes int
}

func (s *entries) push(e entry) {
	s.list = append(s.list, e)
	s.bytes += len(e.text) + entryBytes
}

func (s *entries) pop() entry {
	e := s.list[0]
	s.list[0] = entry{}
	s.list = s.list[1:]
	s.bytes -= len(e.text) + entryBytes
	return e
}

// comesBefore reports whether s has an entry that is older than all of other.
func (s *entries) comesBefore(other *entries) bool {
	return len(s.list) > 0 && (len(other.list) == 0 || s.list[0].number < other.list[0].number)
}
