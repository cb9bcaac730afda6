package system_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// expect runs a command with the machine's data directory, and checks its exit status and its output.
func (m *machine) expect(status int, pattern string, args ...string) string {
	m.t.Helper()
	cmd := m.command(args...)
	cmd.Env = append(cmd.Env, "LP2P_DATA_DIR="+m.dir)
	out, err := cmd.CombinedOutput()
	if exitCode(err) != status || !regexp.MustCompile("(?s)"+pattern).Match(out) {
		m.t.Fatalf("%s: %s: want status %d and %q, got %v:\n%s", m.name, args, status, pattern, err, out)
	}
	return string(out)
}

func (m *machine) awaitStatus(what string, holds func(client.Status) bool) (s client.Status) {
	m.t.Helper()
	m.await(what, func() (ok bool) {
		s, ok = ask[client.Status](m, "status")
		return ok && holds(s)
	})
	return s
}

func (m *machine) awaitDiscovery(what string, holds func(client.Discovery) bool) {
	m.t.Helper()
	m.await(what, func() bool {
		d, ok := ask[client.Discovery](m, "peers --missing")
		return ok && holds(d)
	})
}

// TestLANIsFoundBehindDozensOfNetworks has more interfaces than one socket can join, with names that
// reveal nothing, and with the same addresses on both machines. The LAN comes last.
func TestLANIsFoundBehindDozensOfNetworks(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	var nodes []*machine
	for range 2 {
		name := l.plug()
		script := "link del eth0\n"
		for i := range 40 {
			script += fmt.Sprintf("link add net%d up type veth peer name veth%[1]d\nlink set veth%[1]d up\naddr add 10.1.%[1]d.1/24 dev net%[1]d\n", i)
		}
		script += fmt.Sprintf("link add eth0 up type veth peer name %s netns %sswitch\naddr add %s/24 dev eth0\n", name, l.prefix, l.address(name))
		batch := l.at(name, "ip", "-batch", "-")
		batch.Stdin = strings.NewReader(script)
		if out, err := batch.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		l.on(name, "sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1")
		l.ip("-n", l.prefix+"switch", "link", "set", name, "master", "br0", "up")
		nodes = append(nodes, l.bootIn(name, t.TempDir(), "--mine=false"))
	}
	t.Logf("connected after %s", awaitPeers(1, nodes...))
}

// TestLANNamesWhatKeepsNodesApart removes one obstacle after the other.
func TestLANNamesWhatKeepsNodesApart(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	l.needIPTables()
	name := l.plug()
	l.on(name, "ip", "-4", "addr", "flush", "dev", "eth0")
	rules := []string{"INPUT -p udp --dport 5353 -j DROP", "INPUT -p tcp --dport 9470 -j REJECT", "OUTPUT -p tcp --dport 9470 -j REJECT"}
	for _, rule := range rules {
		l.on(name, strings.Fields("iptables -A "+rule)...)
	}
	args := []string{"--mine=false", "--listen", "/ip4/0.0.0.0/tcp/9470"}
	m, other := l.bootIn(name, t.TempDir(), args...), l.boot(args...)
	blames := func(cause string) func(client.Discovery) bool {
		return func(d client.Discovery) bool {
			return slices.ContainsFunc(d.Interfaces, func(i client.Interface) bool { return i.Name == "eth0" && strings.Contains(i.Problem, cause) })
		}
	}
	m.awaitDiscovery("an interface without an address", blames("link-local"))
	m.expect(0, "note +mDNS does not work on eth0: .*link-local", "doctor")
	m.expect(0, "synced +unknown", "status")

	l.on(name, "sysctl", "-qw", "net.ipv6.conf.all.disable_ipv6=1")
	l.on(name, "ip", "addr", "add", l.address(name)+"/24", "dev", "eth0")
	m.awaitDiscovery("blocked multicast", blames("firewall"))
	m.expect(0, "mDNS does not work on eth0: .*5353", "peers")

	l.on(name, strings.Fields("iptables -D "+rules[0])...)
	m.awaitDiscovery("a blocked port", func(d client.Discovery) bool { return len(d.Missing) == 1 })
	missing := l.entry(other.name) + " cannot be reached .*refused.*next attempt"
	m.expect(0, missing, "peers")
	m.expect(1, missing, "doctor")

	l.on(name, "iptables", "-F")
	t.Logf("connected %s after the port was opened", m.await("a peer", func() bool { return strings.Contains(m.log.String(), "peer connected") }))
}

