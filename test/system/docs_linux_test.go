package system_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestDocumentedCommands runs the commands of the readings in order, indented and fenced ones. A
// node runs until the next one replaces it.
func TestDocumentedCommands(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel() // it mostly waits
	if !ownNetwork(t) {
		return
	}
	for _, pages := range readings {
		first, _, _ := strings.Cut(pages[0], "#")
		t.Run(filepath.Base(first), func(t *testing.T) {
			r, ran := newReader(t), 0
			for _, page := range pages {
				ran += r.follow(page)
			}
			r.stop()
			if ran < 5 {
				t.Errorf("only %d commands were found", ran)
			}
		})
	}
}

func TestEachPageWithACommandIsFollowed(t *testing.T) {
	pages, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no pages: %v", err)
	}
	followed := slices.Concat(slices.Concat(readings...), firstHour, procedures, toolPages, []string{paymentsPage, developPage, httpAPIPage, applicationsPage, "docs/gateway.md"}) // TestManualRecordsAnItem has the last
	for _, path := range pages {
		page := "docs/" + filepath.Base(path)
		var inSections []documentedCommand
		for _, section := range followed {
			if strings.HasPrefix(section, page+"#") {
				inSections = append(inSections, documentedCommands(t, section)...)
			}
		}
		for _, c := range documentedCommands(t, page) {
			isRun := slices.Contains(followed, page) || slices.Contains(inSections, c)
			if (c.fenced || strings.HasPrefix(c.line, "lp2pnode")) && !notRun.MatchString(c.line) && !isRun {
				t.Errorf("%s: no test runs %q (add the page to readings in docs_examples_linux_test.go)", page, c.line)
			}
		}
	}
}

// documentedCommand is a line of an indented block, or of one that is fenced as sh.
type documentedCommand struct {
	line   string // without its comment
	fenced bool
}

// documentedCommands returns the commands of a page, or of its section PAGE#HEADING, in their order.
func documentedCommands(t *testing.T, page string) (commands []documentedCommand) {
	t.Helper()
	path, heading, _ := strings.Cut(page, "#")
	raw, err := os.ReadFile(filepath.Join("../..", path))
	if err != nil {
		t.Fatal(err)
	}
	text, _, _ := strings.Cut(string(raw), "\n## Layout")
	if heading != "" {
		_, section, found := strings.Cut(text, "\n## "+heading+"\n")
		if !found {
			t.Fatalf("%s has no section %q", path, heading)
		}
		text, _, _ = strings.Cut(section, "\n## ")
	}
	comment := regexp.MustCompile(`(^|\s+)# .*$`)
	fence := "" // the line that began it
	for line := range strings.Lines(text) {
		switch typed := comment.ReplaceAllString(strings.TrimSpace(line), ""); {
		case strings.HasPrefix(typed, "```") && fence == "":
			fence = typed
		case strings.HasPrefix(typed, "```"):
			fence = ""
		case typed != "" && (fence == "```sh" || fence == "" && strings.HasPrefix(line, "    ")):
			commands = append(commands, documentedCommand{typed, fence != ""})
		}
	}
	return commands
}

// ownNetwork runs the calling test again in a process with its own empty network, where the
// default ports are free. It reports whether this is that process.
func ownNetwork(t *testing.T) bool {
	t.Helper()
	const mark = "LP2P_TEST_OWN_NETWORK"
	if os.Getenv(mark) != "" {
		return true
	}
	attr := &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if os.Getuid() != 0 {
		attr.Cloneflags |= syscall.CLONE_NEWUSER
		attr.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}}
		attr.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}}
	}
	script := `ip link set lo up && exec "$@"`
	probe := exec.Command("bash", "-c", script, "bash", "true")
	probe.SysProcAttr = attr
	if out, err := probe.CombinedOutput(); err != nil {
		t.Skipf("no network namespaces here: %v %s", err, out)
	}
	_, subtests, _ := strings.Cut(flag.Lookup("test.run").Value.String(), "/")
	again := exec.CommandContext(t.Context(), "bash", "-c", script, "bash", os.Args[0], "-test.run=^"+t.Name()+"$/"+subtests, "-test.v")
	again.SysProcAttr = attr
	again.Env = append(os.Environ(), mark+"=1")
	out, err := again.CombinedOutput()
	if err != nil {
		t.Fatalf("in its own network: %v\n%s", err, out)
	}
	t.Logf("%s", out)
	return false
}

