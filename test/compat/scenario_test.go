package compat_test

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"os/exec"
	"path"
	"regexp"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// stranger is the address of a key that nobody has.
const stranger = "12D3KooWCzBDPwjG2Vb4A8jSSTBdYWRaXkzaxK1m6mg5yDshxgq7"

// useEverything makes the program print each kind of JSON and write each kind of file. Each
// chain gets a directory with genesis.json, node (a data directory), backup and two exports.
// It adds its parts to those of the caller.
func (p *program) useEverything(parts parts) {
	p.listCommands("", "")
	p.write("report.txt", "experiment 7: 23.5 °C\n")
	parts["pow"] = (*program).useProofOfWork
	if p.facts["command validator"] { // d2e1cd1 has none of these
		p.json("version")
		parts["authority"], parts["stake"], parts["lab"] = (*program).useAuthority, (*program).useStake, (*program).listLabRoutes
	}
	if p.facts["command organisation"] {
		parts["organisations"], parts["archives"], parts["outbox"] = (*program).useOrganisations, (*program).useArchives, (*program).useOutbox
	}
	if p.facts["command found"] {
		parts["founding"] = (*program).useFounding
	}
	if p.facts["command validator adopt"] {
		parts["adoption"] = (*program).useAdoption
	}
	if p.facts["command key add"] {
		parts["agent"] = (*program).useAgent
	}
	if p.facts["command serve"] {
		parts["serve"] = (*program).useServe
	}
	if p.facts["flag verify --series"] {
		parts["series"] = (*program).useSeries
	}
	if p.facts["command chain end"] {
		parts["ending"] = (*program).useEnding
	}
	if p.facts["command chain use"] {
		parts["choice"] = (*program).useChoice
	}
	// The releases that lack these are frozen already.
	parts["applicant"] = (*program).useApplicant
	parts["unended"] = (*program).useUnendedLine
	parts["search"] = (*program).useSearch
	parts["pin"] = (*program).usePin
	parts["payments"] = (*program).usePayments
	p.runParts(parts)
	if p.facts["flag restore --json"] {
		p.useDirectories()
	}
	if p.facts["command chain mine"] {
		p.useBlocks()
	}
	if p.facts["flag lab run --json"] {
		p.write("scratch/lesson.toml", "nodes = 2\n[[step]]\ndo = \"slow\"\n")
		p.noteOutput("lab run", p.run("lab run scratch/lesson.toml --api off --json"))
	}
	p.listSettings(stranger)
	p.json("config")
}

// useDirectories notes the JSON of the commands that need no running node.
func (p *program) useDirectories() {
	p.write("scratch/node.toml", "mine = false\n")
	p.json("config check", "scratch/node.toml")
	p.json("explain", "nonce")
	p.json("genesis new", "scratch/genesis.json")
	p.json("genesis hash", "pow/genesis.json")
	p.json("key export", "--no-passphrase --data-dir pow/node")
	p.json("restore", "authority/backup --data-dir scratch/restored")
	p.json("validator address", "--data-dir scratch/restored")
	output(p.t, exec.Command("cp", "-Rp", p.dir+"/authority/node", p.dir+"/scratch/resumed"))
	p.json("validator resume", "--data-dir scratch/resumed")
	p.json("chain import", "pow/export.jsonl --genesis pow/genesis.json --data-dir scratch/imported-chain")
	p.json("chain rollback", "1 --data-dir scratch/imported-chain")
	p.json("chain export", "scratch/export.jsonl --data-dir scratch/imported-chain")
}

// useBlocks notes the JSON of a mined block, of its acceptance and refusal, and of blocks that the command submits itself.
func (p *program) useBlocks() {
	n := p.start("scratch/blocks", "--genesis pow/genesis.json --mine=false")
	block := p.run("chain mine --text tea --json --api", n.hostPort())
	p.noteOutput("chain mine", block)
	p.write("scratch/block.json", block)
	n.ask("chain submit", "scratch/block.json")
	p.write("scratch/forged.json", strings.Replace(block, `"tea"`, `"rum"`, 1))
	refusal, _ := p.command("chain submit scratch/forged.json --json --data-dir", n.dataDir).Output() // its exit status is 1
	p.noteOutput("chain submit", string(refusal))
	n.ask("send", stranger, "1 --node-key --text tea") // The first block has paid the node key.
	n.ask("chain mine", "--blocks 2")
	n.stop()
}

