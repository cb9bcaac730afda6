package system_test

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/deploy/internal/releases"
	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// lastWithSlotsOnly is the last release that knows only rules 1.
const lastWithSlotsOnly = "2234fc0"

// useProgram makes the party's lp2pnode another program, or the current one for "".
func (p *party) useProgram(path string) {
	if path == "" {
		p.set("PATH", os.Getenv("PATH"))
		return
	}
	p.set("PATH", filepath.Dir(path)+string(filepath.ListSeparator)+os.Getenv("PATH"))
}

// foundWith is foundLedger with a program for each of north, east, south and west that takes part.
func foundWith(t *testing.T, programs ...string) (all []*party) {
	t.Helper()
	dir := t.TempDir()
	for i, program := range programs {
		all = append(all, loopbackParty(t, []string{"north", "east", "south", "west"}[i], dir))
		all[i].useProgram(program)
	}
	all[0].begin(foundingCommand(all[0], all), false)
	all[0].sees(invitationOnScreen)
	for _, p := range all[1:] {
		p.begin(foundingCommand(p, all), false)
	}
	confirmAll(all)
	return all
}

func TestFoundingWithAnEarlierReleaseKeepsItsRules(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	old := releasedProgram(t, lastWithSlotsOnly)
	for current, programs := range [][]string{{"", old}, {old, ""}} {
		all := foundWith(t, programs...)
		all[current].sees("the ledger keeps rules 1.*" + all[1-current].name + " runs a release without rules 2")
		all[current].says("lp2pnode validator adopt 2 --check", 0, `(?s)TOO OLD.*Rules 1 are in force, and this node offers no signature`)
		all[1-current].output("lp2pnode record --text founded --wait")
		for _, p := range all {
			p.killCommand()
		}
	}
}

