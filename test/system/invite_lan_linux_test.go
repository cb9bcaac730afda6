package system_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestInvitationOfAHostWithManyNetworksWorksInItsLAN(t *testing.T) {
	l := newLAN(t)
	t.Parallel()
	host, guest := l.plug(), l.plug()
	ns := l.prefix + host
	l.ip("-n", ns, "route", "replace", "default", "via", l.subnet+".254")
	for i, bridge := range []string{"docker0", "br-0a1b2c3d4e5f", "virbr0", "other0", "other1", "other2"} {
		l.ip("-n", ns, "link", "add", bridge, "type", "bridge")
		l.ip("-n", ns, "addr", "add", fmt.Sprintf("10.%d.0.1/16", i+1), "dev", bridge)
		l.ip("-n", ns, "link", "set", bridge, "up")
	}
	u := &tutorial{manual: &manual{t: t, dir: t.TempDir()}}
	owner, joiner := u.party(l.machine(host, ""), "owner"), u.party(l.machine(guest, ""), "joiner")
	owner.output("lp2pnode genesis new genesis.json --consensus authority --validator " + strings.TrimSpace(owner.output("lp2pnode validator address")))
	owner.begin("lp2pnode --genesis genesis.json --members-only --mine-alone --reach=false", false)
	owner.sees("To see the chain")
	invitation := owner.output(owner.prefix + "lp2pnode invite")
	if !strings.Contains(invitation, "looks for this one at /ip4/"+l.address(host)+"/tcp/") || regexp.MustCompile(`/10\.[12]\.0\.1/`).MatchString(invitation) {
		t.Fatalf("want the address in the LAN first, and none of Docker:\n%s", invitation)
	}

	// The node of join cannot open its API, so it ends before it has connected to anybody.
	token := regexp.MustCompile(`lp2p1\S+`).FindString(invitation)
	joiner.begin("lp2pnode join "+token+" --reach=false --api 10.200.0.1:9471", false)
	joiner.sees("To start it again")
	<-joiner.ended
	joiner.begin("lp2pnode --reach=false", false)
	joiner.until(joiner.prefix+"lp2pnode status --json", `"peers": ?1\b`)
}

func TestInvitationToAFoundingShowsItsAddresses(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	dir := t.TempDir()
	all := []*party{loopbackParty(t, "north", dir), loopbackParty(t, "east", dir)}
	all[0].begin(foundingCommand(all[0], all), false)
	all[0].sees(`look for this node at /ip4/127\.`)
}