// useProofOfWork leaves transfers, records, a side branch, a known peer and a ban.
func (p *program) useProofOfWork() {
	const genesis = "--genesis pow/genesis.json"
	alice, bob := p.newKey("pow/node"), p.newKey("scratch/peer")
	p.run("genesis new pow/genesis.json --chain-id pow --interval 100ms --difficulty 16 --window 0 --allocate", alice+"=1000", "--allocate", bob+"=1000")
	p.noteOutput("genesis show", p.run("genesis show pow/genesis.json"))
	n, peer := p.start("pow/node", genesis), p.start("scratch/peer", genesis)
	n.listRoutes()
	n.listMetrics(true)
	reverted := n.transact("send", bob, "10 --fee 2 --text tea")
	sideBlock := n.value("/v1/status", "$.tip")
	peer.transact("send", alice, "20")
	for range 7 { // more blocks than the other node makes for a receipt
		peer.transact("send", stranger, "30")
	}
	n.stop()
	peer.stop()

	peer = p.start("scratch/peer", genesis, "--mine=false")
	n = p.start("pow/node", genesis, "--bootstrap", peer.value("/v1/status", "$.addresses[0]"))
	peer.await("/v1/accounts/"+alice, "$.nonce", "1") // the reverted transfer is on the peer's blocks
	record := n.recordFile()
	for range 5 { // a receipt needs six confirmations
		n.transact("send", stranger, "40")
	}
	trusted := n.ask("receipt", record, "--out pow/receipt.json")["$.tip.hash"]
	p.keepOutput("verify", "pow/receipt.json --file report.txt --trust", trusted)
	if p.facts["command receipt pack"] {
		n.ask("receipt pack", "pow/receipt.json --proof pow/proof.html")
		p.keepOutput("verify", "pow/proof.html --file report.txt --trust", trusted)
	}
	n.look(alice)
	if p.facts["command find"] {
		n.transact("withdraw", record, "--reason wrong")
		n.ask("find", "report.txt")
		n.ask("history", record)
	}
	n.ask("ban add", stranger)
	n.ask("ban remove", stranger)
	n.ask("ban add", stranger, "--for 876000h --reason spam")
	n.ask("ban list")
	if p.facts["command peers forget"] {
		n.ask("peers forget", "all")
	}
	if p.facts["command miner"] {
		n.ask("miner")
		n.ask("miner pause")
		n.ask("miner resume")
		n.ask("peers connect", peer.value("/v1/status", "$.addresses[0]"))
	}
	if p.facts["command token"] {
		n.ask("token add", "anna")
		n.ask("token add", "ben", "--url https://ledger.example.org")
		n.ask("token revoke", "anna")
		n.ask("token list")
	}
	n.finish(alice, "/v1/blocks/"+sideBlock, "/v1/transactions/"+reverted, "/v1/transactions/"+record+"/receipt",
		fmt.Sprintf("/v1/records/%x", sha256.Sum256([]byte("tea"))))
	peer.stop()
	p.write("pow/peer/node.key", readFile(p.t, p.dir, "scratch/peer/node.key"))
	p.json("key import", "miner pow/node/node.key --no-passphrase --data-dir scratch/keys")
	p.json("key show", "miner --data-dir scratch/keys")
}

