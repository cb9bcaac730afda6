package system_test

import (
	"regexp"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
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

// TestNoWarningNamesAnExpelledFounder stops another founder afterwards, whose warning shows that the first would be due.
func TestNoWarningNamesAnExpelledFounder(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	all, address := foundFour(t)
	north, south, west := all[0], all[2], all[3]
	for _, p := range all[:3] {
		p.output("lp2pnode expel west")
	}
	checkGone(west, address[west], all[:3])
	west.killCommand()
	south.killCommand()
	north.sees(`peer disconnected.* agent="\S+ south"`)
	north.sees(`bootstrap entry not reached.* names="?south`)
	north.sees(`a validator is missing.* names=south`)
	if line := regexp.MustCompile(`.*level=WARN.*names=.*west.*`).FindString(north.screen.String()); line != "" {
		t.Errorf("north has logged %s", line)
	}
}

func TestQuestionHasTheHashIfTheListIsRedirected(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	north, east := loopbackParty(t, "north", t.TempDir()), loopbackParty(t, "east", t.TempDir())
	all := []*party{north, east}
	north.begin(foundingCommand(north, all), false)
	north.sees(invitationOnScreen)
	east.begin(foundingCommand(east, all)+" >list.txt", true)
	east.sees(`Has north told you the hash ` + north.sees(hashOnScreen) + ` directly\? \[y/N\]`)
}
