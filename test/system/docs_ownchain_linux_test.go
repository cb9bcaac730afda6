package system_test

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

const ownChainPage = "docs/own-chain.md"

// TestOwnChainTutorialAsWritten types each command of the tutorial in a module of its own, and requires each line of
// output that the page shows.
func TestOwnChainTutorialAsWritten(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	if !ownNetwork(t) {
		return
	}
	u := newOwnChainReader(t)
	for _, begin := range []string{"lp2pnode genesis new", "cp ", "go mod init", "go mod edit"} {
		u.output(u.command(begin))
	}
	u.output("GOFLAGS=-e " + u.command("go mod tidy")) // The cache may lack the modules that only tests of libraries need.

	first := u.open("go run . sensors.json first")
	u.types(first, "12 kWh", "9 kWh", "warm")
	u.requireOutput(first)
	u.address = first.await(`listening at (\S+)`)
	api := first.await(`web UI at (\S+)`)
	if page := u.output("curl -fsS " + api); !strings.Contains(page, "<html") {
		t.Errorf("want the web UI, got %.200q", page)
	}
	first.typeLine(strings.Repeat("0", 256) + "13 kWh")
	first.await("refused: a block has room for only 256 bytes")
	first.typeLine("12 kWh")
	first.await("refused: 12 kWh is not above 12 kWh")
	nodetest.Await(t, "the rest of the node's own miner", func() bool {
		return strings.Contains(u.output("curl -fsS "+api+"/v1/status"), "waiting for data from the program")
	})

	second := u.open("go run . sensors.json second")
	second.await("web UI at")
	u.output(u.command("lp2pnode peers connect"))
	second.await("block 1 has 12 kWh")
	if blocks := u.output(u.command("lp2pnode blocks")); !strings.Contains(blocks, "12 kWh") {
		t.Errorf("want block 1 listed, got:\n%s", blocks)
	}
	nodetest.Await(t, "the note", func() bool { // A note is lost until the two have a mesh, which a reader does not notice.
		u.types(second, "say the meter is in the cellar")
		return strings.Contains(first.out.String(), "cellar")
	})
	u.requireOutput(first, second)

	u.node = u.launch(u.command("lp2pnode --genesis"))
	nodetest.Await(t, "the plain node", func() bool { return u.status("").Height == 1 })
	u.output(u.command("lp2pnode chain mine"))
	u.requireOutput(first)
	u.stop()

	guest := u.open("go run github.com/lp2pnode/lp2pnode/examples/guest")
	first.await("guest connected")
	u.types(second, "15 kWh")
	first.await("block 2 has 15 kWh")
	reading := 15
	nodetest.Await(t, "a block at the guest", func() bool { // The guest may have subscribed only after that block.
		reading++
		second.typeLine(fmt.Sprint(reading, " kWh"))
		return strings.Contains(guest.out.String(), ` kWh"`)
	})
	first.await(fmt.Sprintf("has %d kWh", reading))

	refused := u.open("go run . sensors.json plain")
	u.requireOutput(refused)
	if err := refused.wait(); err == nil {
		t.Error("want the program to fail on the directory of the plain node")
	}
	if len(u.commands)+len(u.outputs) > 0 {
		t.Errorf("this test leaves out %v and %q", u.commands, u.outputs)
	}

	t.Log("a restarted program goes on at its cursor, and Ctrl-C ends it without an error")
	if err := first.interrupt(); err != nil {
		t.Errorf("%v\n%s", err, first.out)
	}
	second.typeLine("1000000 kWh")
	second.await("has 1000000 kWh")
	first = u.startTerminal("go run . sensors.json first " + second.await(`listening at (\S+)`))
	first.await("has 1000000 kWh")
	if strings.Contains(first.out.String(), "has 12 kWh") {
		t.Errorf("the program begins again:\n%s", first.out)
	}

	t.Log("a program whose node has lost its blocks waits for them, and goes on at its cursor")
	if err := first.interrupt(); err != nil {
		t.Errorf("%v\n%s", err, first.out)
	}
	u.output("mv first/chain lost")
	second.typeLine("2000000 kWh")
	first = u.startTerminal("go run . sensors.json first " + second.await(`listening at (\S+)`))
	first.await("has 2000000 kWh")
	if strings.Contains(first.out.String(), "has 12 kWh") {
		t.Errorf("the program begins again:\n%s", first.out)
	}
}

// runPlainNodeOfOwnChain runs those commands of the tutorial that leave something in the home directory.
func (r *reader) runPlainNodeOfOwnChain() {
	for _, c := range documentedCommands(r.t, ownChainPage) {
		switch line := strings.TrimSuffix(c.line, " --bootstrap ADDRESS"); {
		case strings.HasPrefix(line, "lp2pnode --genesis"):
			r.node = r.launch(line)
			nodetest.Await(r.t, line, func() bool { return r.status("").PeerID != "" })
		case strings.HasPrefix(line, "lp2pnode genesis"), strings.HasPrefix(line, "lp2pnode chain"):
			r.output(line)
		}
	}
	r.stop()
}

// ownChainReader goes through the commands and the outputs of the tutorial in their order.
type ownChainReader struct {
	*reader
	page       string
	repository string
	address    string              // of the first program
	commands   []documentedCommand // that are still to be typed
	outputs    []string            // the blocks of text that are still to be seen
}

