package problems

import (
	"slices"
	"strings"
)

// Names lists those whom one problem concerns, in order and each once, as in "east, south and west".
func Names(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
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

// LogAttrs returns the attributes of one line about one or more subjects. The attribute key has the ID of the first,
// and "also" has those of the others. If each has a name of its own, "names" lists them.
func LogAttrs(key string, subjects []Subject) (attrs []any) {
	var ids, names []string
	for _, s := range subjects {
		ids = append(ids, s.ID)
		names = append(names, s.Name)
	}
	attrs = append(attrs, key, ids[0])
	if len(ids) > 1 {
		attrs = append(attrs, "also", strings.Join(ids[1:], ","))
	}
	areDistinct := len(slices.Compact(slices.Sorted(slices.Values(names)))) == len(names)
	if areDistinct && !slices.Contains(names, "") {
		attrs = append(attrs, "names", Names(names))
	}
	return attrs
}