// look runs the commands that change nothing.
func (n *process) look(account string) {
	for _, command := range []string{"status", "peers", "blocks", "forks", "chain verify"} {
		if n.facts["command "+command] {
			n.ask(command)
		}
	}
	n.ask("account", account)
	if n.facts["flag account --history"] {
		n.ask("account", account, "--history --limit 20")
	}
	n.ask("chain explain", n.ask("block", "1")["$.hash"])
	n.listMetrics(false)
	// The exit status depends on the machine.
	report, _ := n.command("doctor --json --genesis pow/genesis.json", n.local(), "--data-dir", n.dataDir, "--api", n.hostPort()).Output()
	n.noteOutput("doctor", string(report))
	if n.facts["command watch"] {
		n.watch()
		n.ask("open")
	}
}

// useAuthority leaves final blocks, members, invitations, a change of the validators and a recovery.
// The directory voting is the validator in the middle of a decision.
func (p *program) useAuthority() {
	const genesis = "--genesis authority/genesis.json"
	alice := p.newKey("authority/node")
	first, second := p.run("validator address --data-dir authority/node"), p.run("validator address --data-dir scratch/second")
	p.run("genesis new authority/genesis.json --chain-id authority --consensus authority --interval 100ms",
		"--validator", first, "--validator", second, "--allocate", alice+"=1000")
	port := "/tcp/" + testenv.FreePort()
	// An invitation needs an announced address.
	n := p.start("authority/node", genesis, "--members-only --listen /ip4/127.0.0.1"+port, "--announce /dns4/localhost"+port)
	n.listMetrics(true)
	other := p.start("scratch/second", "--mine-empty --mine=false join", n.ask("invite", "--for 8760h --uses 2")["$.token"])
	other.await("/v1/status", "$.peers", "1")
	other.stop()
	// It only votes, so that each run has the same blocks.
	other = p.start("scratch/second", "--mine=false --bootstrap /ip4/127.0.0.1"+port+"/p2p/"+first)
	other.await("/v1/status", "$.peers", "1") // A script cannot give more power to a validator that is offline.
	n.await("/v1/status", "$.peers", "1")
	if p.facts["command validator withdraw"] {
		n.transact("validator propose", second, "--power 3")
		n.ask("validator withdraw")
	}
	n.transact("validator propose", second, "--power 2")
	other.transact("validator propose", second, "--power 2")
	n.writeFinalReceipt("authority/receipt.json")
	p.keepOutput("verify", "authority/receipt.json --file report.txt", genesis)
	n.ask("invite revoke", n.ask("invite")["$.id"])
	n.ask("invite list")
	n.ask("member add", stranger)
	n.ask("member remove", stranger)
	if p.facts["command validator nominate"] {
		n.ask("validator nominate", first)
	}
	n.ask("member list")
	n.awaitFinal()
	n.ask("validator list")
	if p.facts["command found"] {
		n.await("/v1/status", "$.resting", "true") // the field is left out otherwise
	}
	n.ask("status")
	if p.facts["command checkpoint"] {
		n.publishCheckpoint("authority")
	}
	other.stop()

	_, before := n.get("/v1/validators")
	n.ask("tx", n.ask("send", stranger, "2")["$.id"], "--wait 1")
	nodetest.Await(p.t, "a vote that lacks a quorum", func() bool {
		_, now := n.get("/v1/validators")
		return now != before
	})
	made := p.run("validator recover --out authority/recovery.json --validator", first, "--api", n.url)
	recovery := regexp.MustCompile(`[0-9a-f]{64}`).FindString(made)
	p.keepOutput("validator recover", "authority/recovery.json --check")
	n.stop()
	output(p.t, exec.Command("cp", "-Rp", p.dir+"/authority/node", p.dir+"/voting"))
	p.run("validator recover authority/recovery.json --data-dir authority/node")
	n = p.start("authority/node")
	p.env = []string{"LP2P_RECOVERY=" + recovery}
	record := n.writeFinalReceipt("authority/recovered.json")
	p.keepOutput("verify", "authority/recovered.json --file report.txt", genesis, "--recovery", recovery)
	n.awaitFinal()
	n.finish(alice, "/v1/validators", "/v1/admin/members", "/v1/admin/invitations", "/v1/transactions/"+record+"/receipt")
}

