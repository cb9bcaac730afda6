package serve

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// keepFor is how long the journal keeps a request key after its record is made.
const keepFor = 7 * 24 * time.Hour

// journal keeps the request keys in a file. The last entry of a key counts. A transaction is on the
// disk before it leaves the machine. It is safe for concurrent use.
type journal struct {
	now func() time.Time

	mu       sync.Mutex // guards all below
	file     *safefile.Locked
	size     int64 // of the file's whole lines
	entries  int   // in the file
	failure  error // of the last write; the file may then be longer than size
	open     map[chain.Hash]entry
	finished map[chain.Hash]finished
	taken    map[chain.Hash]struct{} // the ids in finished
}

// finished is a request key that has its record.
type finished struct {
	digest, id chain.Hash
	time       int64 // Unix seconds
}

// openJournal locks and reads a journal, or makes one.
func openJournal(path string, now func() time.Time) (*journal, error) {
	file, err := safefile.LockExisting(path)
	if errors.Is(err, fs.ErrNotExist) {
		file, err = createJournal(path)
	}
	if errors.Is(err, safefile.ErrBusy) {
		return nil, fmt.Errorf("another lp2pnode serve has this key: stop it, or use another key (its journal is %s)", path)
	} else if err != nil {
		return nil, fmt.Errorf("cannot open the journal of request keys: %w", err)
	}
	j := &journal{now: now, file: file, open: map[chain.Hash]entry{}, finished: map[chain.Hash]finished{}, taken: map[chain.Hash]struct{}{}}
	if j.size, err = readEntries(file, j.apply); err == nil {
		err = file.Shorten(j.size)
	}
	if err != nil {
		_ = file.Close() // nothing was written
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return j, nil
}

// createJournal makes an empty journal, unless another process is faster, and locks the journal.
func createJournal(path string) (*safefile.Locked, error) {
	if err := safefile.MakeDirs(filepath.Dir(path), 0o700); err != nil {
		return nil, err
	}
	if err := safefile.Write(path, []byte(journalHeader), 0o600); err != nil && !errors.Is(err, safefile.ErrExists) {
		return nil, err
	}
	return safefile.LockExisting(path)
}

// apply makes an entry of the file the last one of its key. The caller holds mu.
func (j *journal) apply(e entry) {
	j.entries++
	j.set(e)
}

// set is apply for an entry that the file may lack.
func (j *journal) set(e entry) {
	delete(j.taken, j.finished[e.Request].id)
	delete(j.finished, e.Request)
	delete(j.open, e.Request)
	switch {
	case e.ID != chain.Hash{}:
		j.finished[e.Request], j.taken[e.ID] = finished{e.Digest, e.ID, e.Time}, struct{}{}
	case !e.Transaction.IsZero():
		j.open[e.Request] = e
	}
}

// append writes entries, and applies them unless it fails. The caller holds mu.
func (j *journal) append(durable bool, entries ...entry) (err error) {
	lines := make([]byte, 0, usualLineBytes*len(entries))
	for _, e := range entries {
		lines = e.appendTo(lines)
	}
	if j.failure != nil {
		err = j.file.Shorten(j.size)
	}
	if err == nil {
		_, err = j.file.Write(lines)
	}
	if err == nil && durable {
		err = j.file.Sync()
	}
	if j.failure = err; err != nil {
		return fmt.Errorf("cannot write the journal of request keys: %w", err)
	}
	j.size += int64(len(lines))
	for _, e := range entries {
		j.apply(e)
	}
	return nil
}

// begin notes a new request key, or one whose record is lost. The file gets it with its first transaction.
func (j *journal) begin(key, digest chain.Hash) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.open[key] = entry{Request: key, Digest: digest, Lost: j.finished[key].id}
}

// lostBy returns the record that an open request key has lost, or zero.
func (j *journal) lostBy(key chain.Hash) chain.Hash {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.open[key].Lost
}

// Signed implements sendhook.Journal.
func (j *journal) Signed(batch []sendhook.Signed) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	entries := make([]entry, len(batch))
	for i, s := range batch {
		open := j.open[s.Request]
		entries[i] = entry{Request: s.Request, Digest: open.Digest, Lost: open.Lost, Transaction: client.Transaction{Transaction: s.Transaction}}
	}
	return j.append(true, entries...)
}

// finish gives a request key its record, and reports false if that belongs to another key. The entry
// may get lost: the next start finds the record by the key's transaction.
func (j *journal) finish(key, id chain.Hash) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if _, taken := j.taken[id]; taken && j.finished[key].id != id {
		return false
	}
	e := entry{Request: key, Digest: j.open[key].Digest, ID: id, Time: j.now().Unix()}
	if j.append(false, e) != nil {
		j.set(e)
	}
	return true
}

// forget frees a request key whose record never reaches the chain.
func (j *journal) forget(key chain.Hash) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.append(true, entry{Request: key})
}

// lookUp returns the record of a request key, if it has one.
func (j *journal) lookUp(key chain.Hash) (finished, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	f, ok := j.finished[key]
	return f, ok
}

// unfinished returns the entries of signed transactions, by nonce.
func (j *journal) unfinished() []entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	entries := slices.DeleteFunc(slices.Collect(maps.Values(j.open)), func(e entry) bool { return e.Transaction.IsZero() })
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.Transaction.Nonce, b.Transaction.Nonce) })
	return entries
}

// state returns the number of request keys, and the error of the last write.
func (j *journal) state() (keys int, failure error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.open) + len(j.finished), j.failure
}

// sweep forgets the request keys that are older than keepFor. If a third of the file's entries no
// longer count, it writes the file again.
func (j *journal) sweep() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	oldest := j.now().Add(-keepFor).Unix()
	for key, f := range j.finished {
		if _, again := j.open[key]; f.time < oldest && !again {
			j.set(entry{Request: key})
		}
	}
	if 2*j.entries <= 3*(len(j.open)+len(j.finished)) {
		return nil
	}
	var size int64
	var entries int
	err := j.file.Rewrite(func(w io.Writer) (err error) {
		size, entries, err = j.writeTo(w)
		return err
	})
	if err != nil {
		return errors.Join(err, j.relock())
	}
	j.size, j.entries, j.failure = size, entries, nil
	return nil
}

// relock opens the file again after a failed rewrite, which may have replaced it. The caller holds mu.
func (j *journal) relock() error {
	_ = j.file.Close() // all that counts is synced
	file, err := safefile.LockExisting(j.file.Path)
	if err != nil { // all writes to the closed file fail
		return err
	}
	size, err := readEntries(file, func(entry) {})
	if err != nil {
		return errors.Join(err, file.Close())
	}
	j.file, j.size = file, size
	return safefile.SyncDir(filepath.Dir(file.Path))
}

// writeTo writes a journal with the entries that count. The caller holds mu.
func (j *journal) writeTo(to io.Writer) (size int64, entries int, _ error) {
	w := bufio.NewWriter(to)
	_, _ = w.WriteString(journalHeader) // Flush has the first error
	size = int64(len(journalHeader))
	write := func(e entry) {
		n, _ := w.Write(e.appendTo(w.AvailableBuffer()))
		size, entries = size+int64(n), entries+1
	}
	for key, f := range j.finished {
		write(entry{Request: key, Digest: f.digest, ID: f.id, Time: f.time})
	}
	for _, e := range j.open {
		if !e.Transaction.IsZero() {
			write(e)
		}
	}
	return size, entries, w.Flush()
}

func (j *journal) close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return errors.Join(j.file.Sync(), j.file.Close())
}
