package system_test

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/internal/termtest"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// party is an organisation's machine, with its own home directory. It runs one long command at a time.
type party struct {
	*reader
	name, home string
	prefix     string // runs a command in the machine's network
	listen     string // on loopback

	running *exec.Cmd
	ended   chan struct{}
	screen  *lockedBuffer // of the running command
}

func newParty(t *testing.T, name, dir string, env ...string) *party {
	p := &party{reader: &reader{t: t, dir: dir, log: &lockedBuffer{}}, name: name, home: t.TempDir()}
	p.env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + p.home, "LP2P_MDNS=false"}, env...)
	t.Cleanup(func() {
		if p.killCommand(); t.Failed() {
			t.Logf("%s:\n%s", name, tail(p.log.String(), 30))
		}
	})
	return p
}

// loopbackParty returns a party with ports of its own.
func loopbackParty(t *testing.T, name, dir string) *party {
	listen, api := freeAddr(t), strings.Split(freeAddr(t), "/")
	p := newParty(t, name, dir, "LP2P_REACH=false", "LP2P_LISTEN="+listen, "LP2P_API="+api[2]+":"+api[4])
	p.listen = listen
	return p
}

// begin starts a command. With a terminal, it returns the keyboard.
func (p *party) begin(line string, terminal bool) (keyboard io.Writer) {
	p.t.Helper()
	cmd, ended := p.shell(p.t.Context(), "exec "+p.prefix+line), make(chan struct{})
	p.running, p.ended, p.screen = cmd, ended, &lockedBuffer{}
	shown := io.MultiWriter(p.screen, p.log)
	if cmd.Stdout, cmd.Stderr = shown, shown; terminal {
		master, slave := termtest.Open(p.t)
		cmd.Stdin, cmd.Stdout, cmd.Stderr, keyboard = slave, slave, slave, master
		go func() { _, _ = io.Copy(shown, master) }() // until the test closes the terminal
	}
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	go func() {
		_ = cmd.Wait() // ProcessState has the result
		close(ended)
	}()
	return keyboard
}

func (p *party) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

// sees waits until the running command has printed something, and returns the last group of the pattern.
func (p *party) sees(pattern string) string {
	p.t.Helper()
	var found []string
	compiled := regexp.MustCompile(pattern)
	nodetest.Await(p.t, p.name+": "+pattern, func() bool {
		ended := p.hasEnded()
		if found = compiled.FindStringSubmatch(p.screen.String()); found == nil && ended {
			p.t.Fatalf("%s: the command has ended without %q: %v", p.name, pattern, p.running.ProcessState)
		}
		return found != nil
	})
	return found[len(found)-1]
}

// killCommand ends the running command with SIGKILL.
func (p *party) killCommand() {
	if p.running != nil {
		_ = p.running.Process.Kill() // it may have ended
		<-p.ended
	}
}

// says runs a short command, and compares its exit status and what it prints.
func (p *party) says(line string, status int, pattern string) {
	p.t.Helper()
	(&organisation{reader: p.reader}).says(p.prefix+line, status, pattern)
}

const (
	invitationOnScreen = `lp2pf1\w+\s`
	hashOnScreen       = `genesis hash is\s+([0-9a-f]{64})\s`
	listOnScreen       = `(?s)These organisations are creating.*genesis hash is\s+[0-9a-f]{64}`
	writerOnScreen     = `the first writer can record`
)

// foundingCommand returns what a party types. The first one is the founder, and its command is running
// when the others need theirs.
func foundingCommand(p *party, all []*party) string {
	if p != all[0] {
		token := regexp.MustCompile(invitationOnScreen).FindString(all[0].log.String())
		return "lp2pnode join " + strings.TrimSpace(token) + " --no-passphrase --organisation " + p.name
	}
	var others []string
	for _, other := range all[1:] {
		others = append(others, other.name)
	}
	return "lp2pnode found union --no-passphrase --organisation " + p.name + " --with " + strings.Join(others, ",")
}

// foundLedger founds a ledger on loopback, without terminals, and waits until all can record. The
// parties type in one directory, and use their default data directories.
func foundLedger(t *testing.T, names ...string) (all []*party) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range names {
		all = append(all, loopbackParty(t, name, dir))
	}
	all[0].begin(foundingCommand(all[0], all), false)
	all[0].sees(invitationOnScreen)
	for _, p := range all[1:] {
		p.begin(foundingCommand(p, all), false)
	}
	confirmAll(all)
	return all
}

// confirmAll waits until each command has printed the list and ended, and continues it with the founder's hash.
func confirmAll(all []*party) {
	all[0].t.Helper()
	hash := all[0].sees(hashOnScreen)
	for _, p := range all {
		p.sees("--confirm " + hash)
		if <-p.ended; !p.running.ProcessState.Success() {
			p.t.Fatalf("%s: %v", p.name, p.running.ProcessState)
		}
	}
	for _, p := range all {
		p.begin(foundingCommand(p, all)+" --confirm "+hash, false)
	}
	for _, p := range all {
		p.sees(writerOnScreen)
	}
}

