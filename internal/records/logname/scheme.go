package logname

import (
	"cmp"
	"path"
	"slices"

	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// Order is what two names say about the ages of their logs.
type Order int

// The orders, of the first name against the second.
const (
	Unknown Order = iota
	Older
	Same // they differ at most in their compression, spelling or directory
	Newer
)

// Scheme reads all names of a series in one way: if one name rules out that its month comes first, that
// holds for the others too.
type Scheme struct {
	numbering loglink.Numbering
	ruledOut  map[Kind][len(readings)]bool
	running   []Name
}

// NewScheme finds the readings that fit all names. Unless numbering is empty, it replaces Name.Usual.
func NewScheme(numbering loglink.Numbering, names ...Name) Scheme {
	s := Scheme{numbering: numbering, ruledOut: map[Kind][len(readings)]bool{}}
	rising := map[Kind][][]int64{}
	for _, n := range names {
		if !n.IsRotated() {
			continue
		}
		out := s.ruledOut[n.Kind]
		for i, key := range n.keys {
			out[i] = out[i] || key == nil
		}
		s.ruledOut[n.Kind] = out
		if !n.Dated && !s.descends(n) {
			rising[n.Kind] = append(rising[n.Kind], n.keys[0])
		}
	}
	for k, keys := range rising {
		if mayWrap(keys) {
			out := s.ruledOut[k]
			out[0] = true
			s.ruledOut[k] = out
		}
	}
	return s
}

// WithRunning returns a scheme that knows which names the running log may have. The caller has to find
// them, because 2026-12-31.log does not show whether it was once latest.log or debug.log.
func (s Scheme) WithRunning(names []Name) Scheme {
	s.running = names
	return s
}

// IsRotationOf is like [Name.IsRotationOf], but also knows the names that WithRunning was given.
func (s Scheme) IsRotationOf(n, log Name) bool {
	_, isOfTheSeries := s.ruledOut[n.Kind]
	if isOfTheSeries && n.Dated && n.Dir == log.Dir && n.Family == path.Ext(log.base) &&
		slices.ContainsFunc(s.running, func(r Name) bool { return r.Dir == log.Dir && r.base == log.base }) {
		return true
	}
	return n.IsRotationOf(log)
}

// mayWrap reports whether numbers without a year may have started again, as in 30, 31, 1, 2. That
// leaves a gap between them which is wider than the one below the lowest.
func mayWrap(keys [][]int64) bool {
	const quietDays = 2 // whose files are empty, so that a counter skips them
	slices.SortFunc(keys, slices.Compare)
	for i := 1; i < len(keys) && len(keys[0]) > 0; i++ {
		if keys[i][0]-keys[i-1][0] > max(keys[0][0], quietDays+1) {
			return true
		}
	}
	return false
}

func (s Scheme) descends(n Name) bool {
	return n.Usual != "" && cmp.Or(s.numbering, n.Usual) == loglink.Descending
}

// Compare returns the order on which all readings of the scheme agree. The names need not be among
// those that the scheme was made of.
func (s Scheme) Compare(a, b Name) (agreed Order) {
	switch {
	case a.IsOfOtherRun(b):
		return Same + Order(cmp.Compare(a.run.digits, b.run.digits))
	case s.IsRotationOf(a, b):
		return Older
	case s.IsRotationOf(b, a):
		return Newer
	case a.Kind != b.Kind:
		return Unknown
	case a.base == b.base && !a.Dated:
		return Same
	case a.wasRenamedFrom(b):
		return Older
	case b.wasRenamedFrom(a):
		return Newer
	}
	for i, isOut := range s.ruledOut[a.Kind] {
		if isOut || a.keys[i] == nil || b.keys[i] == nil {
			continue
		}
		order := compareKeys(a.keys[i], b.keys[i], s.descends(a), s.descends(b))
		if order == Unknown || agreed != Unknown && order != agreed {
			return Unknown
		}
		agreed = order
	}
	return agreed
}

// compareKeys also orders a key and the same one with a counter added, as if that counter were 0.
func compareKeys(a, b []int64, aDescends, bDescends bool) Order {
	at := 0
	for at < min(len(a), len(b)) && a[at] == b[at] {
		at++
	}
	sign := slices.Compare(a[at:], b[at:])
	aDescends, bDescends = aDescends && at == len(a)-1, bDescends && at == len(b)-1
	switch {
	case aDescends != bDescends && at < min(len(a), len(b)):
		return Unknown
	case aDescends || bDescends:
		sign = -sign
	}
	return Same + Order(sign)
}

// Sort puts the oldest item first, and reports whether the names have given each one its place.
func Sort[T any](s Scheme, items []T, name func(T) Name) (ordered bool) {
	ordered = true
	slices.SortStableFunc(items, func(a, b T) int {
		order := s.Compare(name(a), name(b))
		ordered = ordered && order != Unknown
		return int(cmp.Or(order, Same) - Same)
	})
	return ordered
}

// NumberingOf returns the numbering in which two names have the given order. It is empty unless their
// counters decide that order, and cannot have started again.
func NumberingOf(older, newer Name) loglink.Numbering {
	up := NewScheme(loglink.Ascending, older, newer).Compare(older, newer)
	down := NewScheme(loglink.Descending, older, newer).Compare(older, newer)
	switch {
	case older.Usual != newer.Usual:
	case up == Older && down == Newer:
		return loglink.Ascending
	case up == Newer && down == Older:
		return loglink.Descending
	}
	return ""
}
