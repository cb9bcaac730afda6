package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/merkle"
)

// same fails unless the store has the tip and all blocks of the model.
func same(t *testing.T, s *Store, tip *block, known []*block) {
	t.Helper()
	best := map[chain.Hash]bool{}
	for _, b := range tip.path() {
		best[b.Hash] = true
	}
	state, err := s.Tip()
	if err != nil || !reflect.DeepEqual(state, tip.state) {
		t.Fatalf("tip %d %s, %v; want %d %s", state.Tip.Height, state.Tip.Hash, err, tip.Height, tip.Hash)
	}
	for _, b := range known {
		sameBlock(t, s, b, best[b.Hash])
	}
	addresses := map[chain.Address]bool{}
	for _, b := range known {
		for a := range b.accounts {
			addresses[a] = true
		}
	}
	for a := range addresses {
		if got, err := s.Account(a); err != nil || got != tip.accounts[a] {
			t.Fatalf("account %s: %+v, %v; want %+v", a, got, err, tip.accounts[a])
		}
	}
	sameHistory(t, s, tip)
	if err := s.Verify(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
}

func sameBlock(t *testing.T, s *Store, b *block, best bool) {
	t.Helper()
	if state, err := s.StateAt(b.Hash); err != nil || !reflect.DeepEqual(state, b.state) {
		t.Fatalf("state at %d: %+v, %v; want %+v", b.Height, state, err, b.state)
	}
	raw, err := s.RawBlock(b.Hash)
	if err != nil || !bytes.Equal(raw, b.Raw()) {
		t.Fatalf("block %d: %s, %v; want %s", b.Height, raw, err, b.Raw())
	}
	if raw, err = s.RawHeader(b.Hash); err != nil || !bytes.Equal(raw, b.Canonical()) {
		t.Fatalf("header %d: %s, %v", b.Height, raw, err)
	}
	want := b.entry()
	got, err := s.BlockInfo(b.Hash)
	if err != nil || got.Header != b.Header || got.Work != want.Work || b.Height > 0 && (got.Source != want.Source || !got.Seen.Equal(want.Seen)) {
		t.Fatalf("record %d: %+v, %v", b.Height, got, err)
	}
	at, err := s.At(b.Height)
	if err != nil || !containsBlock(at, b.Hash) {
		t.Fatalf("blocks of height %d: %d, %v; want %s among them", b.Height, len(at), err, b.Hash)
	}
	h, err := s.HashAt(b.Height)
	if best != (err == nil && h == b.Hash) || err != nil && !errors.Is(err, ErrNotFound) {
		t.Fatalf("hash at %d: %s, %v; on the best chain is %v", b.Height, h, err, best)
	}
	diff, err := s.UndoData(b.Hash)
	if best && (err != nil || !reflect.DeepEqual(diff, b.diff)) || !best && !errors.Is(err, ErrNotFound) {
		t.Fatalf("undo of %d: %v, %v; want %v", b.Height, diff, err, b.diff)
	}
	for i, tx := range b.Transactions {
		at, err := s.Transaction(tx.ID())
		if want := (Location{b.Height, uint64(i), b.Hash}); best && (err != nil || at != want) || !best && !errors.Is(err, ErrNotFound) {
			t.Fatalf("transaction %s: %+v, %v; want %+v", tx.ID(), at, err, want)
		}
	}
}

func containsBlock(records []BlockInfo, h chain.Hash) bool {
	for _, r := range records {
		if r.Header.Hash == h {
			return true
		}
	}
	return false
}

// sameHistory fails unless the stored nodes give a proof of each block on the best chain.
func sameHistory(t *testing.T, s *Store, tip *block) {
	t.Helper()
	for _, b := range tip.path()[:tip.Height] {
		proof, err := merkle.Proof(b.Height, tip.Height, func(level uint, index uint64) (merkle.Hash, error) {
			return s.HistoryNode(level, index)
		})
		if err != nil {
			t.Fatal(err)
		}
		if err := merkle.Verify(b.Hash[:], b.Height, tip.Height, proof, tip.HistoryRoot); err != nil {
			t.Fatal(err)
		}
	}
}

func TestNewStoreHoldsGenesis(t *testing.T) {
	c := newToy(t, "toy")
	s := open(t, vfs.NewMem(), c.rules)
	same(t, s, c.genesis, []*block{c.genesis})
}

func TestReorgsOfAnyDepthMatchTheModel(t *testing.T) {
	c := newToy(t, "toy")
	fs := vfs.NewMem()
	s := open(t, fs, c.rules)
	tip, known := c.genesis, []*block{c.genesis}
	for _, depth := range []int{0, 0, 1, 2, 5, 0, 8, 13, 3, 20} {
		fork := tip
		for range min(depth, int(tip.Height)) {
			fork = fork.parent
		}
		side := c.chain(t, fork, depth+3, 2)
		stay := c.chain(t, fork, 1, 1) // a branch that never becomes the best chain
		commit(t, s, change(tip, tip, append(stay, side[:len(side)/2]...)...))
		next := side[len(side)-1]
		commit(t, s, change(tip, next, side[len(side)/2:]...))
		known = append(append(known, stay...), side...)
		tip = next
		same(t, s, tip, known)
	}
	shorter := c.chain(t, tip.parent.parent.parent, 1, 3)
	commit(t, s, change(tip, shorter[0], shorter...))
	same(t, s, shorter[0], append(known, shorter...))
}

func TestHashesFollowTheBestChain(t *testing.T) {
	c := newToy(t, "toy")
	s := open(t, vfs.NewMem(), c.rules)
	blocks := c.chain(t, c.genesis, 6, 0)
	side := c.chain(t, blocks[1], 2, 0)
	commit(t, s, change(c.genesis, blocks[5], append(blocks, side...)...))
	for _, row := range []struct {
		from  uint64
		limit int
		want  []*block
	}{
		{0, 2, []*block{c.genesis, blocks[0]}},
		{3, 100, blocks[2:]},
		{6, 1, blocks[5:]},
		{7, 5, nil},
		{1, 0, nil},
	} {
		got, err := s.Hashes(row.from, row.limit)
		if err != nil || len(got) != len(row.want) {
			t.Fatalf("%d from %d: %d hashes, %v; want %d", row.limit, row.from, len(got), err, len(row.want))
		}
		for i, b := range row.want {
			if got[i] != b.Hash {
				t.Errorf("%d from %d: hash %d is %s, want %s", row.limit, row.from, i, got[i], b.Hash)
			}
		}
	}
}

// TestCommitWritesAnAccountOnce checks that a batch of several blocks writes only the last
// value of each account.
func TestCommitWritesAnAccountOnce(t *testing.T) {
	c := newToy(t, "toy")
	s := open(t, vfs.NewMem(), c.rules)
	old := c.chain(t, c.genesis, 10, 3)
	commit(t, s, change(c.genesis, old[9], old...))
	fresh := c.chain(t, old[4], 12, 3)
	w, b := newWriter(view{s.db, s.rules}, s.db.NewBatch()), change(old[9], fresh[11], fresh...)
	if err := w.change(&b); err != nil {
		t.Fatal(err)
	}
	written := map[string]int{}
	for rows := w.batch.Reader(); ; {
		_, key, _, ok, err := rows.Next()
		if err != nil {
			t.Fatal(err)
		}
		if !ok {
			break
		}
		if key[0] == accountRow {
			written[string(key)]++
		}
	}
	if len(written) == 0 {
		t.Fatal("no account was written")
	}
	for key, times := range written {
		if times != 1 {
			t.Errorf("%s written %d times", rowName([]byte(key)), times)
		}
	}
	if err := s.write(w.batch); err != nil {
		t.Fatal(err)
	}
	same(t, s, fresh[11], append(append(old, fresh...), c.genesis))
}

// prepare makes a store with a chain of a few blocks, changes its rows by
// edit, closes it and returns the tip.
func prepare(t *testing.T, fs vfs.FS, c *toy, edit func(*pebble.Batch)) (*block, []*block) {
	t.Helper()
	s, lock, err := openOn(fs, c.rules)
	if err != nil {
		t.Fatal(err)
	}
	blocks := c.chain(t, c.genesis, 12, 2)
	tip := blocks[len(blocks)-1]
	commit(t, s, change(c.genesis, tip, blocks...))
	batch := s.db.NewBatch()
	edit(batch)
	if err := errors.Join(batch.Commit(pebble.Sync), s.Close(), lock.Close()); err != nil {
		t.Fatal(err)
	}
	return tip, append(blocks, c.genesis)
}

func setFormat(t *testing.T, b *pebble.Batch, format uint64) {
	t.Helper()
	if err := b.Set(formatKey, binary.BigEndian.AppendUint64(nil, format), nil); err != nil {
		t.Fatal(err)
	}
}

// recorder lists what changes the file system.
type recorder struct {
	mu  sync.Mutex
	ops []string // guarded by mu
}

func (r *recorder) String() string { return "recorder" }

// MaybeError implements errorfs.Injector.
func (r *recorder) MaybeError(op errorfs.Op) error {
	if op.Kind.ReadOrWrite() == errorfs.OpIsWrite && op.Kind != errorfs.OpLock && op.Kind != errorfs.OpFileClose {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.ops = append(r.ops, fmt.Sprintf("%d %s", op.Kind, op.Path))
	}
	return nil
}

func TestRefusedDirectoryIsNotTouched(t *testing.T) {
	ours, theirs := newToy(t, "ours"), newToy(t, "theirs")
	for name, row := range map[string]struct {
		rules *chain.Rules
		edit  func(*pebble.Batch)
		want  error
		texts []string
	}{
		"other chain": {
			theirs.rules, func(*pebble.Batch) {}, ErrOtherChain,
			[]string{dataDir, ours.genesis.Hash.String(), theirs.genesis.Hash.String()},
		},
		"newer format": {
			ours.rules, func(b *pebble.Batch) { setFormat(t, b, 7) }, ErrOtherFormat,
			[]string{dataDir, "format 7", "reads format 3"},
		},
		"older format of another chain": {
			theirs.rules, func(b *pebble.Batch) { setFormat(t, b, 2) }, ErrOtherFormat,
			[]string{"format 2"},
		},
		"no format": {
			ours.rules, func(b *pebble.Batch) { _ = b.Delete(formatKey, nil) }, errDamaged,
			[]string{"format", "missing"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			mem, ops := vfs.NewMem(), &recorder{}
			prepare(t, mem, ours, row.edit)
			_, _, err := openOn(errorfs.Wrap(mem, ops), row.rules)
			if !errors.Is(err, row.want) {
				t.Fatalf("got %v, want %v", err, row.want)
			}
			for _, text := range row.texts {
				if !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "\n") {
					t.Errorf("got %q, want one line with %q", err, text)
				}
			}
			if len(ops.ops) > 0 {
				t.Errorf("written: %q", ops.ops)
			}
		})
	}
}

