package system_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node/keys"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// archiveNetwork is validators that take turns, and a user with a key. The first node keeps the
// address of its API over a restart.
type archiveNetwork struct {
	t             testing.TB
	nodes         []*process
	genesis, home string
	key           keys.Key // the one in home
}

func startArchiveNetwork(t testing.TB, program string, validators int, interval time.Duration, genesisFlags ...string) *archiveNetwork {
	n := &archiveNetwork{t: t, genesis: filepath.Join(t.TempDir(), "genesis.json"), key: keys.Generate()}
	n.home = homeWith(t, n.key)
	args := append([]string{"genesis", "new", n.genesis, "--chain-id", "test", "--consensus", "authority", "--interval", interval.String()}, genesisFlags...)
	for i := range validators {
		p := &process{&nodetest.Process{Program: []string{program}, Args: []string{"--genesis", n.genesis}, Dir: t.TempDir()}, t, fmt.Sprint("node ", i)}
		n.nodes, args = append(n.nodes, p), append(args, "--validator", validatorAddress(t, p.Dir))
	}
	command(t, args...)
	for i, p := range n.nodes {
		for _, earlier := range n.nodes[:i] {
			p.Args = append(p.Args, "--bootstrap", earlier.Addr())
		}
		p.run()
	}
	first := n.nodes[0]
	first.Args = append(first.Args, "--api", first.host())
	first.await("a final block", func() bool { return first.Status().Final.Height > 0 })
	return n
}

func (n *archiveNetwork) command(args ...string) *exec.Cmd {
	return exec.CommandContext(n.t.Context(), "lp2pnode", append(args, "--data-dir", n.home, "--api", n.nodes[0].host())...)
}

func (n *archiveNetwork) verify(receipt, path string) *exec.Cmd {
	return exec.CommandContext(n.t.Context(), "lp2pnode", "verify", receipt, "--file", path, "--genesis", n.genesis, "--data-dir", n.home)
}

// expect runs a command, and checks its exit status and parts of its output.
func (n *archiveNetwork) expect(cmd *exec.Cmd, status int, parts ...string) {
	n.t.Helper()
	out, err := cmd.CombinedOutput()
	if exitCode(err) != status || slices.ContainsFunc(parts, func(part string) bool { return !bytes.Contains(out, []byte(part)) }) {
		n.t.Fatalf("%s: want status %d and %q, got %v\n%s", cmd, status, parts, err, out)
	}
}

func (n *archiveNetwork) transactions() (txs []*chain.Transaction) {
	for next, tip := uint64(1), n.nodes[0].Status().Height; next <= tip; {
		blocks, err := n.nodes[0].API.Blocks(n.t.Context(), next, 100)
		if err != nil {
			n.t.Fatal(err)
		}
		for _, b := range blocks {
			txs, next = append(txs, b.Transactions...), next+1
		}
	}
	return txs
}

