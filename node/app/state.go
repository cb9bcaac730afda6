package app

import (
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/lp2pnode/lp2pnode/internal/pebbledb"
)

// Limits of one transaction. They decide outcomes, so they never change.
const (
	maxKeyBytes     = 4 << 10
	maxWriteBytes   = 16 << 20 // of all calls of Set and Delete
	writeOverhead   = 64       // what each call counts beside its key and value
	maxResultBytes  = 64 << 10
	maxRefusalBytes = 1 << 10
)

// View reads one state. Keys and values are any bytes, and you may keep them. The View itself is
// valid only in the function that got it, and not safe for concurrent use.
//
// Its methods return no errors. If the disk fails, they end that function by a panic, and Run,
// Read or Wait returns the error.
type View struct{ v *view }

// State is a View that Apply can change. Its reads see its writes.
type State struct{ View }

type view struct {
	rows    pebble.Reader // nil in ApplyToMap, where writes has the whole state
	height  uint64
	partial bool               // rows also has the first transactions of the next block
	open    []*pebble.Iterator // of loops that have not ended
	failure error              // of the disk; it stays, even if the user recovers from the panic
	ended   bool

	// Of a State:
	writes  map[string]write
	written int   // bytes that count towards maxWriteBytes
	excess  error // the limit that was exceeded
}

// write is the last change of a key by the current transaction.
type write struct {
	value   string
	deleted bool
}

// Height returns the height of the last block that the state has completely.
func (v View) Height() uint64 { return v.v.height }

// Get returns the value of a key, and whether the state has the key.
func (v View) Get(key string) (value string, found bool) {
	v.v.check(nil)
	if w, ok := v.v.writes[key]; ok {
		return w.value, !w.deleted
	}
	return v.v.row(stateKey(key))
}

// Range returns the keys that begin with prefix and are not less than from, with their values, in
// the order of their bytes. A loop does not see the writes that you make inside it.
func (v View) Range(prefix, from string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		v.v.check(nil)
		first := max(prefix, from)
		if !strings.HasPrefix(first, prefix) {
			return
		}
		own := maps.Clone(v.v.writes)
		maps.DeleteFunc(own, func(key string, _ write) bool { return key < first || !strings.HasPrefix(key, prefix) })
		keys := slices.Sorted(maps.Keys(own))
		yieldOwn := func(key string) bool { return own[key].deleted || yield(key, own[key].value) }
		for key, value := range v.v.stored(prefix, first) {
			for ; len(keys) > 0 && keys[0] <= key; keys = keys[1:] {
				if !yieldOwn(keys[0]) {
					return
				}
			}
			if _, replaced := own[key]; !replaced && !yield(key, value) {
				return
			}
		}
		for _, key := range keys {
			if !yieldOwn(key) {
				return
			}
		}
	}
}

// Set sets the value of a key. A key has at most 4 KiB, and a transaction writes at most 16 MiB.
// Beyond that, Set ends Apply by a panic, and the transaction is refused.
func (s State) Set(key, value string) { s.v.write(key, write{value: value}) }

// Delete removes a key, if the state has it. It has the limits of Set.
func (s State) Delete(key string) { s.v.write(key, write{deleted: true}) }

func (v *view) write(key string, w write) {
	v.check(nil)
	switch v.written += len(key) + len(w.value) + writeOverhead; {
	case v.excess != nil:
	case len(key) > maxKeyBytes:
		v.excess = fmt.Errorf("want a key of at most %d bytes, got %d", maxKeyBytes, len(key))
	case v.written > maxWriteBytes:
		v.excess = fmt.Errorf("the transaction writes more than %d bytes", maxWriteBytes)
	default:
		v.writes[key] = w
		return
	}
	panic(v.excess)
}

// check panics if the view has ended, or if the disk has failed now or earlier.
func (v *view) check(err error) {
	if v.ended {
		panic("app: a View or State is used after the function that got it has returned")
	}
	if err != nil && v.failure == nil {
		v.failure = fmt.Errorf("read the state: %w (check the disk; if you remove the application's directory, it builds the state again)", pebbledb.Classify(err))
	}
	if v.failure != nil {
		panic(v.failure)
	}
}

// row returns a row of the database.
func (v *view) row(key []byte) (value string, found bool) {
	if v.rows == nil {
		return "", false
	}
	raw, closer, err := v.rows.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return "", false
	}
	v.check(err)
	value = string(raw)
	v.check(closer.Close())
	return value, true
}

// iterator returns an iterator over the rows from lower to before upper. The caller must call done.
func (v *view) iterator(lower, upper []byte) (it *pebble.Iterator, done func()) {
	it, err := v.rows.NewIter(&pebble.IterOptions{LowerBound: lower, UpperBound: upper})
	v.check(err)
	v.open = append(v.open, it)
	return it, func() {
		if i := slices.Index(v.open, it); i >= 0 {
			v.open = slices.Delete(v.open, i, i+1)
			_ = it.Close() // it repeats the error of the last move
		}
	}
}

// stored is Range without the writes of the current transaction.
func (v *view) stored(prefix, first string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		if v.rows == nil {
			return
		}
		it, done := v.iterator(stateKey(first), after(stateKey(prefix)))
		defer done()
		for it.First(); it.Valid(); it.Next() {
			value, err := it.ValueAndErr()
			if v.check(err); !yield(string(it.Key()[1:]), string(value)) {
				return
			}
			v.check(nil) // with iter.Pull, a loop can outlive the view
		}
		v.check(it.Error())
	}
}

// end makes the view invalid.
func (v *view) end() {
	for _, it := range v.open {
		_ = it.Close() // nobody reads from it any more
	}
	v.open, v.ended = nil, true
}
