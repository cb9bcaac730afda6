package system_test

import (
	"regexp"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// TestFlawlessCeremonyLogsNoWarning lets the others confirm well after the founder, as people do who compare the hash.
func TestFlawlessCeremonyLogsNoWarning(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	var all []*party
	for _, name := range []string{"north", "east", "south", "west"} {
		all = append(all, loopbackParty(t, name, t.TempDir()))
	}
	north := all[0]
	for _, p := range all {
		p.begin(foundingCommand(p, all), false)
		north.sees(invitationOnScreen)
	}
	hash := north.sees(hashOnScreen)
	for _, p := range all {
		<-p.ended
	}
	for _, p := range all {
		p.begin(foundingCommand(p, all)+" --confirm "+hash, false)
		north.sees(`level=WARN|waiting for the other founders to connect" names="east, south and west"`)
	}
	wrong := regexp.MustCompile(`.*(level=(WARN|ERROR)|msg="?min|on the LAN).*`)
	for _, p := range all {
		p.sees(writerOnScreen)
		if lines := wrong.FindAllString(p.screen.String(), -1); lines != nil {
			t.Errorf("%s has logged %q", p.name, lines)
		}
	}
}
