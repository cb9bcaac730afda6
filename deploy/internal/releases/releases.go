// Package releases has the ordered list of releases that drives all tests of compatibility.
// Every change is tested against the oldest and the newest release, and the tier long adds the
// others, so that a new release does not make .ci/run slower.
package releases

import (
	_ "embed"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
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

// twins maps a release to the next one, if the two differ only in tests and documents. That happens when
// one commit is frozen and the commit that freezes it is released. TestTwinsAreTheReleasesWithOneProgram
// compares this map with the history.
var twins = map[string]string{
	"cb5bcfc": "792ac13",
	"7600553": "c6288a6",
	"3b45290": "3df3bd2",
	"a33a70e": "0899b08",
	"3e3f113": "c6d7a93",
	"3a75b6a": "89d5114",
}

// WithoutTwins returns the commits without each release whose later twin is among them, so that a test
// meets each program once. Neither the oldest nor the newest release has a later twin.
func WithoutTwins(commits []string) []string {
	return slices.DeleteFunc(slices.Clone(commits), func(commit string) bool { return slices.Contains(commits, twins[commit]) })
}

// Each runs a subtest for each program that was released from the release first on, as far as Need allows.
func Each(t *testing.T, first string, test func(t *testing.T, commit string)) {
	t.Helper()
	run(t, WithoutTwins(All()[index(t, first):]), test)
}

// EachWithTwins is Each for a test that reads the documents of a release, in which twins differ.
func EachWithTwins(t *testing.T, first string, test func(t *testing.T, commit string)) {
	t.Helper()
	run(t, All()[index(t, first):], test)
}

func run(t *testing.T, commits []string, test func(t *testing.T, commit string)) {
	t.Helper()
	for _, commit := range commits {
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
