package releases

import (
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestOnlyTheTierLongTakesTheReleasesInBetween(t *testing.T) {
	all := All()
	for _, row := range []struct {
		tiers, first string
		want         []string
	}{
		{tier.Processes, all[0], []string{all[0], all[len(all)-1]}},
		{tier.Processes, all[1], all[len(all)-1:]},
		{tier.Long, all[0], all},
		{tier.Long, all[2], all[2:]},
	} {
		t.Setenv("LP2P_TEST", row.tiers)
		var got []string
		Each(t, row.first, func(_ *testing.T, commit string) { got = append(got, commit) })
		if !slices.Equal(got, row.want) {
			t.Errorf("from %s with the tier %s: want %v, got %v", row.first, row.tiers, row.want, got)
		}
	}
}