// TestDatabaseWithoutManifestIsRefused covers a damaged database, over which Pebble would
// create a new one.
func TestDatabaseWithoutManifestIsRefused(t *testing.T) {
	c := newToy(t, "toy")
	mem, ops := vfs.NewMem(), &recorder{}
	prepare(t, mem, c, func(*pebble.Batch) {})
	database := dataDir + "/chain"
	names, err := mem.List(database)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if strings.HasPrefix(name, "marker.manifest") {
			if err := mem.Remove(database + "/" + name); err != nil {
				t.Fatal(err)
			}
		}
	}
	if _, _, err := openOn(errorfs.Wrap(mem, ops), c.rules); err == nil || !strings.Contains(err.Error(), database) {
		t.Errorf("got %v, want an error that names %s", err, database)
	}
	if len(ops.ops) > 0 {
		t.Errorf("written: %q", ops.ops)
	}
}

func TestReadOnlyOpeningChangesNoFile(t *testing.T) {
	c := newToy(t, "toy")
	fs, ops := vfs.NewMem(), &recorder{}
	lock, err := LockDir(dataDir, errorfs.Wrap(fs, ops))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Open(lock, c.rules, Options{ReadOnly: true}); !errors.Is(err, ErrNotFound) {
		t.Fatalf("got %v, want an error that there is no chain", err)
	}
	s, err := Open(lock, c.rules, Options{})
	if err != nil {
		t.Fatal(err)
	}
	blocks := c.chain(t, c.genesis, 5, 2)
	commit(t, s, change(c.genesis, blocks[4], blocks...))
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	ops.ops = nil
	if s, err = Open(lock, c.rules, Options{ReadOnly: true}); err != nil {
		t.Fatal(err)
	}
	if state, err := s.Tip(); err != nil || state.Tip.Hash != blocks[4].Hash {
		t.Errorf("tip %s, %v; want %s", state.Tip.Hash, err, blocks[4].Hash)
	}
	for what, err := range map[string]error{
		"Commit":        s.Commit(Batch{}),
		"SavePending":   s.SavePending([]Pending{{Raw: []byte("{}")}}, nil, true),
		"DeletePending": s.DeletePending([]chain.Hash{{}}),
	} {
		if !errors.Is(err, ErrReadOnly) {
			t.Errorf("%s: got %v, want ErrReadOnly", what, err)
		}
	}
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if len(ops.ops) > 0 {
		t.Errorf("written: %q", ops.ops)
	}
	if err := lock.Close(); err != nil {
		t.Error(err)
	}
}
