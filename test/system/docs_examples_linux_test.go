package system_test

import (
	"regexp"
	"strings"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// readings are the pages that TestDocumentedCommands follows. The examples of a later page go
// on with the chain of the first. A heading after # selects one section of a page.
var readings = [][]string{
	{"docs/install.md", "docs/by-hand.md#A mined chain", "docs/keys.md", "docs/networks.md", "docs/backups.md", "docs/repair.md", "docs/monitoring.md"},
	{"docs/mining.md"},
	{"docs/classroom.md"},
	{"docs/by-hand.md#A permissioned ledger", "docs/directories.md"},
	{"docs/archives.md", "docs/logs.md", "docs/searching.md", "docs/recording.md"},
	{"docs/verifying.md"},
	{"docs/witnesses.md"},
	{"docs/auditing.md"},
	{"docs/access.md", "docs/defence.md", "docs/configuration.md", "docs/errors.md"},
}

// procedures are the pages that need several validators. TestValidatorProceduresAsWritten, TestSuccessionAsWritten and
// TestLifeOfOrganisationsAsWritten fail if they leave out a command of these.
var procedures = []string{"docs/ending.md", "docs/organisations.md", "docs/recovery.md", "docs/validators.md"}

// notRun matches the commands that TestDocumentedCommands leaves out.
var notRun = regexp.MustCompile(strings.Join([]string{
	`^(go|sudo|systemctl|journalctl|docker|docker-compose) `, // tests in deploy run the containers and the unit
	`^curl .*https://`, `^sh install\.sh`, // TestReleaseInstalls
	`^lp2pnode (found |join lp2pf1)`, `^lp2pnode --name south`, // TestFirstHourInOneHome, TestTutorialAdmitsAFifthOrganisation
	`^lp2pnode .*:9480`,            // TestClusterOfContainers
	`^LP2P_CONFIG=\S+$`,            // a line of /etc/default/lp2pnode, not a command
	`^curl .*:8080/`,               // the tests of examples/registry, TestApplicationOnItsPageWorks
	`^curl .*:9474/v1/records`,     // TestPagesRecordByServe
	`^npm install `,                // TestProgramsVerifyReceiptsAsWritten
	`^lp2pnode validator nominate`, // TestValidatorProceduresAsWritten
	`^lp2pnode validator adopt`,    // TestLedgerOfAReleaseIsUpgradedAndAdoptsUnderLoad
	`validator\.key|--node-key-agent|export --node-key|^rm \S+/node\.key`, // TestLedgerWithNodeKeysInAgents, TestNodeKeyMovesToAnAgentThatHangsAndReturns
	`journal-\*`,                      // TestJournalIsRecorded
	`^psql |postgresql-(\*|recorded)`, // TestPostgreSQLIsRecorded
	`clerk`,                           // TestSSHAgentSignsRecordsAndOrders
	`^git clone REPOSITORY `,          // the tests run in a clone
}, "|"))

// examples replaces the placeholders in the documented commands. It also makes the chains
// fast.
var examples = strings.NewReplacer(
	"2026-03 --until 2026-03", "$SINCE --until $UNTIL", " KEY ", " $KEY ",
	" HASH", " $HASH", " ID ", " $ID ", "/ID/", "/'$ID'/", "TO AMOUNT", "default 1", "PEER", "$PEER", "send ADDRESS", "send $NODE",
	"lp2p1…", "$INVITATION", " 12D3KooW…", " $PEER", "some-program", "seq 3",
	"config check FILE", "config check node.toml", "/mnt/large/", "~/large/",
	"/ip4/192.0.2.7/tcp/9470/p2p/12D3KooW…", "/ip4/127.0.0.1/tcp/9470/p2p/$NODE",
	"/dns4/ledger.example.org/tcp/9470", "/ip4/127.0.0.1/tcp/9470",
	"/dns4/p2p.example.org/tcp/443/wss", "/ip4/127.0.0.1/tcp/9472/ws", // without the proxy
	"--chain-id our-lab", "--chain-id our-lab --interval 500ms --difficulty 2000",
	"--chain-id class --difficulty 1000000", "--chain-id class --interval 500ms --difficulty 20000",
	"--chain-id term", "--chain-id term --interval 500ms --difficulty 2000",
	"--validator NORTH --validator EAST --validator SOUTH --validator WEST", "--validator ~/union",
	"north=ADMIN1,east=ADMIN2,south=ADMIN3,west=ADMIN4", "north=$(lp2pnode key list | grep ^admin | grep -o '12D3KooW[^ ]*')",
)

// needsNoPassphrase reports whether a command creates a key that the test may leave unencrypted, because
// each use of a passphrase takes a second. The tier long encrypts them all.
func needsNoPassphrase(page, line string) bool {
	createsKey := regexp.MustCompile(`^lp2pnode key (new|import)( [\w~./]+)*$`).MatchString(line)
	return createsKey && page != "README.md" && page != "docs/keys.md" && !tier.Asked(tier.Long)
}

// prepare does what the text of the pages assumes before a command.
func (r *reader) prepare(page, line string) {
	r.t.Helper()
	switch has := func(part string) bool { return strings.Contains(line, part) }; {
	case page == "docs/witnesses.md":
		r.prepareWitnesses(line)
	case page == "docs/auditing.md":
		r.prepareAuditing()
	case page == "docs/verifying.md" && has("--predecessor"):
		r.output("lp2pnode genesis new union-2027.json --chain-id union-2027")
	case page == "docs/verifying.md":
		r.prepareVerifying(line)
	case page == "docs/faq.md" && has("mv "):
		r.stop()
	case page == "docs/access.md" && has("token add"):
		r.start("lp2pnode --genesis lan.json")
	case has("--tls-cert fullchain.pem"):
		r.output("openssl req -x509 -newkey ed25519 -nodes -keyout privkey.pem -out fullchain.pem" +
			" -subj /CN=ledger.example.org -addext subjectAltName=DNS:ledger.example.org")
	case page == "docs/defence.md" && has("ban add"):
		r.join("lp2pnode --genesis lan.json --bootstrap 127.0.0.1:9470")
	case has("chain forget ~/restore-drill"):
		r.start("lp2pnode --genesis lan.json --data-dir ~/restore-drill")
		r.stop()
	case has("mv ~/our-lab /mnt/large/"):
		r.start("lp2pnode --genesis lan.json --data-dir ~/our-lab")
		r.stop()
		r.output("mkdir ~/large")
	case has("config check FILE"):
		r.output("cp lan.json our-lab.json")
	case has("--bootstrap /ip4/192.0.2.7/"):
		r.start("lp2pnode --genesis lan.json")
		r.set("NODE", r.status("").PeerID)
	case has("lp2pnode invite "):
		r.start("lp2pnode --data-dir ~/our-lab --announce /dns4/localhost/tcp/9470") // it counts as an address for others
	case has("lp2pnode join "):
		r.set("INVITATION", regexp.MustCompile(`lp2p1\S+`).FindString(r.printed))
	case has("lp2pnode member remove "):
		r.output("lp2pnode member add $PEER")
	case has("/tcp/9472/ws"):
		r.stop()
		r.output("rm -f ~/our-lab/{members,group}.json") // it leaves the group, so that the next node may connect
	case has("lp2pnode send ADDRESS"):
		r.set("NODE", r.status("").PeerID)
	case page == "docs/classroom.md" && line == "lp2pnode forks":
		r.forkAndHeal()
	case has("lab run lesson.toml"):
		r.output(`printf 'nodes = 3\n[[step]]\nwait = "1s"\ndo = "split"\n' > lesson.toml`)
	case has("/ID/receipt"):
		r.startValidator("genesis.json")
		r.set("ID", r.field("lp2pnode record report.pdf", "id"))
	case has("lp2pnode record minutes --receipt "):
		r.startValidator("union.json")
		r.output("mkdir -p minutes/2024 archive && echo agreed | tee minutes/2024/{march,may}.txt march.txt archive/a.txt")
	case has("lp2pnode find report.pdf"):
		r.output("lp2pnode record report.pdf")
	case has("lp2pnode record --resume ID"):
		r.set("ID", r.field("lp2pnode record --text resumed --wait=false", "id"))
	case has("lp2pnode record --replace ID"):
		r.start("lp2pnode --genesis union.json --mine=false")
		r.set("ID", r.field("lp2pnode record --text replaced --wait=false", "id"))
	}
}

// startValidator starts the only validator of a new chain, on which the default key has units.
func (r *reader) startValidator(genesis string) {
	r.t.Helper()
	r.output("lp2pnode genesis new " + genesis + " --chain-id union --consensus authority --interval 200ms --validator " + defaultData +
		" --allocate " + r.field("lp2pnode key new --no-passphrase", "address") + "=100")
	r.start("lp2pnode --genesis " + genesis)
}

// forkAndHeal does what the lesson does with Wi-Fi: it separates two nodes until each has its own
// blocks, and waits until one of them has switched to the other's branch.
func (r *reader) forkAndHeal() {
	r.t.Helper()
	r.join("lp2pnode --name desk-8 --genesis lan.json --bootstrap 127.0.0.1:9470")
	r.output("lp2pnode ban add $PEER")
	nodetest.Await(r.t, "no connection", func() bool { return r.status("").Peers+r.status(peerAPI).Peers == 0 })
	height := max(r.status("").Height, r.status(peerAPI).Height) + 1
	nodetest.Await(r.t, "a fork", func() bool { return min(r.status("").Height, r.status(peerAPI).Height) >= height })
	r.output("lp2pnode ban remove $PEER")
	nodetest.Await(r.t, "one chain", func() bool { return r.status("").Tip == r.status(peerAPI).Tip })
	if out := r.output("lp2pnode forks") + r.output("lp2pnode forks"+peerAPI); !strings.Contains(out, "The node reverted") {
		r.t.Errorf("want a reorg, got:\n%s", out)
	}
}
