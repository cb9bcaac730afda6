package system_test

import (
	"bytes"
	"crypto/ed25519"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// foundWithRules1 is foundLedger for north, east, south and west, who decline rules 2.
func foundWithRules1(t *testing.T) (all []*party) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"north", "east", "south", "west"} {
		all = append(all, loopbackParty(t, name, dir))
	}
	all[0].begin(foundingCommand(all[0], all)+" --rules 1", false)
	all[0].sees(invitationOnScreen)
	for _, p := range all[1:] {
		p.begin(foundingCommand(p, all)+" --rules 1", false)
	}
	confirmAll(all)
	return all
}

func TestLedgerAdoptsUnderLoad(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	all := foundWithRules1(t)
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
	for i, p := range all {
		p.killCommand()
		nodes = append(nodes, newProcess(t, p.name, dirOf(p), "--api-auth=open", "--listen", p.listen))
		nodes[i].run()
		apis[i].Store(nodes[i].API)
		p.set("LP2P_API", nodes[i].API.URL())
	}
	follower.run()
	everybody := append(nodes[:len(nodes):len(nodes)], follower)
	var final finalBlocks
	final.follow(t, everybody)
	finish := recordSteadily(t, rules, apis)
	awaitFinal(t, nodes[0].status().Height, everybody...)

	m := &manual{t: t, values: map[string]string{}, typed: map[string]bool{}}
	check, adopt := m.line("upgrading", "adopt 2 --check"), m.line("upgrading", "adopt 2$")
	north.says(adopt, 0, `(?s)cannot be undone.*You have signed`)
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

	awaitFinal(t, nodes[0].status().Height, everybody...)
	accepted := finish()
	for _, p := range everybody {
		p.requireFinalOnce(accepted)
	}
	requireHonest(t, everybody...)
	t.Logf("%d records, each once in %d final blocks", len(accepted), final.highest())
	releases.Each(t, releases.Newest(), func(t *testing.T, release string) {
		outsider := newParty(t, "outsider", north.dir, "LP2P_API=off")
		verify := strings.Join([]string{releasedProgram(t, release), "verify --from east --genesis", genesis}, " ")
		outsider.says(verify+" before.json --file report.pdf", 0, "^VALID: report.pdf .*, from east\n")
		outsider.says(verify+" after.json --file later.pdf", 0, "^VALID: later.pdf .*, from east\n")
	})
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