// TestArchiveOfGoSourceNamesThreeChanges also kills the first command while it waits for the
// receipt. It cannot have ended by then, because no block becomes final without the third validator.
func TestArchiveOfGoSourceNamesThreeChanges(t *testing.T) {
	tier.Need(t, tier.Long)
	tier.Need(t, tier.Processes)
	t.Parallel()
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	dir, receipt := t.TempDir(), filepath.Join(t.TempDir(), "go.jsonl")
	source, err := filepath.EvalSymlinks(filepath.Join(strings.TrimSpace(string(root)), "src"))
	if err := errors.Join(err, os.CopyFS(dir, os.DirFS(source))); err != nil {
		t.Fatal(err)
	}
	n := startArchiveNetwork(t, "lp2pnode", 3, 200*time.Millisecond)

	n.nodes[2].Stop()
	killed := n.command("record", dir, "--receipt", receipt)
	if err := killed.Start(); err != nil {
		t.Fatal(err)
	}
	nodetest.Await(t, "the root in a block", func() bool { return len(n.transactions()) > 0 })
	if err := errors.Join(killed.Process.Kill(), killed.Wait()); killed.ProcessState.Success() {
		t.Fatalf("want a command that is killed before its end, got %v", err)
	}
	if items, _, proved := linesIn(receipt); len(items) == 0 || proved {
		t.Fatalf("want a receipt file that has items and no receipt, got a receipt: %v", proved)
	}
	n.nodes[2].run()
	awaitFinal(t, n.nodes[0].Status().Height-1, n.nodes...)
	n.expect(n.command("record", dir, "--receipt", receipt), 0, "recorded", "(0 new)")
	if txs := n.transactions(); len(txs) != 1 {
		t.Errorf("want one transaction, got %d", len(txs))
	}
	n.expect(n.verify(receipt, dir), 0, "VALID: ")

	changed := filepath.Join(dir, "fmt", "print.go")
	content, err := os.ReadFile(changed)
	if err := errors.Join(err, os.WriteFile(changed, bytes.Replace(content, []byte("func"), []byte("fund"), 1), 0o600),
		os.Remove(filepath.Join(dir, "net", "http", "server.go")), os.WriteFile(filepath.Join(dir, "os", "extra.go"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	n.expect(n.verify(receipt, dir), 1, "1 changed, 1 missing, 1 new", "changed  fmt/print.go\nmissing  net/http/server.go\nnew      os/extra.go\n")
}

// linesIn returns the log that a receipt file has so far, and how many of its batches wait.
func linesIn(path string) (log []byte, waiting int, proved bool) {
	raw, _ := os.ReadFile(path) // it may not exist yet
	r, err := record.NewBatchReader(bytes.NewReader(raw))
	if err != nil {
		return nil, 0, false
	}
	for l, err := r.Next(); err == nil; l, err = r.Next() {
		log = append(append(log, l.Line...), '\n')
	}
	return log, len(r.Waiting()), r.Receipt() != nil
}

// TestLogSurvivesKillsOfBothSides kills the node under the command, then the command, starts the
// command without the node, and kills it while batches are on their way.
func TestLogSurvivesKillsOfBothSides(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	n := startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond)
	receipt, log, written := filepath.Join(t.TempDir(), "app.jsonl"), filepath.Join(t.TempDir(), "app.log"), []byte{}
	var cmd *exec.Cmd
	var pipe io.WriteCloser
	begin := func() {
		var err error
		cmd = n.command("record", "--lines", "--receipt", receipt)
		if pipe, err = cmd.StdinPipe(); err != nil || cmd.Start() != nil {
			t.Fatal("cannot start the command", err)
		}
	}
	feedUntil := func(what string, ok func(waiting int, proved bool) bool) {
		nodetest.Await(t, what, func() bool {
			line := fmt.Appendf(nil, "line at byte %d\n", len(written))
			if _, err := pipe.Write(line); err != nil {
				t.Fatal(err)
			}
			written = append(written, line...)
			_, waiting, proved := linesIn(receipt)
			return ok(waiting, proved)
		})
		nodetest.Await(t, "all lines in the file", func() bool { has, _, _ := linesIn(receipt); return bytes.Equal(has, written) })
	}
	kill := func() { _, _ = cmd.Process.Kill(), cmd.Wait() }

	begin()
	feedUntil("a receipt, and a batch on its way", func(waiting int, proved bool) bool { return proved && waiting > 0 })
	n.expect(n.command("record", "--lines", "--receipt", receipt), 1, "is in use by another command")
	n.nodes[0].Kill()
	feedUntil("batches that wait for the node", func(waiting int, _ bool) bool { return waiting >= 5 })
	kill()
	begin()
	feedUntil("one line", func(int, bool) bool { return true })
	n.nodes[0].run()
	feedUntil("most receipts", func(waiting int, _ bool) bool { return waiting > 0 && waiting < 4 })
	kill()
	n.expect(n.command("record", "--lines", "--receipt", receipt), 0, "recorded")

	if err := os.WriteFile(log, written, 0o600); err != nil {
		t.Fatal(err)
	}
	n.expect(n.verify(receipt, log), 0, "VALID: ")
	var recorded uint64
	for _, tx := range n.transactions() {
		b, _ := record.ParseBatch(tx.Data)
		recorded += b.Lines
	}
	if want := uint64(bytes.Count(written, []byte("\n"))); recorded != want {
		t.Errorf("want each of %d lines in one batch of the chain, got %d", want, recorded)
	}
}
