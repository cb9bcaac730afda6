package system_test

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestMemberThatWasAwayComesBack follows the advice that a member gets after each kind of absence.
func TestMemberThatWasAwayComesBack(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	operator := newAPIUser(t)
	at := func(p *process, pattern, line string) string {
		t.Helper()
		return operator.run(0, pattern, line+" --data-dir "+p.Dir)
	}
	member := func(name string) *process {
		listen := freeAddr(t)
		announce := strings.Replace(listen, "/ip4/", "/dns4/", 1) // because invitations leave out loopback addresses
		return newProcess(t, name, t.TempDir(), "--listen", listen, "--announce", announce, "--reach=false", "--api-auth", "open")
	}
	invite := func(owner *process) string { return at(owner, `lp2p1\w+`, "invite") }
	join := func(p *process, invitation string) (output string) {
		t.Helper()
		log := &lockedBuffer{}
		api := freeHostPort(t)
		cmd := exec.Command("lp2pnode", append([]string{"join", invitation, "--data-dir", p.Dir, "--api", api, "--mdns=false"}, p.Args...)...)
		cmd.Stdout = log
		cmd.Stderr = log
		startKillable(t, cmd)
		nodetest.Await(t, "a peer of "+p.name, func() bool { return regexp.MustCompile(`"peers":[1-9]`).MatchString(pageAt(api, "/v1/status")) })
		if args, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", cmd.Process.Pid)); err != nil || strings.Contains(string(args), invitation) {
			t.Errorf("the running node shows the arguments %q: %v", args, err)
		}
		sendSignal(t, syscall.SIGTERM, cmd)
		requireExit(t, 0, cmd)
		return log.String()
	}
	addMember := func(owner *process, name string) *process {
		p := member(name)
		join(p, invite(owner))
		p.run()
		return p
	}
	comeBack := func(p, peer *process) *process {
		back := newProcess(t, p.name, p.Dir, append([]string{"--bootstrap", peer.Args[1]}, p.Args...)...)
		back.run()
		return back
	}

	founder, sleeper := member("founder"), member("sleeper")
	operator.run(0, "genesis", "genesis new genesis.json --consensus authority --interval 1s --validator "+founder.Dir)
	founder.Args = append(founder.Args, "--genesis", operator.home+"/genesis.json", "--members-only", "--mine-alone")
	founder.run()
	first := invite(founder)
	join(sleeper, first)
	if out := join(sleeper, first); strings.Contains(out, "joined before") {
		t.Errorf("the same invitation is used again:\n%s", out)
	}

	second := addMember(founder, "second")
	founder.Stop()
	operator.run(1, "answers, but it is not on this node's member list", "doctor --mdns=false --api 127.0.0.1:0 --data-dir "+sleeper.Dir+" --bootstrap "+second.Args[1]+" --listen "+sleeper.Args[1])
	back := comeBack(sleeper, second)
	back.await("a peer by the newer list", func() bool { return back.Status().Peers > 0 })
	back.Stop()

	founder.run()
	owner := addMember(founder, "owner")
	ownerID := owner.Status().PeerID
	at(founder, "", "validator nominate "+ownerID)
	owner.await("the new owner", func() bool { return string(owner.Status().Owner) == ownerID })
	founder.Stop()
	second.Stop()
	back = comeBack(sleeper, owner)
	const reason = "whom this node does not know as the owner"
	back.await("the reason in the log", func() bool { return strings.Contains(back.Log(), reason) })
	awaitPage(t, strings.TrimPrefix(back.API.URL(), "http://"), "/v1/discovery", reason)
	at(back, "(?s)"+reason+".*new invitation", "peers")
	operator.run(1, "(?s)"+reason+".*new invitation", "doctor --mdns=false --data-dir "+back.Dir)
	if back.Status().Peers > 0 {
		t.Error("the node has taken the list of an unknown owner")
	}
	back.Stop()
	if out := join(sleeper, invite(owner)); !strings.Contains(out, "has replaced its member list") {
		t.Errorf("got %s", out)
	}
	sleeper.run()
	sleeper.await("the new owner, without --bootstrap", func() bool {
		status := sleeper.Status()
		return status.Peers > 0 && string(status.Owner) == ownerID
	})

	sleeperID := sleeper.Status().PeerID
	sleeper.Stop()
	at(owner, "", "member remove "+sleeperID)
	const removal = "(?s)a node that is not on its list.*new invitation"
	doctor := "doctor --mdns=false --api 127.0.0.1:0 --data-dir " + sleeper.Dir + " --listen " + sleeper.Args[1]
	operator.run(1, removal, doctor)
	operator.run(1, removal, doctor+" --bootstrap "+owner.Args[1])
	requireRemoval := func(p *process) {
		p.await("the removal in the log", func() bool { return regexp.MustCompile(removal).MatchString(p.Log()) })
		awaitPage(t, strings.TrimPrefix(p.API.URL(), "http://"), "/v1/discovery", "not on its list")
		at(p, removal, "peers")
		operator.run(1, removal, "doctor --mdns=false --data-dir "+p.Dir)
		p.Stop()
	}
	sleeper.run()
	requireRemoval(sleeper)
	requireRemoval(comeBack(sleeper, owner))
	join(sleeper, invite(owner))
	operator.run(0, "admits this node", doctor)
}
