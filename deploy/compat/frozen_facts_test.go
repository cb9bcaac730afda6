package compat_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/internal/releases"
)

// frozenFacts returns the whole interface of a release, by applying the changes of all releases up to it.
func (r release) frozenFacts(t *testing.T) facts {
	t.Helper()
	all := releases.All()
	f := facts{}
	for _, commit := range all[:slices.Index(all, string(r))+1] {
		if _, sharesDirectory := frozenAs[release(commit)]; sharesDirectory {
			continue
		}
		path := release(commit).file("interface.txt")
		if err := f.apply(readFile(t, path)); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
	}
	return f
}

// changesSince returns the text of an interface.txt: a line "- FACT" for each fact that only before has, and
// then a line "+ FACT" for each new one.
func (f facts) changesSince(before facts) string {
	var text strings.Builder
	for _, fact := range before.without(f) {
		fmt.Fprintln(&text, "-", fact)
	}
	for _, fact := range f.without(before) {
		fmt.Fprintln(&text, "+", fact)
	}
	return text.String()
}

// apply makes the changes that changesSince has written. It refuses a line that would change nothing, because
// such a file was written for another predecessor.
func (f facts) apply(changes string) error {
	for line := range strings.Lines(changes) {
		sign, fact, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch {
		case sign == "+" && !f[fact]:
			f[fact] = true
		case sign == "-" && f[fact]:
			delete(f, fact)
		default:
			return fmt.Errorf("%q neither adds a new fact nor removes one of the release before", line)
		}
	}
	return nil
}

func TestChangesLeadFromOneInterfaceToTheNext(t *testing.T) {
	before := facts{"command a": true, "flag a --old": true}
	after := facts{"command a": true, "flag a --new VALUE": true, "command b": true}
	changes := after.changesSince(before)
	if want := "- flag a --old\n+ command b\n+ flag a --new VALUE\n"; changes != want {
		t.Errorf("want %q, got %q", want, changes)
	}
	check(t, before.apply(changes))
	if !maps.Equal(before, after) {
		t.Errorf("want %q, got %q", after.sorted(), before.sorted())
	}
	for _, wrong := range []string{"+ command a\n", "- flag a --old\n", "command c\n"} {
		if after.apply(wrong) == nil {
			t.Errorf("%q was applied", wrong)
		}
	}
}

func TestFrozenInterfacesHoldOnlyTheirChanges(t *testing.T) {
	needFrozenData(t)
	before := facts{}
	for _, commit := range releases.All() {
		r := release(commit)
		now := r.frozenFacts(t)
		_, sharesDirectory := frozenAs[r]
		if !sharesDirectory && readFile(t, r.file("interface.txt")) != now.changesSince(before) {
			t.Errorf("%s is not as make freeze writes it", r.file("interface.txt"))
		}
		before = now
	}
}