func newOwnChainReader(t *testing.T) *ownChainReader {
	repository, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	u := &ownChainReader{reader: newReader(t), page: readPage(t, "own-chain.md"), repository: repository, commands: documentedCommands(t, ownChainPage)}
	walkthrough, _, _ := strings.Cut(u.page, "\n## If a rule panics")
	for _, block := range regexp.MustCompile("(?s)```text\n(.*?)```").FindAllStringSubmatch(walkthrough, -1) {
		u.outputs = append(u.outputs, block[1])
	}
	u.dir = t.TempDir() // an empty one

	// The reader has a new home directory and no network, but uses this machine's caches.
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOFLAGS"} {
		value, err := exec.Command("go", "env", name).Output()
		if err != nil {
			t.Fatal(err)
		}
		u.set(name, strings.TrimSpace(string(value)))
	}
	u.set("GOTMPDIR", t.TempDir())
	u.set("GOPROXY", "off")
	u.set("GOSUMDB", "off")
	u.set("GOTOOLCHAIN", "local")
	u.output("go telemetry off") // Otherwise a child of the command go may write to the home directory while it is deleted.
	return u
}

// command returns the page's next command with its placeholders replaced, and requires how it begins.
func (u *ownChainReader) command(begin string) string {
	u.t.Helper()
	if len(u.commands) == 0 || !strings.HasPrefix(u.commands[0].line, begin) {
		u.t.Fatalf("want a command that begins with %q, but the page goes on with %v", begin, u.commands)
	}
	line := u.commands[0].line
	u.commands = u.commands[1:]
	return strings.NewReplacer("/path/to/lp2pnode", "'"+u.repository+"'", "ADDRESS", u.address).Replace(line)
}

// types gives a program lines that the page tells the reader to type.
func (u *ownChainReader) types(into *programTerminal, lines ...string) {
	u.t.Helper()
	for _, line := range lines {
		if !strings.Contains(u.page, "`"+line+"`") {
			u.t.Fatalf("the page does not say to type %q", line)
		}
		into.typeLine(line)
	}
}

// requireOutput waits until programs have printed each line of the page's next block of text, where … stands for anything.
func (u *ownChainReader) requireOutput(all ...*programTerminal) {
	u.t.Helper()
	if len(u.outputs) == 0 {
		u.t.Fatal("the page shows no further output")
	}
	for line := range strings.Lines(u.outputs[0]) {
		for _, p := range all {
			p.await(strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".*"))
		}
	}
	u.outputs = u.outputs[1:]
}

// open starts the page's next command in a terminal of its own.
func (u *ownChainReader) open(begin string) *programTerminal {
	u.t.Helper()
	return u.startTerminal(u.command(begin))
}

// programTerminal is a running `go run` with its program.
type programTerminal struct {
	t     *testing.T
	in    io.Writer
	out   *lockedBuffer
	group int // of the processes
	ended chan struct{}
	wait  func() error
}

func (r *reader) startTerminal(line string) *programTerminal {
	r.t.Helper()
	cmd := r.shell(context.Background(), "exec "+line)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	p := &programTerminal{t: r.t, out: &lockedBuffer{}, ended: make(chan struct{}), wait: sync.OnceValue(cmd.Wait)}
	cmd.Stdout = p.out
	cmd.Stderr = p.out
	var err error
	if p.in, err = cmd.StdinPipe(); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		r.t.Fatal(err)
	}
	p.group = cmd.Process.Pid
	go func() {
		defer close(p.ended)
		_ = p.wait() // Later calls get the same error.
	}()
	r.t.Cleanup(func() {
		if !p.hasEnded() {
			_ = syscall.Kill(-p.group, syscall.SIGKILL) // It may have ended meanwhile.
		}
		<-p.ended
		if r.t.Failed() {
			r.t.Logf("%s ends with:\n%s", line, tail(p.out.String(), 25))
		}
	})
	return p
}

func (p *programTerminal) hasEnded() bool {
	select {
	case <-p.ended:
		return true
	default:
		return false
	}
}

func (p *programTerminal) typeLine(line string) {
	p.t.Helper()
	if _, err := fmt.Fprintln(p.in, line); err != nil {
		p.t.Fatal(err)
	}
}

// await waits for output that matches a pattern, and returns the last group of the match.
func (p *programTerminal) await(pattern string) string {
	p.t.Helper()
	wanted := regexp.MustCompile(pattern)
	nodetest.Await(p.t, pattern, func() bool { return p.hasEnded() || wanted.MatchString(p.out.String()) })
	found := wanted.FindStringSubmatch(p.out.String())
	if found == nil {
		p.t.Fatalf("the program has ended without %q", pattern)
	}
	return found[len(found)-1]
}

// interrupt presses Ctrl-C, and returns an error if the program fails.
func (p *programTerminal) interrupt() error {
	if err := syscall.Kill(-p.group, syscall.SIGINT); err != nil {
		return err
	}
	_ = p.wait() // After a signal, `go run` itself fails, but it only prints the status of a program that has failed.
	if status := regexp.MustCompile(`(?m)^(exit status|signal:) .*`).FindString(p.out.String()); status != "" {
		return fmt.Errorf("the program has ended with %s", status)
	}
	return nil
}
