// Package keytable keeps the finished request keys of the gateway on disk, in a directory of sorted,
// immutable tables. It needs a few megabytes of memory, however many keys there are.
//
// It is a small log-structured merge tree, for which the gateway's journal is the write-ahead log. Unlike
// Pebble, it works again as soon as a full disk has space, and old keys expire without being deleted one by one.
//
// Each call of Add writes a table with the next number, and a merged table is named after the range of
// numbers that it replaces. A table gets its name only when it is complete and synced, so the names alone
// say what counts after a crash.
package keytable

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Record says what has become of a request key.
type Record struct {
	Key    chain.Hash
	Digest chain.Hash // of what the client has asked for
	ID     chain.Hash // of its transaction, or zero if the key is free again
	Time   int64      // Unix seconds
}

// Set is the tables of a directory, which only one Set may use at a time. It is safe for concurrent use,
// except that only one goroutine may call Add, and only one Compact.
type Set struct {
	disk Disk
	dir  string
	last uint64 // the number of the latest table; belongs to Add

	mu     sync.RWMutex
	tables []*table // the oldest first; guarded by mu
}

// Open opens the tables of an existing directory, and removes what a crash has left over. The caller must call Close.
func Open(disk Disk, dir string) (*Set, error) {
	names, err := disk.List(dir)
	if err != nil {
		return nil, err
	}
	s := &Set{disk: disk, dir: dir}
	var spans []span
	for _, name := range names {
		if sp, ok := parseSpan(name); ok {
			spans = append(spans, sp)
		} else if strings.HasSuffix(name, tableSuffix+safefile.ReplaceSuffix) {
			s.remove(disk.PathJoin(dir, name))
		}
	}
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.last, b.last) })
	var merged []span
	for _, sp := range spans {
		if slices.ContainsFunc(spans, sp.isPartOf) {
			merged = append(merged, sp)
			continue
		}
		t, err := openTable(disk, s.path(sp), sp)
		if err != nil {
			return nil, errors.Join(err, s.Close())
		}
		s.tables = append(s.tables, t)
		s.last = sp.last
	}
	if len(merged) > 0 && disk.SyncDir(dir) == nil { // the process may have ended before it synced the name of their successor
		for _, sp := range merged {
			s.remove(s.path(sp))
		}
	}
	return s, nil
}

func (s *Set) path(sp span) string { return s.disk.PathJoin(s.dir, sp.name()) }

// remove removes a file that no longer counts. If that fails, it is removed after the next Open.
func (s *Set) remove(path string) { _ = safefile.Retry(func() error { return s.disk.Remove(path) }) }

// Get returns the latest record of a request key, or one without an ID. The record may have expired.
func (s *Set) Get(key chain.Hash) (Record, error) {
	r, err := s.find(key)
	return r.record(), err
}

// Owner returns the latest request key that was added with the id of a transaction, or zero.
func (s *Set) Owner(id chain.Hash) (chain.Hash, error) {
	r, err := s.find(ownerHash(id))
	return r.owner(), err
}

// find returns the latest row of a hash, or a row of zeros.
func (s *Set) find(hash chain.Hash) (row, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, t := range slices.Backward(s.tables) {
		if r, err := t.find(hash); err != nil {
			return row{}, err
		} else if r != nil {
			return *r, nil
		}
	}
	return row{}, nil
}

// Add writes the records of different keys to a new table, and syncs it. They replace earlier records of their keys.
func (s *Set) Add(records []Record) error {
	if len(records) == 0 {
		return nil
	}
	rows := sortedRows(records)
	s.last++
	t, err := s.create(span{s.last, s.last}, uint64(len(rows)), func(w *writer) error {
		for _, r := range rows {
			if err := w.add(r); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tables = append(s.tables, t)
	return nil
}

// Compact removes the tables that have only records from before oldest, in Unix seconds. Then it merges
// tables, without such records, so that each is larger than all later ones together. That keeps their number logarithmic.
func (s *Set) Compact(ctx context.Context, oldest int64) error {
	for _, t := range s.snapshot() {
		if t.newest < oldest {
			s.replace([]*table{t})
		}
	}
	room := uint64(math.MaxUint64)
	if free, err := s.disk.FreeBytes(s.dir); err == nil {
		room = free / 2 // a merge must not fill the disk of the journal
	}
	inputs := chooseMerge(s.snapshot(), room)
	if len(inputs) == 0 {
		return nil
	}
	var rows uint64
	for _, t := range inputs {
		rows += t.rows
	}
	merged, err := s.create(span{inputs[0].first, inputs[len(inputs)-1].last}, rows, func(w *writer) error {
		return merge(ctx, w, inputs, oldest)
	})
	if err != nil {
		return err
	}
	s.replace(inputs, merged)
	return nil
}

// chooseMerge returns the latest tables that are due to be merged. It leaves out what does not fit into
// so many bytes, and a damaged table with those before it.
func chooseMerge(tables []*table, room uint64) (inputs []*table) {
	var later uint64
	for i, t := range slices.Backward(tables) {
		if t.damage.Load() != nil || later+t.size() > room {
			break
		}
		if t.size() <= later {
			inputs = tables[i:]
		}
		later += t.size()
	}
	return inputs
}

func (s *Set) snapshot() []*table {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Clone(s.tables)
}

// replace removes adjacent tables and their files, and puts others in their place.
func (s *Set) replace(old []*table, with ...*table) {
	s.mu.Lock()
	at := slices.Index(s.tables, old[0])
	s.tables = slices.Replace(s.tables, at, at+len(old), with...)
	s.mu.Unlock()
	for _, t := range old {
		_ = t.file.Close() // it was only read
		s.remove(t.path)
	}
}

// State returns the number of records with an ID, and the damage that a read has met, or nil. The number
// includes those that have expired or were replaced, until Compact removes them.
func (s *Set) State() (records int, damage error) {
	for _, t := range s.snapshot() {
		records += int(t.records)
		if err := t.damage.Load(); err != nil {
			damage = *err
		}
	}
	return records, damage
}

// Close closes the tables. No other call may be running.
func (s *Set) Close() (err error) {
	for _, t := range s.snapshot() {
		err = errors.Join(err, t.file.Close())
	}
	return err
}

const tableSuffix = ".table"

// span is the numbers of the first and the last call of Add whose records a table has.
type span struct{ first, last uint64 }

func (sp span) name() string { return fmt.Sprintf("%08d-%08d%s", sp.first, sp.last, tableSuffix) }

func (sp span) isPartOf(other span) bool {
	return sp != other && other.first <= sp.first && sp.last <= other.last
}

func parseSpan(name string) (sp span, ok bool) {
	_, err := fmt.Sscanf(name, "%d-%d", &sp.first, &sp.last)
	return sp, err == nil && name == sp.name()
}
