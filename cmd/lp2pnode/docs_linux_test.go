package main_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// TestDocumentedCommands runs the commands in the indented blocks of these pages in order. A
// node runs until the next one replaces it.
func TestDocumentedCommands(t *testing.T) {
	tier.Need(t, tier.Processes)
	if !ownNetwork(t) {
		return
	}
	for _, page := range []string{"README.md", "docs/operating.md", "docs/classroom.md", "docs/consortium.md", "docs/develop.md"} {
		t.Run(page, func(t *testing.T) {
			r, ran := newReader(t), 0
			for _, line := range documentedCommands(t, page) {
				program, _, _ := strings.Cut(line, " ")
				if slices.Contains(otherTools, program) {
					continue
				}
				if _, err := exec.LookPath(program); err != nil && program != "source" {
					t.Logf("NOT TESTED: %s: %v", line, err)
					continue
				}
				if page == "docs/classroom.md" && line == "lp2pnode forks" {
					r.forkAndHeal()
				}
				r.do(line)
				ran++
			}
			r.stop()
			if ran < 5 {
				t.Errorf("only %d commands were found", ran)
			}
		})
	}
}

// continuedBy has the pages whose examples go on with the chain of another page.
var continuedBy = map[string][]string{
	"docs/operating.md": {"docs/install.md", "docs/networks.md", "docs/groups.md", "docs/backup.md", "docs/monitoring.md", "docs/sizing.md"},
}

// documentedCommands returns the commands of a page and of those that continue it.
func documentedCommands(t *testing.T, first string) (lines []string) {
	t.Helper()
	for _, page := range append([]string{first}, continuedBy[first]...) {
		raw, err := os.ReadFile(filepath.Join("../..", page))
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, indentedLines(string(raw))...)
	}
	return lines
}

// otherTools are programs that this test does not run. Tests in deploy run the containers
// and check the systemd unit.
var otherTools = []string{"go", "sudo", "systemctl", "journalctl", "docker", "docker-compose"}

// indentedLines returns the lines in the indented blocks of a page, without comments.
func indentedLines(page string) []string {
	page, _, _ = strings.Cut(page, "\n## Layout")
	comment := regexp.MustCompile(`\s+# .*$`)
	var lines []string
	fenced := false
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "```") {
			fenced = !fenced
		}
		if command, ok := strings.CutPrefix(line, "    "); ok && !fenced {
			lines = append(lines, comment.ReplaceAllString(strings.TrimSpace(command), ""))
		}
	}
	return lines
}

// examples replaces the placeholders in the documented commands. It also makes the chains
// fast.
var examples = strings.NewReplacer(
	"--trust HASH", "--trust $HASH", "TO AMOUNT", "default 1", "PEER", "$PEER", "ADDRESS", "miner",
	"/dns4/ledger.example.org/tcp/9470", "/ip4/127.0.0.1/tcp/9470",
	"--bootstrap north.example.org,east.example.org", "--bootstrap 127.0.0.1:9470,127.0.0.1:9570",
	"--chain-id our-lab", "--chain-id our-lab --interval 500ms --difficulty 2000",
	"--validator NORTH --validator EAST --validator SOUTH --validator WEST", "--validator ~/union",
	"north=ADMIN1,east=ADMIN2,south=ADMIN3,west=ADMIN4", "north=$(lp2pnode key list | grep ^admin | grep -o '12D3KooW[^ ]*')",
)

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
	again := exec.CommandContext(t.Context(), "bash", "-c", script, "bash", os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	again.SysProcAttr = attr
	again.Env = append(os.Environ(), mark+"=1")
	if out, err := again.CombinedOutput(); err != nil {
		t.Fatalf("in its own network: %v\n%s", err, out)
	}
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
		if !strings.HasPrefix(entry, "LP2P_") {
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
	t.Cleanup(r.kill)
	return r
}

// shell returns a command as the reader types it.
func (r *reader) shell(ctx context.Context, line string, env ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "bash", "-c", line)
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

func (r *reader) do(line string) {
	r.t.Helper()
	typed := strings.ReplaceAll(examples.Replace(line), defaultData+"/node.key", r.data+"/node.key")
	if regexp.MustCompile(`^lp2pnode( run)?( --|$)`).MatchString(typed) {
		if !regexp.MustCompile(`--(genesis|config|data-dir)`).MatchString(typed) {
			typed += " --genesis lan.json" // the built-in chain is slow
		}
		if r.node != nil && (strings.Contains(typed, "--ephemeral") || strings.Contains(typed, "--bootstrap")) {
			r.join(typed)
		} else {
			r.start(typed)
		}
		return
	}
	if strings.Contains(typed, "$HASH") {
		var found struct{ Tip struct{ Hash string } }
		if err := json.Unmarshal([]byte(r.output("lp2pnode verify report.json --api 127.0.0.1:9471 --json")), &found); err != nil {
			r.t.Fatal(err)
		}
		r.env = append(r.env, "HASH="+found.Tip.Hash)
	}
	r.output(typed)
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

// start replaces the running node by a new one, and waits for some blocks.
func (r *reader) start(line string) {
	r.t.Helper()
	r.stop()
	r.data = defaultData
	if found := regexp.MustCompile(`--data-dir (\S+)`).FindStringSubmatch(line); found != nil {
		r.data = found[1]
	}
	r.node = r.shell(context.Background(), "exec "+line)
	r.node.Stdout, r.node.Stderr = r.log, r.log
	if err := r.node.Start(); err != nil {
		r.t.Fatal(err)
	}
	nodetest.Await(r.t, line, func() bool {
		return r.status("").Height >= 3 || r.status("").Height > 0 && strings.Contains(r.output("lp2pnode status"), "when there are transactions")
	})
}

// join starts a second node as on another machine, and waits until it is connected.
func (r *reader) join(line string) {
	r.t.Helper()
	r.end(&r.peer)
	r.peer = r.shell(context.Background(), "exec "+line, "HOME="+r.t.TempDir(), "LP2P_API=127.0.0.1:9571", "LP2P_LISTEN=/ip4/127.0.0.1/tcp/9570")
	if err := r.peer.Start(); err != nil {
		r.t.Fatal(err)
	}
	nodetest.Await(r.t, line, func() bool { return r.status(peerAPI).Peers > 0 })
	r.env = append(r.env, "PEER="+r.status(peerAPI).PeerID)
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
