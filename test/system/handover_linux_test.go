package system_test

import (
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestTrialHandsOverOnlyOnATerminal(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	if !ownNetwork(t) {
		return
	}
	serve := func(name string) (joinCommand string) {
		p := loopbackParty(t, name, t.TempDir())
		p.output("lp2pnode genesis new genesis.json --chain-id " + name)
		p.begin("lp2pnode --mine=false --genesis genesis.json", false)
		p.sees("To see the chain")
		return "lp2pnode join --mine=false " + p.listen
	}
	joinFirst := serve("first")
	joinSecond := serve("second")
	user := loopbackParty(t, "user", t.TempDir())
	types := func(line, want, wantDefault string) {
		t.Helper()
		user.begin(line, true)
		user.sees(want)
		user.killCommand()
		user.says("lp2pnode chain list", 0, "(?m)^"+wantDefault+` \* `)
	}
	const removeJoined = "rm -r " + defaultData + "-*"
	const suggestion = `still the trial.*lp2pnode chain use \S+lp2pnode-\w{8}`
	const startCommand = `lp2pnode --data-dir \S+lp2pnode-\w{8}`

	user.begin("lp2pnode --mine=false", false)
	user.sees("To see the chain")
	user.killCommand()
	types(joinFirst, `(?s)Your default is now chain first .*`+startCommand, "first")
	types(joinFirst, startCommand, "first")

	t.Log("a second open chain does not displace the first, even if a time-out has chosen the trial")
	user.output("touch " + defaultData + "/provisional.txt")
	types(joinSecond, startCommand, "first")
	user.output("rm " + defaultData + "/provisional.txt")

	t.Log("a script keeps the trial, although the same directory has been the default before")
	for _, redirection := range []string{" </dev/null", " >out", " --json >out"} {
		user.output(removeJoined)
		types(joinFirst+redirection, suggestion, "lan")
	}
	types(joinFirst, startCommand, "lan") // The chain is not new any more.
}
