package system_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// firstHour are the pages that TestFirstHourInOneHome follows. TestOwnChainTutorialAsWritten has the programs of ownChainPage.
var firstHour = []string{"README.md", "docs/first-network.md", ownChainPage, "docs/consortium.md", "docs/faq.md"}

// TestFirstHourInOneHome follows the pages in the order in which people read them. Each machine keeps
// its home directory, so north and east found the ledger beside their trials and other open chains.
func TestFirstHourInOneHome(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	if !ownNetwork(t) {
		return
	}
	r := newReader(t)
	north := newParty(t, "north", r.dir, "HOME="+filepath.Join(r.dir, "home"), "LP2P_ANNOUNCE=/ip4/127.0.0.1/tcp/9470")
	east := loopbackParty(t, "east", t.TempDir())
	r.peerHome = east.home
	for _, page := range firstHour[:2] {
		if ran := r.follow(page); ran < 5 {
			t.Errorf("%s: only %d commands were found", page, ran)
		}
	}
	r.start("lp2pnode --genesis lan.json")
	north.says("lp2pnode found union --organisation north --with east", 1, `^[^\n]*pass --api HOST:PORT\); [^\n]*pass --listen \S+\)\n$`)
	r.stop()

	u := &tutorial{manual: &manual{t: t, values: map[string]string{}, typed: map[string]bool{}}}
	u.visitCluster(north, east)
	r.runPlainNodeOfOwnChain()
	u.all = []*party{north, east, loopbackParty(t, "south", t.TempDir()), loopbackParty(t, "west", t.TempDir())}
	for _, c := range documentedCommands(t, "README.md") {
		if regexp.MustCompile(`^lp2pnode (found|join) `).MatchString(c.line) && !slices.Contains(u.commands("consortium"), c.line) {
			t.Errorf("the README has %q, but the tutorial does not", c.line)
		}
	}
	u.found()
	ledger := u.useLedger()
	anna := newParty(t, "Anna", t.TempDir())
	u.admitClerk("localhost", "DNS", newParty(t, "administrator", t.TempDir()), anna)
	u.requireLedgerAsDefault()
	anna.says("lp2pnode record --text rebooted --key anna --receipt rebooted.json", 0, "wrote rebooted.json")
	anna.says("lp2pnode verify rebooted.json --text rebooted --from north", 0, "(?m)^VALID")
	u.requireClearChoices(ledger)
	u.restoreNorth(ledger)
	u.syncEastFromItsKey()
	for _, line := range u.commands("consortium") {
		if !u.typed[line] {
			t.Errorf("this test does not run %q", line)
		}
	}

	t.Log("the FAQ resets the trial")
	north.killCommand()
	trial := r.field("lp2pnode validator address --data-dir "+defaultData, "address")
	r.follow("docs/faq.md")
	if r.status("").PeerID == trial {
		t.Error("the node has the key of the old trial")
	}
	r.stop()
}

// usingNotice matches the line with which a command says which of several chains or keys it has taken.
var usingNotice = regexp.MustCompile(`(?m)^Using `)

func (u *tutorial) types(p *party, command, want string) {
	u.t.Helper()
	line := u.line("consortium", command)
	out := p.output(p.prefix + line + " 2>&1")
	if !regexp.MustCompile(want).MatchString(out) || usingNotice.MatchString(out) {
		u.t.Fatalf("%s: want %q and no notice of a chain or a key, got:\n%s", line, want, out)
	}
}

// findDirectory reads the placeholder DIR from the output of status, as the tutorial says.
func (u *tutorial) findDirectory(p *party) string {
	u.t.Helper()
	out := p.output(p.prefix + u.line("consortium", "^lp2pnode status$"))
	found := regexp.MustCompile(`(?m)^data +(.+)$`).FindStringSubmatch(out)
	if found == nil {
		u.t.Fatalf("status names no data directory:\n%s", out)
	}
	u.values["DIR"] = found[1]
	return found[1]
}

// visitCluster lets the cluster's own machine and another one join the miners, whose chain then is their default. One
// node with the miners' parameters stands in for the containers.
func (u *tutorial) visitCluster(host, other *party) {
	cluster := newParty(u.t, "the cluster", u.t.TempDir(), "LP2P_API=off", "LP2P_LISTEN=/ip4/127.0.0.1/tcp/9480")
	cluster.output("lp2pnode genesis new miners.json --chain-id miners --interval 5s --difficulty 30000")
	cluster.begin("lp2pnode --genesis miners.json --max-hashrate 2000", false)
	cluster.sees("/tcp/9480")
	host.begin(u.line("first-network", "^lp2pnode join 127.0.0.1:9480"), true)
	other.begin(strings.Replace(u.line("first-network", "^lp2pnode join 192.0.2.7:9480"), "192.0.2.7", "127.0.0.1", 1), true)
	for _, p := range []*party{host, other} {
		p.sees(`(?s)Your default is now chain miners .*To see the chain`)
		p.killCommand()
	}
	cluster.killCommand()
}