// useStake leaves a bond, and an amount that waits to be paid out.
func (p *program) useStake() {
	alice, validator := p.newKey("stake/node"), p.run("validator address --data-dir stake/node")
	p.run("genesis new stake/genesis.json --chain-id stake --consensus stake --interval 100ms",
		"--validator", validator+"=100", "--allocate", validator+"=1000", "--allocate", alice+"=1000")
	n := p.start("stake/node", "--genesis stake/genesis.json --mine-empty")
	n.ask("record", "report.txt --embed --receipt stake/receipt.json")
	n.stop()
	p.keepOutput("verify", "stake/receipt.json --genesis stake/genesis.json")
	n = p.start("stake/node")
	n.transact("validator bond", "50")
	n.transact("validator unbond", "20")
	p.write("scratch/folder/a.txt", "a")
	n.ask("record", "scratch/folder")
	n.await("/v1/status", "$.pool", "0")
	n.awaitFinal()
	n.ask("validator list")
	n.finish(alice, "/v1/validators")
}

// useOrganisations leaves keys in each state but proposed, a removed organisation, a subject that
// goes on across keys, and a receipt with a name. The key default writes for north.
func (p *program) useOrganisations() {
	const genesis, dataDir = "--genesis organisations/genesis.json", "organisations/node"
	alice, keys := p.newKey(dataDir), map[string]string{}
	for _, name := range []string{"admin", "old", "lost", "south", "south-2"} {
		keys[name] = p.json("key new", name, "--no-passphrase --data-dir", dataDir)["$.address"]
	}
	public := ""
	if p.facts["flag genesis new --public"] {
		public = "--public"
	}
	p.run("genesis new organisations/genesis.json --chain-id organisations --consensus authority --interval 100ms --validator",
		p.run("validator address --data-dir", dataDir), "--organisation north="+keys["admin"], public, "--allocate", alice+"=1000")
	p.noteOutput("genesis show", p.run("genesis show organisations/genesis.json"))
	n := p.start(dataDir, genesis)
	var record string
	for _, key := range []string{"old", "default", "lost"} {
		n.ask("writer add", key, "--label clerk --key admin --wait")
		record = n.ask("record", "report.txt --subject plan --wait --key", key, "--receipt organisations/"+key+".json")["$.id"]
	}
	n.ask("writer revoke", "old --key admin --wait")
	n.ask("writer revoke", "lost --stolen-since 1 --key admin --wait")
	n.ask("organisation admit", n.ask("writer request", "south --key south")["$.line"], "--wait")
	if p.facts["command approve"] {
		n.ask("approve", n.ask("writer request", "south --key south")["$.line"])
	}
	n.ask("organisation replace-key", n.ask("writer request", "south --key south-2")["$.line"], "--wait")
	n.ask("organisation remove", "south --wait")
	if p.facts["command expel"] {
		n.ask("expel", "south")
	}
	n.ask("organisation list")
	n.ask("writer list")
	n.ask("account", keys["lost"])
	n.ask("tx", record)
	n.ask("find", "report.txt --from north")
	n.ask("history", "plan")
	n.ask("records", "--from north --prefix plan")
	n.watch()
	p.keepOutput("verify", "organisations/old.json --file report.txt --from north", genesis)
	n.awaitFinal()
	n.finish(alice, "/v1/organisations", "/v1/organisations/north/writers", "/v1/organisations/south/writers", "/v1/blocks/1/names",
		"/v1/records?subject=plan&from=north", "/v1/records?prefix=plan", "/v1/transactions/"+record+"/receipt")
}

