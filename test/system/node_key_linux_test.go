package system_test

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// agentSocket returns a new path for the socket of a party's agent.
func (p *party) agentSocket() string {
	dir, err := os.MkdirTemp("", "agent") // the path of a socket has to be short
	if err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	socket := filepath.Join(dir, "socket")
	p.env = append(p.env, "SSH_AUTH_SOCK="+socket)
	return socket
}

// startAgent runs OpenSSH's agent for a party, without keys.
func (p *party) startAgent() *os.Process {
	if _, err := exec.LookPath("ssh-agent"); err != nil {
		p.t.Skip("ssh-agent is missing: apt-get install openssh-client")
	}
	socket := p.agentSocket()
	cmd := exec.Command("ssh-agent", "-D", "-a", socket)
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	p.until("ssh-add -l", "no identities")
	return cmd.Process
}

// typesAtHome runs a command of docs/keys.md in the party's home directory.
func (p *party) typesAtHome(m *manual, pattern string) string {
	p.t.Helper()
	return p.output("cd && " + m.line("keys", pattern))
}

// requireNoPrivateKey searches all files below a directory for the usual encodings of the key in a file of OpenSSH.
func requireNoPrivateKey(t *testing.T, keyFile, dir string) {
	t.Helper()
	text, err := os.ReadFile(keyFile)
	if err != nil {
		t.Fatal(err)
	}
	key, err := ssh.ParseRawPrivateKey(text)
	if err != nil {
		t.Fatal(err)
	}
	seed := key.(interface{ Seed() []byte }).Seed()
	forms := [][]byte{seed, hex.AppendEncode(nil, seed)}
	for skip := range 3 { // base64 depends on the offset
		forms = append(forms, base64.StdEncoding.AppendEncode(nil, seed[skip:skip+30]))
	}
	files := 0
	err = filepath.WalkDir(dir, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := os.ReadFile(name)
		for _, form := range forms {
			if bytes.Contains(content, form) {
				t.Errorf("%s contains the private key", name)
			}
		}
		files++
		return err
	})
	if err != nil || files == 0 {
		t.Fatalf("%s has %d files: %v", dir, files, err)
	}
}

// foundWithAgents founds a ledger as docs/keys.md says.
func foundWithAgents(m *manual, names ...string) (all []*party, agents []*os.Process) {
	dir := m.t.TempDir()
	for _, name := range names {
		p := loopbackParty(m.t, name, dir)
		all, agents = append(all, p), append(agents, p.startAgent())
		p.output("cd && " + m.line("keys", "^ssh-keygen .*validator@ledger") + " -N ''")
		p.typesAtHome(m, "^ssh-add validator.key")
	}
	_, flag, _ := strings.Cut(m.line("keys", "^lp2pnode found"), "--node-key-agent")
	for _, p := range all {
		p.begin(foundingCommand(p, all)+" --node-key-agent"+flag, false)
		all[0].sees(invitationOnScreen)
	}
	confirmAll(all) // without the flag, since the directories name their keys
	return all, agents
}

func TestLedgerWithNodeKeysInAgents(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	m := &manual{t: t, typed: map[string]bool{}}
	all, _ := foundWithAgents(m, "north", "east", "south", "west")
	north, east, south, west := all[0], all[1], all[2], all[3]
	address := strings.TrimSpace(west.output("lp2pnode validator address"))
	for _, p := range all {
		p.until("lp2pnode peers", `(?s)( connected .*){3}`)
	}
	for _, p := range all[:3] {
		p.output("lp2pnode expel west")
	}
	checkGone(west, address, all[:3])

	south.output("lp2pnode backup ~/backup")
	south.killCommand()
	south.output("mv " + defaultData + " ~/old && lp2pnode restore ~/backup")
	south.begin("lp2pnode --node-key-agent validator@ledger --bootstrap "+north.listen, false)
	east.output("echo a report > report.pdf && lp2pnode record report.pdf --receipt report.json") // which needs all three

	for _, p := range all {
		p.killCommand()
		requireNoPrivateKey(t, p.home+"/validator.key", p.home+"/.local/share/lp2pnode")
	}
	for _, dir := range []string{"/backup", "/old"} {
		requireNoPrivateKey(t, south.home+"/validator.key", south.home+dir)
	}
	releases.Each(t, releases.Newest(), func(t *testing.T, release string) {
		program := releasedProgram(t, release)
		verify := fmt.Sprintf("%s verify report.json --file report.pdf --genesis %s/.local/share/lp2pnode/genesis.json", program, north.home)
		newParty(t, "outsider", north.dir, "LP2P_API=off").says(verify, 0, "^VALID: report.pdf .*, from east\n")
	})
}

