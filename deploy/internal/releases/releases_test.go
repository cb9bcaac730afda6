package releases

import (
	"maps"
	"os/exec"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

func TestOnlyTheTierLongTakesTheReleasesInBetween(t *testing.T) {
	all := All()
	for _, row := range []struct {
		tiers, first string
		want         []string
	}{
		{tier.Processes, all[0], []string{all[0], all[len(all)-1]}},
		{tier.Processes, all[1], all[len(all)-1:]},
		{tier.Long, all[0], WithoutTwins(all)},
		{tier.Long, all[2], WithoutTwins(all[2:])},
	} {
		t.Setenv("LP2P_TEST", row.tiers)
		var got []string
		Each(t, row.first, func(_ *testing.T, commit string) { got = append(got, commit) })
		if !slices.Equal(got, row.want) {
			t.Errorf("from %s with the tier %s: want %v, got %v", row.first, row.tiers, row.want, got)
		}
	}
}

func TestReleaseIsLeftOutOnlyBesideItsTwin(t *testing.T) {
	for _, row := range []struct{ commits, want []string }{
		{[]string{"2234fc0", "cb5bcfc", "792ac13"}, []string{"2234fc0", "792ac13"}},
		{[]string{"2234fc0", "cb5bcfc"}, []string{"2234fc0", "cb5bcfc"}},
		{[]string{"792ac13", "7600553"}, []string{"792ac13", "7600553"}},
		{[]string{"7b7c336", "2234fc0"}, []string{"7b7c336", "2234fc0"}},
	} {
		if got := WithoutTwins(row.commits); !slices.Equal(got, row.want) {
			t.Errorf("of %v: want %v, got %v", row.commits, row.want, got)
		}
	}
	kept := WithoutTwins(All())
	if kept[0] != Oldest() || kept[len(kept)-1] != Newest() {
		t.Errorf("want the releases from %s to %s, got %v", Oldest(), Newest(), kept)
	}
}

func TestTestOfDocumentsGetsBothTwins(t *testing.T) {
	t.Setenv("LP2P_TEST", tier.Long)
	var got []string
	EachWithTwins(t, Oldest(), func(_ *testing.T, commit string) { got = append(got, commit) })
	if !slices.Equal(got, All()) {
		t.Errorf("want %v, got %v", All(), got)
	}
}

func TestTwinsAreTheReleasesWithOneProgram(t *testing.T) {
	tier.Need(t, tier.Processes)
	all := All()
	found := map[string]string{}
	for i, later := range all[1:] {
		earlier := all[i]
		changed, err := exec.Command("git", "-C", "../../..", "diff", "--name-only", earlier, later, "--",
			":!*_test.go", ":!*/testdata/*", ":!*.md", ":!deploy/internal/releases/releases.txt").Output()
		if err != nil {
			t.Skipf("cannot compare %s with %s (run git fetch --unshallow): %v", earlier, later, err)
		}
		if len(changed) == 0 {
			t.Logf("%s and %s differ only in tests and documents", earlier, later)
			found[earlier] = later
		}
	}
	if !maps.Equal(found, twins) {
		t.Errorf("correct the map twins in releases.go: the history has %v, but it lists %v", found, twins)
	}
}