// reader runs the commands of a page as a reader would type them.
type reader struct {
	t    *testing.T
	dir  string
	env  []string
	node *exec.Cmd // the running node
	data string    // its data directory
	peer *exec.Cmd // a second node, as on another machine
	log  *lockedBuffer

	printed  string // by the last documented command
	peerHome string // of the second machine; "" gives each of its nodes a new one
}

const defaultData = "~/.local/share/lp2pnode"

const peerAPI = " --api 127.0.0.1:9571"

func newReader(t *testing.T) *reader {
	r := &reader{t: t, dir: t.TempDir(), log: &lockedBuffer{}}
	home := filepath.Join(r.dir, "home")
	if err := os.Mkdir(home, 0o700); err != nil {
		t.Fatal(err)
	}
	for _, entry := range os.Environ() {
		if !strings.HasPrefix(entry, "LP2P_") && !strings.HasPrefix(entry, "XDG_DATA_HOME=") {
			r.env = append(r.env, entry)
		}
	}
	r.env = append(r.env, "HOME="+home, "LP2P_PASSPHRASE=correct horse", "LP2P_MAX_HASHRATE=200000", "LP2P_MINE_ALONE=true",
		"DISPLAY=", "WAYLAND_DISPLAY=") // open opens no browser
	for name, text := range map[string]string{"report.pdf": "a report", "node.toml": "genesis = \"our-lab.json\"\ndata-dir = \"~/our-lab\"\n"} {
		if err := os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	repository, err := filepath.Abs("../..")
	if err == nil {
		err = os.Symlink(filepath.Join(repository, "examples"), filepath.Join(r.dir, "examples"))
	}
	if err != nil {
		t.Fatal(err)
	}
	r.output("lp2pnode genesis new lan.json --chain-id lan --interval 500ms --difficulty 2000")
	t.Cleanup(func() {
		if r.kill(); t.Failed() {
			t.Logf("the log of the nodes ends:\n%s", tail(r.log.String(), 10))
		}
	})
	return r
}

// shell returns a command as the reader types it.
func (r *reader) shell(ctx context.Context, line string, env ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-o", "pipefail", "-c", line)
	cmd.Dir, cmd.Env = r.dir, slices.Concat(r.env, env)
	return cmd
}

// output runs a command, requires that it succeeds, and returns its output.
func (r *reader) output(line string) string {
	r.t.Helper()
	cmd, errs := r.shell(r.t.Context(), line), &lockedBuffer{}
	cmd.Stderr = errs
	out, err := cmd.Output()
	if err != nil && !strings.HasPrefix(line, "lp2pnode doctor") { // it may report a problem of this machine
		r.t.Fatalf("%s: %v\n%s%s\nthe log of the node ends:\n%s", line, err, out, errs, tail(r.log.String(), 25))
	}
	return string(out)
}

// field runs a command with --json, and returns the text at a path in its answer.
func (r *reader) field(line string, path ...string) string {
	r.t.Helper()
	var value any
	out := r.output(line + " --json")
	err := json.Unmarshal([]byte(out), &value)
	for _, name := range path {
		object, _ := value.(map[string]any)
		value = object[name]
	}
	text, found := value.(string)
	if !found {
		r.t.Fatalf("%s: want a text at %v, got %v\n%s", line, path, err, out)
	}
	return text
}

// set gives a variable to the next commands.
func (r *reader) set(name, value string) { r.env = append(r.env, name+"="+value) }

// follow runs the commands of a page, and returns their number.
func (r *reader) follow(page string) (ran int) {
	r.t.Helper()
	for _, c := range documentedCommands(r.t, page) {
		if notRun.MatchString(c.line) {
			continue
		}
		typed := examples.Replace(c.line)
		if needsNoPassphrase(page, typed) {
			typed += " --no-passphrase"
		}
		program, _, _ := strings.Cut(typed, " ")
		if _, err := exec.LookPath(program); err != nil && program != "source" {
			r.t.Logf("NOT TESTED: %s: %v", c.line, err)
			continue
		}
		r.prepare(page, c.line)
		r.do(strings.ReplaceAll(typed, defaultData+"/node.key", r.data+"/node.key"))
		ran++
	}
	return ran
}

// do runs a command until it ends or, if it starts a node, until that works.
func (r *reader) do(typed string) {
	r.t.Helper()
	is := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(typed) }
	switch {
	case is(`^lp2pnode lab( |$)`):
		r.lab(typed)
	case is(`^lp2pnode join `):
		r.join(typed)
	case is(`^lp2pnode --dev( |$)`):
		r.startDev(typed)
	case !is(`^lp2pnode( run)?( --|$)`):
		r.printed = r.output(typed)
	case is(peerAPI):
		r.startPeer(typed)
	default:
		if !is(`--(genesis|config|data-dir)`) {
			typed += " --genesis lan.json" // the built-in chain is slow
		}
		if r.node != nil && is(`--ephemeral|--bootstrap`) {
			r.join(typed)
		} else {
			r.start(typed)
		}
	}
}

