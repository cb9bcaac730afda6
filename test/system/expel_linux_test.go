package system_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// foundFour founds a ledger of four, and waits until each node knows all the others.
func foundFour(t *testing.T) (all []*party, address map[*party]string) {
	all, address = foundLedger(t, "north", "east", "south", "west"), map[*party]string{}
	for _, p := range all {
		address[p] = strings.TrimSpace(p.output("lp2pnode validator address"))
		p.until("lp2pnode peers", `(?s)( connected .*){3}`)
	}
	return all, address
}

// checkGone checks that nothing is left of a member, and that it gets no further record.
func checkGone(leaver *party, address string, staying []*party) {
	t := leaver.t
	t.Helper()
	for _, p := range staying {
		p.until("lp2pnode member list | grep -c "+address, `^0\n`)
		p.until("lp2pnode validator list | grep -c "+address, `^0\n`)
		if out, _ := p.shell(t.Context(), "lp2pnode doctor").CombinedOutput(); regexp.MustCompile(`(?m)^members `).Match(out) {
			t.Errorf("%s: doctor finds something left:\n%s", p.name, out)
		}
	}
	leaver.until("lp2pnode status --json", `"peers": ?0\b`)
	staying[0].output("echo secret >secret && lp2pnode record secret --wait")
	leaver.says("lp2pnode find secret", 1, "")
}

func TestMemberLeavesWithOneCommandForEachVoter(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	m := &manual{t: t, values: map[string]string{"fifth": "west"}, typed: map[string]bool{}}
	all, address := foundFour(t)
	north, east, south, west := all[0], all[1], all[2], all[3]
	expel := m.line("validators", "lp2pnode expel")
	east.says("lp2pnode member list", 0, address[north]+`  owner  north\n`)
	north.says("lp2pnode expel wets", 1, "no organisation wets.*west")
	north.says(expel+" --node "+address[east], 1, "is the node of east, not of west")
	south.says("lp2pnode expel north", 0, "own the network: 1 of 3")
	south.says("lp2pnode validator withdraw west", 1, "no open vote on west, only to remove north")
	south.says(m.line("validators", "validator withdraw"), 0, `withdrawn your vote to remove north\.\n.*vote to remove `+address[north]+`\.\n.*no longer scheduled`)
	south.says("(lp2pnode validator list; lp2pnode organisation list; lp2pnode member list) | grep -ciE 'proposal|open vote|expel'", 1, `^0\n`)
	south.says("lp2pnode validator withdraw", 0, "nothing to withdraw")
	east.says("lp2pnode validator propose --power 999999999 "+address[south], 2, "placeholder of a withdrawn vote")
	north.output("lp2pnode token add auditor")
	north.says(expel, 0, `(?s)remove west: 1 of 3 .*remove the validator \w+ \(west\): 1 of 3 .*stays a validator and a member.*1 reading token`)
	north.says(expel, 0, "voted already")
	north.killCommand() // the owner's node remembers the removal
	// A node on loopback makes no invitations, so it gets a stored one, whose ID may be any address.
	invitation := address[south]
	north.output(`echo '[{"id":"` + invitation + `","until":"2200-01-01T00:00:00Z","uses":1}]' >` + defaultData + "/invitations.json")
	north.begin("lp2pnode", false)
	north.until("lp2pnode peers", `(?s)( connected .*){3}`)
	north.says(expel, 0, `(?s)tolerate no failure.*open invitation \(`+invitation)
	east.until("lp2pnode status", "(?s)waits for this node's operator, to remove west.*lp2pnode expel west")
	east.says("lp2pnode expel south", 0, "remove south: 1 of 3 needed") // a slip, which the next vote replaces
	east.says(expel, 0, "(?s)replaces your open vote to remove south.*2 of 3 needed")
	east.says("lp2pnode member list | grep south | grep -c expel", 1, `^0\n`)
	south.says(expel, 0, "west is removed")
	north.until("lp2pnode doctor", `members .*open invitation \(`+invitation)
	north.output("lp2pnode invite revoke " + invitation)
	checkGone(west, address[west], all[:3])
	west.says("lp2pnode doctor", 1, "this node's organisation west was removed")
	west.says("lp2pnode doctor", 1, "doctor: 1 problem") // and no advice about the network
	east.says(expel+" --json", 0, `"done": ?true`)
	east.says("lp2pnode expel "+address[west], 0, "nothing to do")
	east.until(m.line("validators", "lp2pnode doctor")+" && echo healthy", "healthy\n$")
}

func TestFounderLeavesWithOneCommandForEachVoter(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	all, address := foundFour(t)
	north, staying := all[0], all[1:]
	// The next owner votes first, so its node has to remove the founder later by itself.
	slices.SortFunc(staying, func(a, b *party) int { return strings.Compare(address[a], address[b]) })
	north.output("lp2pnode organisation remove east --wait") // which must not hold up the others
	for _, p := range staying {
		p.says("lp2pnode expel north", 0, address[staying[0]]+` \(\w+\) (own|as the owner of) the network`)
	}
	checkGone(north, address[north], staying)
	staying[1].says("lp2pnode member list", 0, address[staying[0]]+"  owner")
	staying[1].says("lp2pnode invite", 1, `only the owner .*`+address[staying[0]]+` \(`+staying[0].name+`\)`)
}

func TestSingleVotesAndDoctorNameWhatIsLeftOfAMember(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	all, address := foundFour(t)
	north, east, south, west := all[0], all[1], all[2], all[3]
	for _, step := range []struct{ command, left string }{
		{"lp2pnode organisation remove north --wait", "a validator, a member and the owner"},
		{"lp2pnode validator propose --power 0 --wait " + address[north], "a member and the owner"},
	} {
		east.output(step.command)
		south.output(step.command)
		west.says(step.command, 0, "warning: north is removed, but its node "+address[north]+" is still "+step.left+".*run lp2pnode expel north on each validator")
		east.until("lp2pnode doctor; echo status $?", `(?s)members +problem +north is removed, .* is still `+step.left+".*fix: +run lp2pnode expel north.*status 1")
	}
	for _, p := range all[1:] {
		p.output("lp2pnode expel north --owner " + address[west])
	}
	checkGone(north, address[north], all[1:])
	east.says("lp2pnode member list", 0, address[west]+"  owner")
}

func TestDoctorNamesAFormerValidatorThatWasNoFounder(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	all, _ := foundFour(t)
	later := strings.TrimSpace(all[0].output("lp2pnode validator address --data-dir later"))
	all[0].output("lp2pnode member add " + later)
	for _, p := range all[:3] {
		p.output("lp2pnode validator propose --wait " + later)
	}
	for _, p := range all {
		p.until("lp2pnode validator list --json", `"address": ?"`+later)
		p.output("lp2pnode validator propose --power 0 --wait " + later)
	}
	all[1].until("lp2pnode doctor", later+" is no longer a validator, but still a member")
}
