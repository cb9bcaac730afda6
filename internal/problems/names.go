package problems

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/internal/abbrev"
)

// EndlessGrace is the grace period of a peer that is meant to be absent, so that no warning names it.
const EndlessGrace = time.Duration(math.MaxInt64)

var digits = regexp.MustCompile(`[0-9]+`)

// CompareNames orders names by the values of their numbers, so that desk-2 comes before desk-19.
func CompareNames(a, b string) int {
	pad := func(number string) string { return fmt.Sprintf("%020s", number) }
	return cmp.Or(strings.Compare(digits.ReplaceAllStringFunc(a, pad), digits.ReplaceAllStringFunc(b, pad)), strings.Compare(a, b))
}

// Names lists those whom one problem concerns, in order and each once, as in "east, south and west".
func Names(names []string) string {
	names = slices.Compact(slices.SortedFunc(slices.Values(names), CompareNames))
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}

// Subject is a peer or a validator that a line of the log is about.
type Subject struct {
	ID   string // its address or bootstrap entry
	Name string // its organisation, or ""
}

// Labels returns the names of some subjects if each has a name of its own, and otherwise their IDs.
func Labels(subjects []Subject) []string {
	var names []string
	for _, s := range subjects {
		if s.Name == "" || slices.Contains(names, s.Name) {
			return idsOf(subjects)
		}
		names = append(names, s.Name)
	}
	return names
}

func idsOf(subjects []Subject) (ids []string) {
	for _, s := range subjects {
		ids = append(ids, s.ID)
	}
	return ids
}

// LogAttrs returns the attributes of one line about one or more subjects. The attribute key has the ID of the first,
// and "also" has those of the others. If each has a name of its own, "names" lists them.
func LogAttrs(key string, subjects []Subject) (attrs []any) {
	ids := idsOf(subjects)
	attrs = append(attrs, key, ids[0])
	if len(ids) > 1 {
		attrs = append(attrs, "also", strings.Join(ids[1:], ","))
	}
	if labels := Labels(subjects); !slices.Equal(labels, ids) {
		attrs = append(attrs, "names", Names(labels))
	}
	return attrs
}

// Label returns what stands for a missing peer without a name. That is the address of a bootstrap entry, which the user may
// have mistyped, and otherwise the abbreviated ID.
func Label(id, entry, address string) string {
	if entry == "" && id != "" {
		return abbrev.Shorten(id)
	}
	return strings.TrimSuffix(cmp.Or(entry, address), "/p2p/"+id)
}