// finish leaves a waiting transaction, a backup and exports. It keeps the answers of the restarted
// node to the paths and to those that every chain has, and stops the node.
func (n *process) finish(account string, paths ...string) {
	chain := path.Dir(n.dataDir)
	flags := "--mine=false --genesis " + chain + "/genesis.json"
	n.stop()
	n = n.start(n.dataDir, flags)
	waiting := n.ask("send", stranger, "5 --fee 1 --text waiting")["$.id"]
	n.ask("tx", waiting)
	n.ask("pool")
	n.ask("backup", chain+"/backup")
	if n.facts["flag backup --quick"] {
		n.ask("backup", chain+"/quick-backup --quick")
	}
	n.ask("chain export", chain+"/export.jsonl")
	n.ask("chain export", chain+"/export.jsonl.zst")
	n.stop()
	n = n.start(n.dataDir, flags)
	kept := map[string]string{}
	for _, path := range append(paths, "/v1/status", "/v1/genesis", "/v1/blocks?from=0", "/v1/headers?from=0", "/v1/forks", "/v1/pool",
		"/v1/transactions/"+waiting, "/v1/accounts/"+account, "/v1/accounts/"+account+"/history", "/v1/accounts/"+stranger, "/v1/admin/bans") {
		status, body := n.get(path)
		if status != http.StatusOK {
			n.t.Fatalf("GET %s: %d %s", path, status, body)
		}
		kept[path] = body
	}
	for _, path := range []string{"/v1/reorgs", "/v1/reorgs/1", "/v1/lookup?q=" + account[:20]} {
		if status, body := n.get(path); status == http.StatusOK {
			kept[path] = body
		}
	}
	n.answers.Chains[chain] = kept
	n.stop()
	n.keepOutput("key list", "--data-dir", n.dataDir)
	n.keepOutput("chain verify", "--data-dir", n.dataDir, "--genesis", chain+"/genesis.json")
}

// writeEncryptedKey leaves a key with a passphrase, and its export.
func (p *program) writeEncryptedKey() {
	const flags = "--passphrase-file passphrase.txt --data-dir"
	p.write("passphrase.txt", "only for this test\n")
	p.run("key new carol", flags, "encrypted")
	p.run("key export carol --out carol.age", flags, "encrypted")
	p.keepOutput("key list", "--data-dir encrypted")
	p.keepOutput("key import", "carol carol.age", flags, "scratch/imported")
}

func (p *program) newKey(dataDir string) (address string) {
	return p.json("key new", "--no-passphrase --data-dir", dataDir)["$.address"]
}

// transact runs a command that sends a transaction, and waits until a block has it.
func (n *process) transact(command string, args ...string) (id string) {
	n.t.Helper()
	id = n.ask(command, args...)["$.id"]
	if n.value("/v1/genesis", "$.consensus") == "pow" {
		n.ask("tx", id, "--wait 1")
	} else {
		n.ask("tx", id, "--wait final")
	}
	return id
}

func (n *process) recordFile() (id string) {
	if n.facts["flag record --text VALUE"] {
		return n.transact("record", "report.txt")
	}
	return n.transact("record", "report.txt")
}

func (n *process) writeFinalReceipt(file string) (id string) {
	id = n.recordFile()
	n.transact("send", stranger, "1") // a receipt leads to a later block
	n.ask("receipt", id, "--out", file)
	return id
}

// publishCheckpoint leaves a log, and the proof that it has the tip of the chain's receipt.json.
func (n *process) publishCheckpoint(chain string) {
	key := n.ask("checkpoint publish", chain+"/www --origin example.org/log --once --log-key", chain+"/log.key")["$.key"]
	n.write(chain+"/policy", "log "+key+"\nquorum none\n")
	receipt := chain + "/receipt.json --policy " + chain + "/policy"
	n.json("checkpoint proof", receipt, "--checkpoints", chain+"/www --out", chain+"/receipt.tlog-proof")
	n.keepOutput("verify", receipt, "--genesis", chain+"/genesis.json --checkpoints", chain+"/www")
	n.keepOutput("verify", receipt, "--genesis", chain+"/genesis.json --tlog-proof", chain+"/receipt.tlog-proof")
}

func (n *process) awaitFinal() {
	nodetest.Await(n.t, "a final tip", func() bool {
		return n.value("/v1/validators", "$.final.hash") == n.value("/v1/status", "$.tip")
	})
}