// Members of a permissioned network do not use mDNS either.
func TestLANDoctorNamesALostLinkWithoutMDNS(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	other := l.boot("--mine=false", "--mdns=false")
	m := l.boot("--mine=false", "--mdns=false", "--bootstrap", l.entry(other.name))
	awaitPeers(1, m)
	if report := m.expect(0, "", "doctor"); strings.Contains(report, "no link") {
		t.Errorf("the cable is plugged in, but doctor says:\n%s", report)
	}
	l.on(m.name, "ip", "link", "add", "docker0", "type", "bridge") // It has no link either, which is normal.
	l.cable(m.name, "down")
	other.stop()
	m.awaitStatus("solitude", func(s client.Status) bool { return s.CutOff != "" })
	m.awaitDiscovery("a failed dial", func(d client.Discovery) bool { return len(d.Missing) > 0 })
	m.expect(1, "problem +this machine has no link on eth0, so it cannot reach", "doctor")
	if report := m.expect(1, "cut off", "doctor", "--data-dir", t.TempDir(), "--api", "127.0.0.1:9471"); strings.Contains(report, "no link") {
		t.Errorf("a node that is only known by its API may be on another machine, but doctor says:\n%s", report)
	}
}

func TestLANDoctorNamesALostLinkBesideAVPN(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	other := l.boot("--mine=false", "--mdns=false")
	m := l.boot("--mine=false", "--mdns=false", "--bootstrap", l.entry(other.name)+",/ip4/192.0.2.1/tcp/9470")
	awaitPeers(1, m)
	for _, line := range []string{"add wg0 type veth peer name wg1", "set wg0 up", "set wg1 up", "add eth1 type veth peer name eth2"} {
		l.on(m.name, append([]string{"ip", "link"}, strings.Fields(line)...)...)
	}
	m.awaitDiscovery("a failed dial", func(d client.Discovery) bool { return len(d.Missing) > 0 })
	if report := m.expect(1, "", "doctor"); strings.Contains(report, "no link") {
		t.Errorf("the cable is plugged in, but doctor says:\n%s", report)
	}
	l.cable(m.name, "down")
	m.await("the loss of the carrier", func() bool {
		state, _ := l.at(m.name, "ip", "link", "show", "eth0").Output()
		return strings.Contains(string(state), "NO-CARRIER")
	})
	m.expect(1, "problem +this machine has no link on eth0", "doctor") // The node need not have lost its peer yet.
	other.stop()
	m.awaitDiscovery("two failed dials", func(d client.Discovery) bool { return len(d.Missing) == 2 })
	m.awaitStatus("solitude", func(s client.Status) bool { return s.CutOff != "" })
	m.expect(1, "problem +this machine has no link on eth0, so(?s:.*)doctor: 1 problem\n", "doctor")

	l.on(m.name, "ip", "addr", "flush", "dev", "eth0")
	l.on(m.name, "ip", "addr", "add", "10.8.0.2/24", "dev", "wg0")
	l.on(m.name, "ip", "route", "add", "default", "dev", "wg0")
	if report := m.expect(1, "note +there is no link on .*eth0", "doctor"); strings.Contains(report, "plug in") {
		t.Errorf("the peers are behind the VPN, but doctor blames the cable:\n%s", report)
	}
}

// TestLANKeepsDiallingIPv6AndQUIC lets more than a hundred dials of each kind fail, at addresses
// that libp2p takes for public. They are reserved for documentation, and exist only in the namespaces.
func TestLANKeepsDiallingIPv6AndQUIC(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	here, there := l.plug(), l.plug()
	l.on(here, "ip", "addr", "add", "3fff::1/128", "dev", "eth0", "nodad")
	l.on(there, "ip", "addr", "add", "3fff::2/64", "dev", "eth0", "nodad")
	common := []string{"--mine=false", "--mdns=false", "--reach=false"}
	l.bootIn(there, t.TempDir(), common...)
	l.bootIn(there, t.TempDir(), append(common, "--api", "off", "--listen", "/ip6/::/udp/9000/quic-v1")...)
	entries := "/ip6/3fff::2/tcp/9470"
	for port := 9000; port < 9110; port++ {
		entries += fmt.Sprintf(",/ip6/3fff:%d::2/udp/%d/quic-v1", port-9000, port)
	}
	m := l.bootIn(here, t.TempDir(), append(common, "--bootstrap", entries)...)
	m.awaitDiscovery("failed dials", func(d client.Discovery) bool { return len(d.Missing) == 111 })
	l.on(here, "ip", "route", "add", "3fff::/64", "dev", "eth0")
	m.awaitDiscovery("both peers", func(d client.Discovery) bool {
		if i := slices.IndexFunc(d.Missing, func(p client.MissingPeer) bool { return strings.Contains(p.Error, "black hole") }); i >= 0 {
			t.Fatal(d.Missing[i])
		}
		return len(d.Missing) == 109
	})
	awaitPeers(2, m)
}

