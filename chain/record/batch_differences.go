package record

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"
)

// Change is how a file or a line differs from what is on record.
type Change string

// The changes.
const (
	Changed    Change = "changed"
	Missing    Change = "missing"
	Added      Change = "new"
	Unreadable Change = "unreadable" // it may be unchanged
	LeftOut    Change = "left_out"   // the archive says that it could not be read then
)

var changes = [...]Change{Changed, Missing, Added, Unreadable, LeftOut}

// Difference is a file or a line that is not as it is on record.
type Difference struct {
	Change Change `json:"change"`
	Path   string `json:"path,omitzero"` // of a file
	Line   uint64 `json:"line,omitzero"` // of a log, from 1
}

// differences is a list that takes a few bytes for each entry, because all files of an archive may
// differ. An entry has only the end of its path that the one before does not have.
type differences struct {
	counts  [len(changes)]uint64
	encoded []byte
	last    string
}

func (d *differences) add(one Difference) {
	shared := 0
	for shared < min(len(d.last), len(one.Path)) && d.last[shared] == one.Path[shared] {
		shared++
	}
	for i, change := range changes {
		if change == one.Change {
			d.counts[i]++
			d.encoded = append(d.encoded, byte(i))
		}
	}
	for _, n := range [...]uint64{one.Line, uint64(shared), uint64(len(one.Path) - shared)} {
		d.encoded = binary.AppendUvarint(d.encoded, n)
	}
	d.encoded, d.last = append(d.encoded, one.Path[shared:]...), one.Path
}

func (d *differences) count(change Change) uint64 { return d.counts[slices.Index(changes[:], change)] }

// String says how many there are of each kind.
func (d *differences) String() string {
	var counts []string
	for i, n := range d.counts {
		if n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, changes[i]))
		}
	}
	return strings.Join(counts, ", ")
}

// Differences returns the files that differ by the order of their paths, or the first line that differs.
func (v *BatchVerdict) Differences() iter.Seq[Difference] { return v.differences.all() }

func (d *differences) all() iter.Seq[Difference] {
	return func(yield func(Difference) bool) {
		var one Difference
		rest := d.encoded
		number := func() uint64 {
			n, size := binary.Uvarint(rest)
			rest = rest[size:]
			return n
		}
		for len(rest) > 0 {
			one.Change, one.Line = changes[number()], number()
			shared, size := number(), number()
			if one.Path, rest = one.Path[:shared]+string(rest[:size]), rest[size:]; !yield(one) {
				return
			}
		}
	}
}
