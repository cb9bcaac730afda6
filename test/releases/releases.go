// Package releases has the ordered list of releases that drives all tests of compatibility.
// Every change is tested against the oldest and the newest release, and the tier long adds the
// others, so that a new release does not make .ci/run slower.
//
// The API of this package may change in any release.
package releases

import (
	_ "embed"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// `make freeze` appends to this file.
//
//go:embed releases.txt
var list string

// All returns the abbreviated commits of the releases, from the oldest to the newest.
func All() []string { return strings.Fields(list) }

// Oldest returns the commit of the first release.
func Oldest() string { return All()[0] }

// Newest returns the commit of the latest release.
func Newest() string {
	all := All()
	return all[len(all)-1]
}

// Need skips a test of a release between the oldest and the newest, unless the tier long runs.
func Need(t *testing.T, commit string) {
	t.Helper()
	if i := index(t, commit); i > 0 && commit != Newest() {
		tier.Need(t, tier.Long)
	}
}

// Each runs a subtest for each release from first on, as far as Need allows. Only tests of stored data
// begin before the newest one.
func Each(t *testing.T, first string, test func(t *testing.T, commit string)) {
	t.Helper()
	for _, commit := range All()[index(t, first):] {
		t.Run(commit, func(t *testing.T) {
			Need(t, commit)
			test(t, commit)
		})
	}
}

func index(t *testing.T, commit string) int {
	t.Helper()
	i := slices.Index(All(), commit)
	if i < 0 {
		t.Fatalf("%s is not a release: choose among %v", commit, All())
	}
	return i
}
