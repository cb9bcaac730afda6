package serve

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/serve/keytable"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// journal keeps the request keys. The open and the recent ones are in its file and in memory, and a sweep
// moves the recent ones to its tables. The last entry of a key in the file counts, and the tables count only
// for keys without one. A transaction is on the disk before it leaves the machine. It is safe for concurrent use.
type journal struct {
	journalConfig
	tables     *keytable.Set
	sweepDue   chan struct{} // holds one
	compactDue chan struct{} // holds one
	chainTime  atomic.Int64  // of the latest settled block that is known, in Unix seconds; 0 if none is

	mu        sync.Mutex // guards all below
	file      *safefile.Locked
	size      int64 // of the file's whole lines
	sweptSize int64 // what size was after the last sweep
	failure   error // of the last write; the file may then be longer than size
	open      map[chain.Hash]entry
	recent    map[chain.Hash]keytable.Record // the keys that were finished or freed since the last sweep
	owners    map[chain.Hash]chain.Hash      // the key of each id in recent
}

// set makes an entry the last one of its key. The caller holds mu.
func (j *journal) set(e entry) {
	j.dropRecent(e.Request)
	delete(j.open, e.Request)
	switch {
	case e.ID != chain.Hash{}:
		j.recent[e.Request] = keytable.Record{Key: e.Request, Digest: e.Digest, ID: e.ID, Time: e.Time}
		j.owners[e.ID] = e.Request
	case !e.Transaction.IsZero():
		j.open[e.Request] = e
	default: // this hides a lost record that the key may have in the tables
		j.recent[e.Request] = keytable.Record{Key: e.Request, Time: j.date()}
	}
}

// dropRecent removes a key from the recent ones. The caller holds mu.
func (j *journal) dropRecent(key chain.Hash) {
	if r, ok := j.recent[key]; ok {
		delete(j.owners, r.ID)
		delete(j.recent, key)
	}
}

// commit writes and syncs entries, and applies them unless that fails. The caller holds mu.
func (j *journal) commit(entries ...entry) error {
	lines := make([]byte, 0, usualLineBytes*len(entries))
	for _, e := range entries {
		lines = e.appendTo(lines)
	}
	if err := j.write(lines, true); err != nil {
		return err
	}
	for _, e := range entries {
		j.set(e)
	}
	return nil
}

// write appends lines to the file. The caller holds mu.
func (j *journal) write(lines []byte, durable bool) (err error) {
	if len(j.recent) >= j.maxRecent || j.size-j.sweptSize >= maxUnsweptBytes {
		signal(j.sweepDue)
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
	j.failure = err
	if err != nil {
		return fmt.Errorf("cannot write the journal of request keys: %w", err)
	}
	j.size += int64(len(lines))
	return nil
}

// begin notes a new request key, or one whose record is lost. The file gets it with its first transaction.
func (j *journal) begin(key, digest, lost chain.Hash) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.open[key] = entry{Request: key, Digest: digest, Lost: lost}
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
	return j.commit(entries...)
}

// claim says that a transaction is the record of an open request key.
type claim struct{ key, id chain.Hash }

// errTaken means that a deterministic signer has made one transaction of the equal texts of two keys.
var errTaken = errors.New("the record belongs to another request key")

// finish gives request keys their records, in one write, and returns an error or nil for each. The
// entries may get lost: the next start finds a record by its key's transaction. Call observeBlock first.
func (j *journal) finish(claims ...claim) []error {
	j.mu.Lock()
	defer j.mu.Unlock()
	errs := make([]error, len(claims))
	lines := make([]byte, 0, finishedLineBytes*len(claims))
	now := j.date()
	for i, c := range claims {
		errs[i] = j.checkOwner(c)
		var entries []entry
		if errs[i] == nil {
			entries, errs[i] = j.lostEntries(c.key, now)
		}
		if errs[i] != nil {
			continue
		}
		// The lost records come first. If a crash cuts the write, the key is still open and names the last one.
		for _, e := range append(entries, entry{Request: c.key, Digest: j.open[c.key].Digest, ID: c.id, Time: now}) {
			lines = e.appendTo(lines)
			j.set(e)
		}
	}
	if len(lines) > 0 {
		_ = j.write(lines, false) // state reports a failure
	}
	return errs
}

// checkOwner returns errTaken if the record of a claim is that of another key. The caller holds mu.
func (j *journal) checkOwner(c claim) (err error) {
	owner, isRecent := j.owners[c.id]
	if !isRecent {
		owner, err = j.tables.Owner(c.id)
	}
	if err != nil || owner == (chain.Hash{}) || owner == c.key {
		return err
	}
	r, err := j.latest(owner) // it may have lost this record since
	if err == nil && r.ID == c.id {
		return errTaken
	}
	return err
}

// forget frees a request key whose record never reaches the chain.
func (j *journal) forget(key chain.Hash) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.commit(entry{Request: key})
}

// lookUp returns the record of a request key. Its ID is zero if the key has none, or has expired.
func (j *journal) lookUp(key chain.Hash) (keytable.Record, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	r, err := j.latest(key)
	if err != nil || r.Time < j.oldest() {
		return keytable.Record{}, err
	}
	return r, nil
}

// latest is lookUp without the expiry. The caller holds mu.
func (j *journal) latest(key chain.Hash) (keytable.Record, error) {
	if r, ok := j.recent[key]; ok || !j.open[key].Transaction.IsZero() {
		return r, nil
	}
	return j.tables.Get(key)
}

// unfinished returns the entries of signed transactions, by nonce.
func (j *journal) unfinished() []entry {
	j.mu.Lock()
	defer j.mu.Unlock()
	entries := slices.DeleteFunc(slices.Collect(maps.Values(j.open)), func(e entry) bool { return e.Transaction.IsZero() })
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.Transaction.Nonce, b.Transaction.Nonce) })
	return entries
}

// state returns the number of request keys on the disk, and the error of the last write or the damage of a table.
func (j *journal) state() (keys int, failure error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	keys, damage := j.tables.State()
	return keys + len(j.open) + len(j.owners), cmp.Or(j.failure, damage)
}

func (j *journal) close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return errors.Join(j.tables.Close(), j.file.Sync(), j.file.Close())
}