// TestLedgerOfAReleaseIsUpgradedAndAdoptsUnderLoad replaces the validators' binaries one by one, and that
// of a follower only after the adoption.
func TestLedgerOfAReleaseIsUpgradedAndAdoptsUnderLoad(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	old := releasedProgram(t, lastWithSlotsOnly)
	all := foundWith(t, old, old, old, old)
	north, east, south, west := all[0], all[1], all[2], all[3]
	dirOf := func(p *party) string { return filepath.Join(p.home, ".local/share/lp2pnode") }
	genesis := filepath.Join(dirOf(north), "genesis.json")
	rules := rulesOf(t, genesis)
	follower := newProcess(t, "follower", t.TempDir(), "--genesis", genesis, "--api-auth=open", "--name", "reader", "--bootstrap", north.listen+","+east.listen)
	north.output("lp2pnode member add $(lp2pnode validator address --data-dir " + follower.Dir + ")")
	for i, p := range all { // the keys of recordSteadily
		p.output("lp2pnode writer add --key admin --wait " + rules.SignWriterRequest(p.name, bytes.Repeat([]byte{byte(i + 1)}, ed25519.SeedSize)).String())
	}
	east.output("echo a report > report.pdf && lp2pnode record report.pdf --receipt before.json")

	var nodes []*process
	apis := make([]atomic.Pointer[client.Client], len(all))
	run := func(i int, program string) {
		nodes[i].Program = []string{program}
		nodes[i].run()
		apis[i].Store(nodes[i].API)
		all[i].set("LP2P_API", nodes[i].API.URL())
	}
	for i, p := range all {
		p.killCommand()
		p.useProgram("")
		nodes = append(nodes, newProcess(t, p.name, dirOf(p), "--api-auth=open", "--listen", p.listen))
		run(i, old)
	}
	follower.Program = []string{old}
	follower.run()
	everybody := append(nodes[:len(nodes):len(nodes)], follower)
	var final finalBlocks
	final.follow(t, everybody)
	finish := recordSteadily(t, rules, apis)
	awaitFinal(t, nodes[0].status().Height, everybody...)

	t.Log("the validators are upgraded")
	m := &manual{t: t, values: map[string]string{}, typed: map[string]bool{}}
	check, adopt := m.line("upgrading", "adopt 2 --check"), m.line("upgrading", "adopt 2$")
	north.says(adopt, 1, "upgrade it and restart it first")
	for i, p := range nodes {
		requireNoPenalty(t, everybody...)
		requireHonest(t, everybody...)
		p.Stop()
		other := nodes[(i+1)%len(nodes)]
		awaitFinal(t, other.status().Height, other)
		run(i, "lp2pnode")
		awaitFinal(t, other.status().Height, everybody...)
		if i == 0 { // an early signature does the others no harm
			north.until(check, `(?s)(TOO OLD.*){4}`)
			north.says(adopt, 0, `(?s)cannot be undone.*\(reader\) is too old.*You have signed, and rules 1 stay in force.*pass --quorum`)
		}
	}
	t.Log("they adopt")
	east.says(adopt, 0, "You have signed")
	east.says(adopt+" --withdraw", 0, "offers no signature")
	south.says(adopt, 0, "You have signed")
	west.until(check, `(?s)(yes +signed.*){2}`)
	west.says(adopt, 0, "keeps waiting for east.* to sign")
	awaitFinal(t, nodes[0].status().Height, everybody...)
	requireNoPenalty(t, everybody...)
	north.says("lp2pnode status", 0, `(?m)^rules +1$`)
	east.output(adopt)
	for _, p := range all {
		p.until("lp2pnode validator list", "Rules 2 are in force")
	}
	east.says(adopt+" --withdraw", 1, "too late")
	east.output("echo more >> later.pdf && lp2pnode record later.pdf --receipt after.json")

	t.Log("the release records, and its page verifies")
	south.output("echo still >> old.pdf && " + old + " record old.pdf --receipt old.json")
	south.says(old+" verify old.json --file old.pdf --from south", 0, "^VALID: old.pdf ")
	t.Run("page", func(t *testing.T) {
		requireValidInReleasedPage(t, lastWithSlotsOnly, genesis, filepath.Join(north.dir, "after.json"), filepath.Join(north.dir, "later.pdf"))
	})

	t.Log("the follower is upgraded")
	follower.await("a block that its release refuses", func() bool { return follower.countsAny(`="(reject|penalized|offended|banned)"`) != nil })
	follower.Stop()
	follower.Program = []string{"lp2pnode"}
	follower.run()
	awaitFinal(t, nodes[0].status().Height, everybody...)
	accepted := finish()
	for _, p := range everybody {
		p.requireFinalOnce(accepted)
	}
	requireHonest(t, everybody...)
	t.Logf("%d records, each once in %d final blocks", len(accepted), final.highest())

	for _, p := range everybody {
		p.Stop()
	}
	before := contents(t, follower.Dir)
	north.says(fmt.Sprintf("%s --data-dir %s --api off --listen /ip4/127.0.0.1/tcp/0", old, follower.Dir), 1, `^[^\n]*has format \d+, this version reads format[^\n]*\n$`)
	if !maps.Equal(before, contents(t, follower.Dir)) {
		t.Error("the release has changed the directory that it refuses")
	}
	releases.Each(t, "868503c", func(t *testing.T, release string) {
		outsider := newParty(t, "outsider", north.dir, "LP2P_API=off")
		verify := strings.Join([]string{releasedProgram(t, release), "verify --from east --genesis", genesis}, " ")
		outsider.says(verify+" before.json --file report.pdf", 0, "^VALID: report.pdf .*, from east\n")
		outsider.says(verify+" after.json --file later.pdf", 0, "^VALID: later.pdf .*, from east\n")
	})
}

// requireValidInReleasedPage runs the modules of a release's offline verifier in Node.js.
func requireValidInReleasedPage(t *testing.T, release, genesis, receipt, file string) {
	if _, err := exec.LookPath("node"); err != nil {
		t.Skipf("NOT TESTED: %v", err)
	}
	question, err := json.Marshal(map[string]string{"genesis": genesis, "receipt": receipt, "path": file})
	if err != nil {
		t.Fatal(err)
	}
	const script = `git archive "$0" api/web/page | tar -x -C "$1" && cp package.json "$1" &&
		cp -r api/web/tests "$1"/api/web && node "$1"/api/web/tests/judge.js`
	judge := exec.CommandContext(t.Context(), "sh", "-c", script, release, t.TempDir())
	judge.Dir, judge.Stdin = "../..", bytes.NewReader(question)
	out, err := judge.CombinedOutput()
	if err != nil || !strings.Contains(string(out), `"line":"VALID: `) {
		t.Errorf("want the verdict VALID, got %v: %s", err, out)
	}
}

// adoptRules2 has each of the validators consent to rules 2 as its operator would, and waits until they are in force.
func adoptRules2(t testing.TB, validators []*process) {
	t.Helper()
	for _, p := range validators {
		p.await("all peers", func() bool {
			s, err := p.API.Status(t.Context())
			return err == nil && s.Peers == len(validators)-1
		})
		command(t, "validator", "adopt", "2", "--data-dir", p.Dir)
	}
	validators[0].await("rules 2", func() bool {
		s, err := validators[0].API.Status(t.Context())
		return err == nil && s.Rules == chain.PairRules
	})
}