// lab stops the nodes, and runs a scenario to its end or a lab until it answers.
func (r *reader) lab(line string) {
	r.t.Helper()
	r.stop()
	if strings.Contains(line, " run ") {
		r.output(line)
		return
	}
	r.node = r.launch(line)
	nodetest.Await(r.t, line, func() bool { return r.shell(r.t.Context(), "curl -fs http://127.0.0.1:9471/v1/lab").Run() == nil })
}

// launch starts a command that runs until it is interrupted.
func (r *reader) launch(line string, env ...string) *exec.Cmd {
	r.t.Helper()
	cmd := r.shell(context.Background(), "exec "+line, env...)
	cmd.Stdout, cmd.Stderr = r.log, r.log
	if err := cmd.Start(); err != nil {
		r.t.Fatal(err)
	}
	return cmd
}

// start replaces the running node by a new one, and waits for some blocks.
func (r *reader) start(line string) {
	r.t.Helper()
	r.stop()
	r.data = defaultData
	if found := regexp.MustCompile(`--data-dir (\S+)`).FindStringSubmatch(line); found != nil {
		r.data = found[1]
	}
	r.node = r.launch(line)
	nodetest.Await(r.t, line, func() bool {
		return r.status("").Height >= 3 || r.status("").Height > 0 && strings.Contains(r.output("lp2pnode status"), "when there are transactions")
	})
}

// startDev replaces the running node by that of a development chain, and pastes the line that it prints.
func (r *reader) startDev(line string) {
	r.t.Helper()
	r.stop()
	earlier := len(r.log.String())
	r.node = r.launch(line, "TMPDIR="+r.dir)
	var export string
	nodetest.Await(r.t, line, func() bool {
		export = exportLine.FindString(r.log.String()[earlier:])
		return export != ""
	})
	r.data = r.output(export + `printf %s "$LP2P_DATA_DIR"`)
	r.set("LP2P_DATA_DIR", r.data)
}

// join starts a second node as on another machine, and waits until it is connected.
func (r *reader) join(line string) {
	r.t.Helper()
	r.startPeer(line, "HOME="+cmp.Or(r.peerHome, r.t.TempDir()), "LP2P_API=127.0.0.1:9571", "LP2P_LISTEN=/ip4/127.0.0.1/tcp/9570")
	nodetest.Await(r.t, line, func() bool { return r.status(peerAPI).Peers > 0 })
}

// startPeer replaces the second node, and waits until its API answers.
func (r *reader) startPeer(line string, env ...string) {
	r.t.Helper()
	r.end(&r.peer)
	r.peer = r.launch(line, env...)
	nodetest.Await(r.t, line, func() bool { return r.status(peerAPI).PeerID != "" })
	r.set("PEER", r.status(peerAPI).PeerID)
}

// status returns what a node reports, or the zero value while it does not answer.
func (r *reader) status(flags string) (s status) {
	out, err := r.shell(r.t.Context(), "lp2pnode status --json"+flags).Output()
	if err == nil && json.Unmarshal(out, &s) != nil {
		r.t.Fatalf("status: %s", out)
	}
	return s
}

// stop ends both nodes.
func (r *reader) stop() {
	r.t.Helper()
	r.end(&r.peer)
	r.end(&r.node)
}

func (r *reader) end(node **exec.Cmd) {
	r.t.Helper()
	cmd := *node
	if *node = nil; cmd == nil {
		return
	}
	if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil {
		r.t.Errorf("%s: %v\n%s", cmd.Args, err, tail(r.log.String(), 25))
	}
}

func (r *reader) kill() {
	for _, cmd := range []*exec.Cmd{r.peer, r.node} {
		if cmd != nil {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
		}
	}
}
