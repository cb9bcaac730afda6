package system_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestLANNewcomersHour follows docs/install.md: a new chain on a LAN of three machines, a machine
// that joins from another network, a record with its receipt, probes, a backup, a restored machine,
// and an upgrade.
func TestLANNewcomersHour(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Parallel() // it mostly waits
	l := newLAN(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("curl is missing; install it")
	}
	begin := time.Now()
	done := func(what string) { t.Logf("%s after %s", what, time.Since(begin).Round(100*time.Millisecond)) }
	h := &hour{lan: l, shelf: t.TempDir()}
	h.genesis = filepath.Join(h.shelf, "our-lab.json")
	typed(t, exec.Command("lp2pnode", "genesis", "new", h.genesis, "--chain-id", "our-lab", "--interval", "1s", "--difficulty", "20000"))
	h.flags = []string{"--genesis", h.genesis, slow}

	// A LAN of three nodes without addresses.
	h.first, h.second, h.third = l.boot(h.flags...), l.boot(h.flags...), l.boot(h.flags...)
	awaitPeers(2, h.first, h.second, h.third)
	_, tip := awaitConnected(3, h.first, h.second, h.third)
	done("a LAN of three is on one tip")
	h.joinFromElsewhere(tip)
	done("a machine elsewhere has joined")
	id := h.record()
	done("a record is confirmed everywhere and its receipt verified")
	h.watch()
	done("all are ready and watched")
	h.loseAndRestore()
	done("a lost machine is restored")
	h.upgrade()
	typed(t, h.second.command("tx", id))
	done("a machine is upgraded")
}

// hour is the state of the test.
type hour struct {
	*lan
	shelf, genesis            string // a directory of files, and one in it
	flags                     []string
	first, second, third, far *machine
}

// joinFromElsewhere starts a node behind another router. It has the address of one node.
func (h *hour) joinFromElsewhere(tip client.Status) {
	h.t.Helper()
	h.plug()
	inside := h.behind("host4")
	h.far = h.machine(inside, h.t.TempDir())
	join := append([]string{"--bootstrap", h.entry(h.first.name)}, h.flags...)
	h.far.doctor(join...).want(h.t, "bootstrap", true, "the same chain")
	h.far.start(join...)
	h.far.await("the chain of the LAN", func() bool {
		s, ok := ask[client.Status](h.far, "status")
		return ok && s.Peers > 0 && s.Height >= tip.Height
	})
}

// record records a file on the remote machine, verifies its receipt without a node, and
// returns its id.
func (h *hour) record() string {
	h.t.Helper()
	report := filepath.Join(h.shelf, "report.pdf")
	if err := os.WriteFile(report, []byte("what was found"), 0o600); err != nil {
		h.t.Fatal(err)
	}
	typed(h.t, h.far.command("key", "new", "--no-passphrase", "--data-dir", h.far.dir))
	var recorded struct{ ID string }
	decoded(h.t, typed(h.t, h.far.command("record", report, "--data-dir", h.far.dir, "--json")), &recorded)
	typed(h.t, h.first.command("tx", recorded.ID, "--wait", "2", "--timeout", "2m"))
	receipt := filepath.Join(h.shelf, "report.json")
	typed(h.t, h.second.command("receipt", recorded.ID, "--out", receipt))
	typed(h.t, h.second.command("verify", receipt, "--api", "127.0.0.1:9471", "--file", report))
	return recorded.ID
}

// watch checks the probes and doctor on each machine.
func (h *hour) watch() {
	h.t.Helper()
	for _, m := range []*machine{h.first, h.second, h.third, h.far} {
		m.await("readiness", func() bool {
			return h.at(m.name, "curl", "-sf", "http://127.0.0.1:9471/readyz").Run() == nil
		})
		if raw := typed(h.t, h.at(m.name, "curl", "-sf", "http://127.0.0.1:9471/metrics")); !strings.Contains(raw, "lp2p") {
			h.t.Errorf("%s serves no metrics: %.300s", m.name, raw)
		}
		if problems := m.doctor(h.flags...).problems(); len(problems) > 0 {
			h.t.Errorf("%s: %+v", m.name, problems)
		}
	}
}

// loseAndRestore removes a machine and restores it from a backup, with the same identity.
func (h *hour) loseAndRestore() {
	h.t.Helper()
	third := h.third
	copied := filepath.Join(h.shelf, "backup")
	typed(h.t, third.command("backup", copied, "--data-dir", third.dir))
	before, _ := ask[client.Status](third, "status")
	key, err := os.ReadFile(filepath.Join(third.dir, "node.key"))
	if err != nil {
		h.t.Fatal(err)
	}
	third.kill()
	if err := os.RemoveAll(third.dir); err != nil {
		h.t.Fatal(err)
	}
	typed(h.t, third.command("restore", copied, "--data-dir", third.dir))
	if err := os.WriteFile(filepath.Join(third.dir, "node.key"), key, 0o600); err != nil {
		h.t.Fatal(err)
	}
	typed(h.t, third.command("chain", "verify", "--data-dir", third.dir, "--genesis", h.genesis))
	third.start(h.flags...)
	third.await("the chain of the others", func() bool {
		s, ok := ask[client.Status](third, "status")
		there, _ := ask[client.Status](h.first, "status")
		return ok && s.PeerID == before.PeerID && s.Peers >= 2 && s.Height > before.Height && s.Tip == there.Tip
	})
}

// upgrade replaces the program of a machine.
func (h *hour) upgrade() {
	h.t.Helper()
	second := h.second
	was, _ := ask[client.Status](second, "status")
	second.stop()
	binary := filepath.Join(h.shelf, "lp2pnode")
	replaceBinary(h.t, binary)
	second.binary = binary
	second.start(h.flags...)
	second.await("its old chain and peers", func() bool {
		s, ok := ask[client.Status](second, "status")
		return ok && s.PeerID == was.PeerID && s.Height >= was.Height && s.Peers >= 2
	})
}

// typed runs a command, requires that it succeeds, and returns its output.
func typed(t testing.TB, cmd *exec.Cmd) string {
	t.Helper()
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", strings.Join(cmd.Args, " "), err, out, errs.String())
	}
	return string(out)
}

func decoded(t testing.TB, text string, v any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), v); err != nil {
		t.Fatalf("%v in %q", err, text)
	}
}

// replaceBinary installs a copy of the program, as an upgrade does.
func replaceBinary(t testing.TB, path string) {
	t.Helper()
	from, err := exec.LookPath("lp2pnode")
	if err != nil {
		t.Fatal(err)
	}
	raw, err := os.ReadFile(from)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path+".new", raw, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}
