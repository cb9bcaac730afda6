package store

import (
	"sync"
	"sync/atomic"
	"time"
)

// Each compaction (merge of tables) compresses old blocks again, which takes a third of a busy node's time. So
// during a burst of new transactions, merges use a quicker compression, whose tables are
// larger. Later merges make them small again. The last level of a large database always gets the
// strong compression, because it has nearly all the data and is seldom merged.
const (
	burstBytes    = 4 << 20 // of rows for new transactions within burstWindow start a burst
	burstWindow   = 5 * time.Second
	burstLasts    = 10 * time.Second
	smallDatabase = 256 << 20 // bytes on disk
)

// burst notices when transactions arrive quickly. Catching up is no burst. It is safe for concurrent use.
type burst struct {
	until atomic.Int64 // Unix nanoseconds
	large atomic.Bool  // the database exceeds smallDatabase

	mu    sync.Mutex
	since time.Time // guarded by mu
	bytes int       // since then; guarded by mu
}

// add counts the bytes of new transactions. It seldom calls size, which returns that of the database.
func (b *burst) add(bytes int, now time.Time, size func() uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now.Sub(b.since) > burstWindow {
		b.since, b.bytes = now, 0
	}
	if b.bytes += bytes; b.bytes >= burstBytes {
		b.large.Store(size() > smallDatabase)
		b.until.Store(now.Add(burstLasts).UnixNano())
		b.since, b.bytes = now, 0
	}
}

// hurries reports whether a new table should get the quick compression.
func (b *burst) hurries(lastLevel bool, now time.Time) bool {
	return now.UnixNano() < b.until.Load() && !(lastLevel && b.large.Load())
}