func TestNodeKeyMovesToAnAgentThatHangsAndReturns(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	p := loopbackParty(t, "north", t.TempDir())
	p.output("lp2pnode genesis new --chain-id test --consensus authority --interval 200ms --reward 1 --validator " + defaultData + " genesis.json")
	address := strings.TrimSpace(p.output("lp2pnode validator address"))
	m := &manual{t: t, values: map[string]string{"12D3KooW…": address}, typed: map[string]bool{}}
	record := "lp2pnode record --text $RANDOM --receipt $RANDOM.json"
	p.begin("lp2pnode --genesis genesis.json", false)
	p.output("lp2pnode key new --no-passphrase")
	p.until("lp2pnode status", "final")
	p.output(record)
	p.killCommand()

	start := m.line("keys", "^lp2pnode --node-key-agent")
	p.says(start, 1, "^lp2pnode: node key: SSH_AUTH_SOCK is not set[^\n]*\n$")
	agent := p.startAgent()
	p.says(start, 1, "^lp2pnode: node key: ssh-agent does not have the key[^\n]*\n$")
	p.typesAtHome(m, "key export --node-key")
	p.typesAtHome(m, "^ssh-add validator.key")
	p.says(start, 1, "^lp2pnode: [^\n]*still has the private key[^\n]*\n$")
	p.typesAtHome(m, "^rm ")
	p.output("cd && ssh-keygen -q -t ed25519 -N '' -C other -f other.key && ssh-add other.key")
	p.says("lp2pnode validator address --node-key-agent other", 1, "^lp2pnode: [^\n]*belongs to the node "+address+"[^\n]*\n$")
	p.begin(start, false)
	p.until("lp2pnode status", "final")
	p.output(record)
	p.says("lp2pnode key import miner "+defaultData+"/node.key", 2, "key add miner --ssh-agent")
	p.says("lp2pnode send default 1 --node-key --wait", 0, "from +"+address)

	if err := agent.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	p.output("lp2pnode record --text waits --wait=false")
	p.until("lp2pnode status --json", `signer_failing`)
	p.says("lp2pnode doctor", 1, "signer: [^\n]*has not answered")
	p.says("curl -s $LP2P_API/readyz", 0, "has not answered")
	p.says("curl -s $LP2P_API/metrics", 0, `lp2pnode_check_ok\{check="signer"\} 0`)
	if err := agent.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	p.output(record)
	p.output("ssh-add -D")
	p.says("lp2pnode validator propose --power 2 "+address, 1, "^lp2pnode: node key: [^\n]*load the key again[^\n]*\n$")
	p.killCommand()
	p.says("lp2pnode", 1, "^lp2pnode: node key: [^\n]*load the key again[^\n]*\n$")
	requireNoPrivateKey(t, p.home+"/validator.key", p.home+"/.local/share/lp2pnode")
	p.says("lp2pnode validator address", 0, address)
}

func TestApplicantWithANodeKeyInAnAgentIsApproved(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Parallel() // it mostly waits
	m := &manual{t: t, values: map[string]string{}, typed: map[string]bool{}}
	all, _ := foundWithAgents(m, "north", "east")
	north := all[0]
	north.killCommand() // an invitation needs an address for other machines, and a name counts as one
	north.begin(fmt.Sprintf("lp2pnode --listen %s,/ip4/127.0.0.1/tcp/%s --announce /dns4/localhost/tcp/%[2]s", north.listen, path.Base(north.listen)), false)
	north.sees("genesis")
	fifth := loopbackParty(t, "fifth", north.dir)
	fifth.startAgent()
	fifth.output("cd && ssh-keygen -q -t ed25519 -N '' -C fifth -f validator.key && ssh-add validator.key")
	fifth.env = append(fifth.env, "LP2P_NODE_KEY_AGENT=fifth")
	line := apply(m, north, fifth)
	for _, p := range all {
		p.until("lp2pnode peers", `(?s)( connected .*){2}`)
		p.output("lp2pnode approve " + line + " --validator")
	}
	north.until("lp2pnode approve "+line+" --validator", "The node of fifth is a validator")
	fifth.output("echo a report > report.pdf && lp2pnode record report.pdf --receipt report.json") // which needs all three
	fifth.killCommand()
	requireNoPrivateKey(t, fifth.home+"/validator.key", fifth.home+"/.local/share/lp2pnode")
}
