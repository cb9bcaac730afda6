package system_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	cosignature "github.com/transparency-dev/formats/note"

	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/checkpoint/witnesstest"
	"github.com/lp2pnode/lp2pnode/internal/testenv"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// needPrograms skips a test unless the programs are in the PATH. .ci/run installs them.
func needPrograms(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			t.Skipf("%s is missing: see witness_tools in .ci/run", name)
		}
	}
}

// tool returns a command in the user's directory.
func (l *publishedLog) tool(name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(l.t.Context(), name, args...)
	cmd.Dir = l.home
	return cmd
}

// serveTool starts a program whose last flag takes an address, and returns its URL and its output.
func (l *publishedLog) serveTool(name string, args ...string) (string, *lockedBuffer) {
	address := testenv.FreeAddress()
	out := inBackground(l.t, l.tool(name, append(args, address)...))
	nodetest.Await(l.t, name, func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return "http://" + address, out
}

// startLitewitness follows docs/witnesses.md, and returns the line for a policy.
func (l *publishedLog) startLitewitness() string {
	page, err := os.ReadFile("../../docs/witnesses.md")
	if err != nil {
		l.t.Fatal(err)
	}
	_, steps, _ := strings.Cut(string(page), "witnessctl@v0.11.0\n")
	steps, _, _ = strings.Cut(strings.NewReplacer(" ORIGIN", " "+logOrigin, " KEY", " "+l.key).Replace(steps), " 127.0.0.1:7380\n")
	lines := strings.Split(steps, "\n")
	for _, line := range lines[:len(lines)-1] {
		if flags, is := strings.CutPrefix(line, "ssh-agent "); is { // in the foreground, so that it ends with the test
			awaitMatch(l.t, inBackground(l.t, l.tool("sh", "-c", "exec ssh-agent -D "+flags)), "(Agent pid)")
		} else {
			l.expect(l.tool("sh", "-c", line), 0, "")
		}
	}
	url, out := l.serveTool("sh", "-c", "exec "+lines[len(lines)-1]+` "$0"`)
	return fmt.Sprintln("witness auditor", awaitMatch(l.t, out, `vkeys="?([^"\s]+)`), url)
}

// requireFsck needs the line of success, because fsck exits with 0 after damage too. It has hung with one worker.
func (l *publishedLog) requireFsck() {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), 5*time.Minute)
	defer cancel()
	l.expect(exec.CommandContext(ctx, "tessera-fsck", "-storage_url", "file://"+l.www, "-public_key", filepath.Join(l.www, "log.vkey"), "-N", "4", "-ui=false"), 0, "Successfully fsck'd")
}

// checkWithStockLibrary runs testdata/stockproof on the saved proof of a receipt.
func (l *publishedLog) checkWithStockLibrary(receipt string) {
	l.t.Helper()
	raw, _ := os.ReadFile(filepath.Join(l.home, receipt))
	r, err := record.ParseReceipt(raw)
	if err != nil {
		l.t.Fatal(err)
	}
	l.expect(l.command("checkpoint", "proof", receipt, "--policy", "union.policy", "--checkpoints", l.www, "--out", "saved.tlog-proof"), 0, "wrote")
	l.expect(l.tool("stockproof", "union.policy", "saved.tlog-proof", r.Tip.Hash.String()), 0, "verified")
	l.expect(l.tool("stockproof", "union.policy", "saved.tlog-proof", r.Header.Hash.String()), 1, "not verified")
}

func TestLitewitnessCosignsFourValidatorsAndRefusesASecondHistory(t *testing.T) {
	tier.Need(t, tier.Long)
	needPrograms(t, "litewitness", "witnessctl", "tessera-fsck", "stockproof", "ssh-agent")
	t.Parallel()
	n := startArchiveNetwork(t, "lp2pnode", 4, 200*time.Millisecond)
	l := newPublishedLog(t, n.nodes[0].host(), t.TempDir())
	policy := l.setPolicy(l.startLitewitness())
	following := l.publish("--policy", "union.policy", "--interval", "1s")
	out := inBackground(t, following)
	awaitMatch(t, out, `(cosigned by auditor)`)
	l.recordAs(n, "report.json", "", "--text", "agreed")
	for range 3 {
		n.growBeyondReceipts()
		final := n.nodes[0].Status().Final.Height
		nodetest.Await(t, "a later cosignature", func() bool { c := l.current(policy); return c.Size >= final && len(c.Cosigned) == 1 })
	}
	if _ = following.Process.Signal(os.Interrupt); following.Wait() != nil {
		t.Fatal(out)
	}
	l.requireFsck()
	l.checkWithStockLibrary("report.json")
	l.requireRefusedSecondHistory(n)
}

func TestFsckAcceptsThreeLevelsOfTiles(t *testing.T) {
	tier.Need(t, tier.Long)
	needPrograms(t, "tessera-fsck")
	t.Parallel()
	node := witnesstest.StartNode(t, 100)
	l := newPublishedLog(t, node.Client.URL(), t.TempDir())
	for _, size := range []uint64{256, 66_000} {
		node.Grow(size)
		l.expect(l.publish("--once"), 0, fmt.Sprint("published ", size))
		l.requireFsck()
	}
}

func TestOmniwitnessCosignsWithMLDSA(t *testing.T) {
	tier.Need(t, tier.Release)
	needPrograms(t, "omniwitness")
	t.Parallel()
	n := startArchiveNetwork(t, "lp2pnode", 1, 200*time.Millisecond)
	l := newPublishedLog(t, n.nodes[0].host(), t.TempDir())
	secret, public, err := cosignature.GenerateMLDSAKey("auditor.example.org")
	if err != nil {
		t.Fatal(err)
	}
	l.write("witness.key", secret)
	l.write("logs.yaml", fmt.Sprintf("Logs:\n  - Origin: %s\n    PublicKey: %s\n", logOrigin, l.key))
	url, _ := l.serveTool("omniwitness", "-metrics_listen=", "-db_file", "witness.db", "-private_key_path", "witness.key", "-additional_logs", "logs.yaml", "-listen")
	l.setPolicy(fmt.Sprintln("witness auditor", public, url))
	l.expect(l.publish("--once", "--policy", "union.policy"), 0, "cosigned by auditor")
	l.recordAs(n, "report.json", "", "--text", "agreed")
	n.growBeyondReceipts()
	l.expect(l.publish("--once", "--policy", "union.policy"), 0, "cosigned by auditor")
	l.requireRefusedSecondHistory(n)
}