// useLedger types the steps after the founding on north, and returns its data directory.
func (u *tutorial) useLedger() string {
	north := u.all[0]
	for _, p := range u.all {
		p.sees(writerOnScreen)
	}
	for _, p := range u.all[:2] {
		if !regexp.MustCompile(`Your default is now chain union .*chain use miners\.`).MatchString(p.screen.String()) {
			u.t.Fatalf("the ledger has not replaced the miners as the default of %s", p.name)
		}
	}
	north.sees(`(?s)lp2pnode --data-dir \S+-union.*--receipt FILE.json\r?\n`)
	u.types(north, "validator list", "west")
	u.types(north, "^lp2pnode status$", "chain +union")
	u.types(north, "record report.pdf", "from +north")
	ledger := u.findDirectory(north)
	u.types(north, "genesis.json union.json", "")
	u.types(newParty(u.t, "outsider", north.dir, "LP2P_API=off"), "verify ", "^VALID: report.pdf .*, from north\n")
	north.says(u.line("consortium", "key new archive")+" --no-passphrase", 0, regexp.QuoteMeta(ledger+"/keys/archive.json"))
	u.types(north, "writer add", "a writer of north")
	u.types(north, "node.key.copy", "")
	u.types(north, "key export admin", "wrote admin.age")
	u.types(north, "backup ~", "has chain union")
	u.types(north, "^curl", "")
	return ledger
}

// requireLedgerAsDefault kills all nodes, restarts them with the README's plain command, and finds north's validator voting.
func (u *tutorial) requireLedgerAsDefault() {
	north := u.all[0]
	for _, p := range u.all {
		p.killCommand()
	}
	for _, p := range u.all {
		p.begin("lp2pnode", false)
		p.sees(`(?s)chain +union .*To see the chain`)
	}
	u.types(north, "^lp2pnode status$", "chain +union")
	north.until("lp2pnode validator list", `north +1 of 4 +this node +\d+s ago`)
}

// requireClearChoices undoes the handover, stops north's validator, and tries commands that could mean either chain.
func (u *tutorial) requireClearChoices(ledger string) {
	north, flag := u.all[0], "--data-dir "+regexp.QuoteMeta(ledger)
	north.output("lp2pnode chain use --none && lp2pnode chain forget miners && lp2pnode chain forget sensors")
	north.says("lp2pnode doctor || true", 0, "^Using chain union in ") // it may report a problem of this machine
	north.killCommand()                                                // which leaves node.json behind
	north.says("lp2pnode chain rollback 0", 2, flag+" for chain union, or --data-dir .* for chain lan\n$")
	north.says("lp2pnode validator address", 2, flag+" for chain union, or --data-dir .* for chain lan\n$")

	north.begin("lp2pnode --mine=false", false)
	north.sees(`(?s)also has chain union.*lp2pnode ` + flag + `\n.*To see the chain`)
	// On a busy machine, warnings of a node without peers come before the result.
	north.says("lp2pnode record --text trial --wait=false", 0, "(?s)^Using chain lan in .*\ntransaction")
	north.killCommand()

	north.begin("lp2pnode --api 127.0.0.1:9671 --data-dir "+ledger, false)
	north.sees("To see the chain")
	north.says("lp2pnode status", 0, "^Using chain union in ")
	north.says("lp2pnode verify union-report.json --file report.pdf", 0, "(?m)^VALID")
	trial := newParty(u.t, "north's trial", north.dir, "HOME="+filepath.Join(north.dir, "home"))
	trial.begin("lp2pnode --mine=false --api 127.0.0.1:9771 --listen /ip4/127.0.0.1/tcp/9770", false)
	trial.sees("To see the chain")
	north.says("lp2pnode status", 2, "several nodes are running.* for chain lan, or "+flag+" for chain union\n$")
	trial.killCommand()
}

// restoreNorth destroys north's data directory, and restores it from the copies of step 4.
func (u *tutorial) restoreNorth(ledger string) {
	north, east, south := u.all[0], u.all[1], u.all[2]
	address := north.field("lp2pnode status", "peer_id")
	north.killCommand()
	if err := os.RemoveAll(ledger); err != nil {
		u.t.Fatal(err)
	}
	u.values["north.example.org,east.example.org"] = east.listen + "," + south.listen
	north.output(u.line("validators", "^lp2pnode restore "))
	north.output(u.line("validators", "^cp -p node.key.copy"))
	north.begin(u.line("validators", "--bootstrap north.example.org,east.example.org$"), false)
	north.sees(`(?s)peer id +` + address + `.*To see the chain`)
	delete(u.values, "north.example.org,east.example.org")
}

// syncEastFromItsKey restores east without a backup. While east is away, a record needs north's vote.
func (u *tutorial) syncEastFromItsKey() {
	east, south := u.all[1], u.all[2]
	ledger := u.findDirectory(east)
	if !strings.HasSuffix(ledger, "lp2pnode-union") {
		u.t.Errorf("want east's ledger beside its trial chain, got %s", ledger)
	}
	u.types(east, "genesis.json union.json", "")
	u.types(east, "node.key.copy", "")
	south.says("lp2pnode record --text 'north is back' --wait", 0, "recorded")
	east.killCommand()
	south.says("lp2pnode record --text 'north votes' --wait", 0, "recorded")

	east.output("rm -r " + ledger + " && mkdir ~/union && cp -p node.key.copy ~/union/node.key")
	u.values["north.example.org"] = "127.0.0.1"
	east.begin(u.line("consortium", "--bootstrap"), false)
	east.sees("has become a member")
}
