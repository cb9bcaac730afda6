package system_test

import (
	"bufio"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// exportLine matches the last line of the banner of --dev.
var exportLine = regexp.MustCompile(`export LP2P_DATA_DIR=(.*)\n`)

// devMachine is a home and a temporary directory, both below root, in which nothing else runs.
type devMachine struct {
	t    testing.TB
	root string
}

// devNode is a running lp2pnode --dev.
type devNode struct {
	*devMachine
	cmd    *exec.Cmd
	log    *lockedBuffer
	banner string
	dir    string
}

func newDevMachine(t testing.TB) *devMachine { return &devMachine{t, t.TempDir()} }

func (m *devMachine) command(line string, env ...string) *exec.Cmd {
	cmd := exec.Command("lp2pnode", strings.Fields(line)...)
	cmd.Dir = m.root
	cmd.Env = append([]string{"HOME=" + m.root, "TMPDIR=" + m.root}, env...)
	return cmd
}

// start runs lp2pnode --dev, and reads its banner as a script would.
func (m *devMachine) start(flags string, env ...string) *devNode {
	m.t.Helper()
	n := &devNode{devMachine: m, cmd: m.command("--dev "+flags, env...), log: &lockedBuffer{}}
	n.cmd.Stderr = n.log
	out, err := n.cmd.StdoutPipe()
	if err == nil {
		err = n.cmd.Start()
	}
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() {
		_ = n.cmd.Process.Kill() // It may have ended.
		_ = n.cmd.Wait()
	})
	defer out.Close()
	for lines := bufio.NewScanner(out); lines.Scan(); {
		n.banner += lines.Text() + "\n"
		if found := exportLine.FindStringSubmatch(n.banner); found != nil {
			n.dir = strings.Trim(found[1], "'")
			return n
		}
	}
	_ = n.cmd.Wait() // for the rest of the log
	m.t.Fatalf("want a line to export, got\n%s%s", n.banner, n.log)
	return nil
}

// run runs a command after the line to export, and requires that it succeeds without a warning.
func (n *devNode) run(line string) string {
	n.t.Helper()
	out, err := n.command(line, "LP2P_DATA_DIR="+n.dir).CombinedOutput()
	if err != nil || strings.Contains(string(out), "warning") {
		n.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

func (n *devNode) status() *client.Status {
	n.t.Helper()
	status, err := client.New(regexp.MustCompile(`http://\S+`).FindString(n.banner)).Status(n.t.Context())
	if err != nil {
		n.t.Fatal(err)
	}
	return status
}

func (n *devNode) stop(signal os.Signal) {
	n.t.Helper()
	if err := n.cmd.Process.Signal(signal); err != nil {
		n.t.Fatal(err)
	}
	if err := n.cmd.Wait(); err != nil {
		n.t.Fatalf("%v\n%s", err, n.log)
	}
}

// requireOnly requires that the machine has exactly these files and directories, without looking into the directories.
func (m *devMachine) requireOnly(want ...string) {
	m.t.Helper()
	got, err := fs.Glob(os.DirFS(m.root), "*")
	if err != nil || !slices.Equal(got, want) {
		m.t.Errorf("want only %v on the machine, got %v, %v", want, got, err)
	}
}

func TestDevelopmentChainsRunSideBySideAndLeaveNothingBehind(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	m := newDevMachine(t)
	mining := m.start("")
	onDemand := m.start("--mine=false", "LP2P_DATA_DIR="+mining.dir)
	if mining.status().Genesis == onDemand.status().Genesis {
		t.Error("want a chain for each node")
	}
	mining.run("send bob 5 --key alice --wait")
	mining.run("record --text hello --key carol")
	if out := mining.run("key new mine --no-passphrase"); !strings.Contains(out, "is deleted when the node") || !strings.Contains(mining.banner, "temporary") {
		t.Errorf("want to be told that the keys are temporary, got\n%s%s", mining.banner, out)
	}
	mining.run("chain mine --blocks 20 --parent 0")
	onDemand.run("send carol 1000000 --key bob")
	if height := onDemand.status().Height; height != 0 {
		t.Errorf("want no block without chain mine, got %d", height)
	}
	if out := onDemand.run("chain mine --blocks 1"); !strings.Contains(out, "block 1 with 1 transaction") {
		t.Errorf("want the payment in the first block, got %s", out)
	}
	for _, n := range []*devNode{mining, onDemand} {
		n.run("account bob")
		status := n.status()
		isOpen := func(address string) bool { return !strings.HasPrefix(address, "/ip4/127.0.0.1/") }
		if status.BehindCode != "" || status.Reading != client.ReadingLocal || slices.ContainsFunc(status.Addresses, isOpen) {
			t.Errorf("want a node on loopback that is not behind, got %+v", status)
		}
	}
	mining.stop(syscall.SIGINT)
	onDemand.stop(syscall.SIGTERM)
	m.requireOnly()
}

func TestNamedDevelopmentChainIsKeptAndIgnoresTheSettingsOfOtherNodes(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	m := newDevMachine(t)
	n := m.start("--data-dir kept")
	n.run("send bob 5 --key alice --wait")
	before := n.status()
	n.stop(syscall.SIGTERM)

	settings := filepath.Join(n.dir, "lp2pnode-settings.toml")
	if err := os.WriteFile(settings, []byte("mine = false\nmin-fee = 1000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	n = m.start("--data-dir kept", "LP2P_CONFIG="+settings, "LP2P_API=off", "LP2P_MINE=false", "LP2P_MEMBERS_ONLY=true", "LP2P_MISSPELT=1")
	if !strings.Contains(n.banner, "unset LP2P_API and LP2P_CONFIG") {
		t.Errorf("want the variables that would mislead other commands, got\n%s", n.banner)
	}
	after := n.status()
	if after.Genesis != before.Genesis || after.Height < before.Height || after.Miner == "" {
		t.Fatalf("want the same chain with a miner, got %+v", after)
	}
	n.run("send bob 5 --key alice --wait")
	n.stop(syscall.SIGTERM)
	m.requireOnly("kept")
}

// BenchmarkDev measures how long a test waits for a development chain, and for a payment on it.
func BenchmarkDev(b *testing.B) {
	report := func(b *testing.B, took []time.Duration) {
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(median(took), "p50-ms")
		b.ReportMetric(slices.Min(took).Seconds()*1000, "min-ms")
	}
	b.Run("ready", func(b *testing.B) {
		m := newDevMachine(b)
		var took []time.Duration
		for b.Loop() {
			began := time.Now()
			n := m.start("")
			took = append(took, time.Since(began))
			n.stop(syscall.SIGTERM)
		}
		report(b, took)
	})
	b.Run("send", func(b *testing.B) {
		n := newDevMachine(b).start("")
		var took []time.Duration
		for b.Loop() {
			began := time.Now()
			n.run("send bob 1 --key alice --wait")
			took = append(took, time.Since(began))
		}
		report(b, took)
	})
}