// TestLANMinerThatIsCutOffDoesNotVouch follows a pupil who goes offline, records and pays there, and returns.
func TestLANMinerThatIsCutOffDoesNotVouch(t *testing.T) {
	t.Parallel()
	l := newLAN(t)
	genesis := fastGenesis(t, map[string]any{"initial_difficulty": 1000, "retarget_window": 0})
	class := l.boot("--genesis", genesis, "--mine-alone", "--max-hashrate", "4000")
	pupil := l.boot("--genesis", genesis, "--mine=false")
	awaitPeers(1, class, pupil)
	files := t.TempDir()
	permit, early, late := filepath.Join(files, "permit"), filepath.Join(files, "early.json"), filepath.Join(files, "late.json")
	if err := os.WriteFile(permit, []byte("granted"), 0o600); err != nil {
		t.Fatal(err)
	}
	class.expect(0, "", "key", "new", "--no-passphrase")
	class.expect(0, "", "record", permit, "--subject", "permit", "--receipt", early)
	there := class.awaitStatus("its height", func(client.Status) bool { return true })
	pupil.awaitStatus("the record", func(s client.Status) bool { return s.Height >= there.Height })
	pupil.stop()

	// It mines only while it is offline, so the reorg takes all its coins.
	pupil.expect(0, "", "key", "import", "default", filepath.Join(pupil.dir, "node.key"), "--no-passphrase")
	l.cable(pupil.name, "down")
	pupil.start("--genesis", genesis, "--max-hashrate", "2000")
	before := pupil.awaitStatus("its start", func(client.Status) bool { return true })
	pupil.expect(2, `^NOT PROVED YET.*peers\s+forget`, "verify", early, "--file", permit, "--current")
	pupil.expect(0, `"VALID".*"cut_off"`, "verify", early, "--file", permit, "--json")
	// An ephemeral visitor ends the minute for which a node waits for its peers before it mines.
	visitor := pupil.command("--genesis", genesis, "--ephemeral", "--mine=false", "--bootstrap", "127.0.0.1")
	if err := visitor.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = visitor.Process.Kill(); _ = visitor.Wait() })
	pupil.awaitStatus("coins", func(s client.Status) bool { return s.Height > before.Height })
	_ = visitor.Process.Kill()
	pupil.awaitStatus("solitude", func(s client.Status) bool { return s.CutOff != "" })
	for range 2 {
		pupil.expect(0, `"cut_off": "it has no peers`, "record", permit, "--subject", "own", "--receipt", late, "--json")
	}
	pupil.expect(0, "", "send", there.PeerID, "30")
	pupil.expect(0, "", "send", there.PeerID, "7")
	text := regexp.MustCompile(`[0-9a-f]{64}`).FindString(pupil.expect(0, "", "record", "--text", "I was here"))
	pupil.expect(0, "cut off", "tx", text, "--wait", "1")
	alone := pupil.awaitStatus("its height", func(client.Status) bool { return true })
	pupil.stop()

	class.awaitStatus("more work", func(s client.Status) bool { return s.Height > alone.Height+20 })
	l.cable(pupil.name, "up")
	pupil.start("--genesis", genesis, "--mine=false")
	pupil.await("a gap", func() bool {
		pool, _ := ask[struct {
			Count int
			Gaps  []client.Gap
		}](pupil, "pool")
		return len(pool.Gaps) == 1 && pool.Count == 2
	})
	moved := pupil.expect(1, "but the record is in its block", "verify", late, "--file", permit)
	renewed := filepath.Join(files, "renewed.json")
	pupil.expect(0, "", "receipt", regexp.MustCompile(`lp2pnode\s+receipt\s+(\w+)`).FindStringSubmatch(moved)[1], "--out", renewed)
	pupil.expect(0, "^VALID", "verify", renewed, "--file", permit)

	pupil.expect(0, text+".*amount of 7", "pool")
	for _, warning := range []string{"warning: earlier payments.*amount of 7", "^transaction"} { // It cannot pay the 7 either.
		var fix []string
		pupil.await("a command that frees the text", func() bool {
			s, _ := ask[struct{ Detail string }](pupil, "tx "+text)
			_, command, found := strings.CutLast(s.Detail, "lp2pnode ") // It cannot afford to resume the payment, so it takes the filler.
			fix = strings.Fields(command)
			return found
		})
		pupil.expect(0, warning, fix...)
	}
	pupil.expect(0, "included", "tx", text, "--wait", "1")
}