// TestKilledFoundingContinues kills the real commands at each step that people see, in a seeded order.
// The tests of package founding take each write. Afterwards, a release verifies a receipt.
func TestKilledFoundingContinues(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	dir, rng := t.TempDir(), rand.New(rand.NewPCG(38, 2))
	all := []*party{loopbackParty(t, "north", dir), loopbackParty(t, "east", dir), loopbackParty(t, "south", dir)}
	north, east, south := all[0], all[1], all[2]
	interrupt := func(p *party, step, flags string) {
		t.Helper()
		p.sees(step)
		if p.killCommand(); flags == "" {
			p.says("lp2pnode", 1, "has an unfinished genesis ceremony of union: to continue it, run lp2pnode (found union|join lp2pf1)")
		}
		p.begin(foundingCommand(p, all)+flags, false)
	}
	north.begin(foundingCommand(north, all), false)
	token := north.sees(invitationOnScreen)
	interrupt(north, "Waiting for east and south", "")
	north.sees(regexp.QuoteMeta(token))
	east.begin(foundingCommand(east, all), false)
	interrupt(east, "Waiting for south", "")
	east.sees("Waiting for south")
	interrupt(north, "Waiting for south", "")
	north.sees("Waiting for south")
	south.begin(foundingCommand(south, all), false)
	hash, list := north.sees(hashOnScreen), north.sees(listOnScreen)
	for _, p := range all {
		if p.sees(listOnScreen) != list {
			t.Errorf("%s sees another list", p.name)
		}
	}
	for _, i := range rng.Perm(len(all)) {
		interrupt(all[i], hashOnScreen, "")
		all[i].sees("--confirm " + hash)
		all[i].killCommand()
		all[i].says(foundingCommand(all[i], all)+" --confirm "+strings.Repeat("1", 64), 1, "the hashes differ")
	}
	for _, i := range rng.Perm(len(all)) {
		all[i].begin(foundingCommand(all[i], all)+" --confirm "+hash, false)
		interrupt(all[i], "This node is the validator", " ") // it is confirmed, so it does not ask again
		all[i].sees("chain +union +genesis " + hash)
	}

	east.until("lp2pnode status", `(?m)^rules +2$`)
	east.output("echo a report > report.pdf && lp2pnode record report.pdf --receipt report.json")
	east.output("seq 3 | tee app.log | lp2pnode record --lines --receipt app.jsonl")
	releases.Each(t, releases.Newest(), func(t *testing.T, release string) {
		outsider := newParty(t, "outsider", dir, "LP2P_API=off")
		verify := fmt.Sprintf("%s verify --from east --genesis %s/.local/share/lp2pnode/genesis.json ", releasedProgram(t, release), south.home)
		outsider.says(verify+"report.json --file report.pdf", 0, "^VALID: report.pdf .*, from east\n")
		outsider.says(verify+"app.jsonl --file app.log", 0, "^VALID: .*from east")
	})
}

// TestFoundingBesideAnotherChain has a founder who has tried the README first, and a member whose
// administration key is elsewhere.
func TestFoundingBesideAnotherChain(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	dir := t.TempDir()
	north, east := loopbackParty(t, "north", dir), loopbackParty(t, "east", dir)
	all, beside := []*party{north, east}, filepath.Join(north.home, ".local/share/lp2pnode-union")
	north.output("mkdir -p " + defaultData + " && lp2pnode genesis show > " + defaultData + "/genesis.json")
	admin := east.field("lp2pnode key new office --no-passphrase --data-dir ~/office", "address")
	north.begin(foundingCommand(north, all), false)
	north.sees(invitationOnScreen)
	east.begin(foundingCommand(east, all)+" --rules 1 --administrator "+admin, false)
	hash := east.sees(`(?s)administration key +` + admin + `.*` + hashOnScreen)
	for _, p := range all {
		<-p.ended
		p.begin(foundingCommand(p, all)+" --confirm "+hash, false) // east's refusal of rules 2 lasts
	}
	north.sees("the ledger keeps rules 1.*east has not signed for rules 2")
	north.sees("(?s)record FILE --receipt FILE.json .*--data-dir " + regexp.QuoteMeta(beside) + "\n.*To see the chain")
	north.says("lp2pnode record --text hello --receipt hello.json --data-dir "+beside, 0, "from +north")
	east.sees("run lp2pnode writer add where its administration key is")
	east.says("lp2pnode key list", 0, "there is no key")
	north.says(foundingCommand(north, all)+",south", 1, "has a chain union already")
}

func TestAnswerNoFoundsNothingAndCanBeTakenBack(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	dir := t.TempDir()
	all := []*party{loopbackParty(t, "north", dir), loopbackParty(t, "east", dir)}
	const question = `told you this hash directly\? \[y/N\]`
	keyboards := []io.Writer{all[0].begin(foundingCommand(all[0], all), true)}
	all[0].sees(invitationOnScreen)
	keyboards = append(keyboards, all[1].begin(foundingCommand(all[1], all), true))
	hash := all[1].sees(hashOnScreen)
	for i, answer := range []string{"no", ""} {
		p := all[i]
		p.sees(question)
		fmt.Fprintln(keyboards[i], answer)
		if <-p.ended; p.running.ProcessState.ExitCode() != 1 {
			t.Errorf("%s: %v", p.name, p.running.ProcessState)
		}
		p.says("ls "+defaultData+" "+defaultData+"/keys | grep -c -e genesis -e members -e first-writer -e default", 1, "^0\n$")
		p.says("lp2pnode", 1, "has an unfinished genesis ceremony of union")
	}
	for _, p := range all {
		keyboard := p.begin(foundingCommand(p, all), true)
		if p.sees(question); p.sees(hashOnScreen) != hash {
			t.Errorf("%s sees another hash", p.name)
		}
		fmt.Fprintln(keyboard, "y")
	}
	for _, p := range all {
		p.sees(writerOnScreen)
	}
}
