package system_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// lan is a switch with machines. Each is a network namespace. The switch has its own too,
// because a firewall on the host may drop bridged packets.
type lan struct {
	t      testing.TB
	prefix string // of all namespace names
	subnet string // the first three bytes of all addresses
	hosts  int    // number of machines
}

// switches numbers the switches, so that parallel tests have different namespaces.
var switches atomic.Int64

// newLAN makes a LAN without machines.
func newLAN(t testing.TB) *lan { return newSwitch(t, fmt.Sprintf("10.77.%d", os.Getpid()%256)) }

func newSwitch(t testing.TB, subnet string) *lan {
	t.Helper()
	tier.Need(t, tier.LAN)
	if os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	l := &lan{t: t, prefix: fmt.Sprintf("lp2p%d-%d-", os.Getpid(), switches.Add(1)), subnet: subnet}
	if out, err := exec.Command("ip", "netns", "add", l.prefix+"switch").CombinedOutput(); err != nil {
		t.Skipf("no network namespaces here: %v: %s", err, strings.TrimSpace(string(out)))
	}
	t.Cleanup(func() { l.remove("switch") })
	if out, err := exec.Command("ip", "-n", l.prefix+"switch", "link", "add", "br0", "type", "bridge").CombinedOutput(); err != nil {
		t.Skipf("no bridges here: %v: %s", err, strings.TrimSpace(string(out)))
	}
	l.ip("-n", l.prefix+"switch", "link", "set", "br0", "up")
	return l
}

func (l *lan) remove(name string) {
	if out, err := exec.Command("ip", "netns", "del", l.prefix+name).CombinedOutput(); err != nil {
		l.t.Errorf("remove namespace %s%s: %v: %s", l.prefix, name, err, out)
	}
}

func (l *lan) ip(args ...string) {
	l.t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		l.t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// plug adds a machine to the switch and returns its name.
func (l *lan) plug() string {
	l.t.Helper()
	l.hosts++
	name := fmt.Sprintf("host%d", l.hosts)
	ns := l.prefix + name
	l.ip("netns", "add", ns)
	l.t.Cleanup(func() { l.remove(name) })
	l.ip("-n", l.prefix+"switch", "link", "add", name, "type", "veth", "peer", "name", "eth0", "netns", ns)
	l.ip("-n", l.prefix+"switch", "link", "set", name, "master", "br0", "up")
	l.ip("-n", ns, "addr", "add", l.address(name)+"/24", "dev", "eth0")
	l.ip("-n", ns, "link", "set", "lo", "up")
	l.ip("-n", ns, "link", "set", "eth0", "up")
	return name
}

// cable sets the link of a machine up or down.
func (l *lan) cable(name, state string) {
	l.t.Helper()
	l.ip("-n", l.prefix+"switch", "link", "set", name, state)
}

// boot starts a node on a new machine.
func (l *lan) boot(args ...string) *machine {
	l.t.Helper()
	return l.bootIn(l.plug(), l.t.TempDir(), args...)
}

// bootIn starts a node on a machine with a data directory.
func (l *lan) bootIn(name, dir string, args ...string) *machine {
	l.t.Helper()
	m := l.machine(name, dir)
	m.start(args...)
	return m
}

// machine returns a machine of the switch, without a running node.
func (l *lan) machine(name, dir string) *machine {
	return &machine{t: l.t, name: name, dir: dir, wrap: []string{"ip", "netns", "exec", l.prefix + name}, log: &lockedBuffer{}}
}

// address returns the IP address of a machine.
func (l *lan) address(name string) string {
	return l.subnet + "." + strings.TrimPrefix(name, "host")
}

// machine is a network namespace with a node. Only programs on the machine reach its API.
type machine struct {
	t      testing.TB
	name   string
	dir    string   // data directory
	wrap   []string // runs a command on the machine
	binary string   // "" is the program in PATH
	cmd    *exec.Cmd
	log    *lockedBuffer
	begun  time.Time
}

// start starts the machine's node. It can be called again after the node has ended.
func (m *machine) start(args ...string) {
	m.t.Helper()
	m.cmd = m.command(append([]string{"--data-dir", m.dir}, args...)...)
	m.cmd.Stdout, m.cmd.Stderr = m.log, m.log
	if err := m.cmd.Start(); err != nil {
		m.t.Fatalf("start %s: %v", m.name, err)
	}
	m.begun = time.Now()
	m.t.Cleanup(m.kill)
}

// kill kills the node if it is running.
func (m *machine) kill() {
	if m.cmd.ProcessState == nil {
		_ = m.cmd.Process.Kill()
		_ = m.cmd.Wait()
	}
}

// stop interrupts the node, as a user does.
func (m *machine) stop() {
	m.t.Helper()
	if err := m.cmd.Process.Signal(os.Interrupt); err != nil {
		m.t.Fatal(err)
	}
	_ = m.cmd.Wait() // the log shows a failure
}

// await waits for a condition, and returns how long that took.
func (m *machine) await(what string, ok func() bool) time.Duration {
	m.t.Helper()
	begin := time.Now()
	nodetest.Await(m.t, m.name+": "+what, ok)
	return time.Since(begin)
}

// command runs lp2pnode on the machine.
func (m *machine) command(args ...string) *exec.Cmd {
	binary := m.binary
	if binary == "" {
		binary = "lp2pnode"
	}
	line := slices.Concat(m.wrap, []string{binary}, args)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "LP2P_") })
	return cmd
}

// ask returns the JSON output of a command on the machine, or false if the node's API does not
// answer.
func ask[T any](m *machine, command string) (answer T, ok bool) {
	m.t.Helper()
	out, err := m.command(append(strings.Fields(command), "--json")...).Output()
	if err != nil {
		return answer, false
	}
	if err := json.Unmarshal(out, &answer); err != nil {
		m.t.Fatalf("%s: %s --json: %v in %q", m.name, command, err, out)
	}
	return answer, true
}

// awaitConnected waits until the machines are connected with each other and have the same tip,
// at this height or above.
func awaitConnected(height uint64, machines ...*machine) (time.Duration, client.Status) {
	machines[0].t.Helper()
	var first client.Status
	took := machines[0].await(fmt.Sprintf("%d connected machines at height %d or more", len(machines), height), func() bool {
		for i, m := range machines {
			s, ok := ask[client.Status](m, "status")
			if i == 0 {
				first = s
			}
			if !ok || s.Height < height || s.Tip != first.Tip || s.Peers != len(machines)-1 {
				return false
			}
		}
		return true
	})
	return took, first
}

// awaitPeers waits until each machine has this many peers. It returns the time from the last
// start to the last connection.
func awaitPeers(peers int, machines ...*machine) time.Duration {
	machines[0].t.Helper()
	var last time.Time
	for _, m := range machines {
		m.await(fmt.Sprintf("%d peers", peers), func() bool {
			connected, _ := ask[[]client.Peer](m, "peers")
			connected = slices.DeleteFunc(connected, func(p client.Peer) bool { return p.State != client.PeerConnected })
			for _, p := range connected {
				if p.Since.After(last) {
					last = p.Since
				}
			}
			return len(connected) == peers
		})
	}
	return last.Sub(machines[len(machines)-1].begun)
}

// TestLANHealsAfterACutCable starts three nodes without flags, which find each other. One
// loses its connection and mines alone. When it is connected again, all agree on one chain.
// Outside the tier long, a limit keeps the miners from occupying three processors.
func TestLANHealsAfterACutCable(t *testing.T) {
	var flags []string
	if !tier.Asked(tier.Long) {
		flags = []string{"--max-hashrate=8000000"}
		t.Parallel() // it mostly waits
	}
	l := newLAN(t)
	nodes := []*machine{l.boot(flags...), l.boot(flags...), l.boot(flags...)}
	t.Logf("all connected %s after the last one's start", awaitPeers(2, nodes...).Round(time.Millisecond))
	took, tip := awaitConnected(1, nodes...)
	t.Logf("one tip at height %d, %s later", tip.Height, took.Round(time.Millisecond))

	lost, others := nodes[2], nodes[:2]
	l.cable(lost.name, "down")
	begin := time.Now()
	apart := time.NewTimer(20 * time.Second)
	<-apart.C
	lost.await("another tip than the others'", func() bool {
		here, _ := ask[client.Status](lost, "status")
		there, ok := ask[client.Status](others[0], "status")
		return ok && here.Tip != there.Tip
	})
	alone, _ := ask[client.Status](lost, "status")
	_, two := awaitConnected(1, others...)
	l.cable(lost.name, "up")
	t.Logf("after %s apart: the disconnected node at height %d with %d peers, the others at %d",
		time.Since(begin).Round(time.Second), alone.Height, alone.Peers, two.Height)

	took, tip = awaitConnected(max(alone.Height, two.Height), nodes...)
	t.Logf("one tip at height %d, %s after the reconnection", tip.Height, took.Round(time.Millisecond))
}

// TestLANNodesOfOtherChainsStayApart checks that nodes do not connect to a node of another
// chain on the same LAN.
func TestLANNodesOfOtherChainsStayApart(t *testing.T) {
	t.Parallel() // it mostly waits
	l := newLAN(t)
	other := l.boot("--genesis", fastGenesis(t, map[string]any{"chain_id": "other"}), slow)
	nodes := []*machine{l.boot("--mine=false"), l.boot("--mine=false")}
	took := awaitPeers(1, nodes...)
	other.await("blocks of its own", func() bool {
		s, ok := ask[client.Status](other, "status")
		return ok && s.Height >= 10
	})
	for _, m := range append(nodes, other) {
		peers, ok := ask[[]client.Peer](m, "peers")
		if want := map[bool]int{true: 0, false: 1}[m == other]; !ok || len(peers) != want {
			t.Errorf("%s: want %d peers, connected or not, got %+v", m.name, want, peers)
		}
		if log := m.log.String(); strings.Contains(log, "refused") || strings.Contains(log, "level=ERROR") {
			t.Errorf("%s: want no log lines about the other chain, got\n%s", m.name, tail(log, 40))
		}
		if _, err := os.Stat(filepath.Join(m.dir, "node.key")); err != nil {
			t.Errorf("%s has no key in its data directory: %v", m.name, err)
		}
	}
	t.Logf("two nodes of one chain connected after %s; the node of the other chain mined alone", took.Round(time.Millisecond))
}

// TestLANCopiedDataDirectory runs a node, a copy of it (as from a copied memory card) and a
// third node on one LAN. The third node bans nobody and stays on one chain with the original.
// The copy reports the problem and does not mine. Once its node.key is deleted, it is a normal
// peer.
func TestLANCopiedDataDirectory(t *testing.T) {
	t.Parallel() // it mostly waits
	l := newLAN(t)
	genesis := fastGenesis(t, nil)
	args := []string{"--genesis", genesis, slow}
	dir, copied := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	original := l.bootIn(l.plug(), dir, args...)
	original.await("a chain", func() bool {
		s, ok := ask[client.Status](original, "status")
		return ok && s.Height >= 3
	})
	original.stop()
	if out, err := exec.Command("cp", "-a", dir, copied).CombinedOutput(); err != nil {
		t.Fatalf("copy: %v: %s", err, out)
	}
	original = l.bootIn(original.name, dir, args...)
	third := l.boot(args...)
	awaitConnected(5, original, third)

	later := l.bootIn(l.plug(), copied, args...)
	took := later.await("an end of mining on the copy", func() bool {
		s, ok := ask[client.Status](later, "status")
		return ok && !s.Mining && strings.Contains(s.MiningPaused, "this node's key") && strings.Contains(s.Duplicate, "move node.key")
	})
	t.Logf("the copy stopped mining after %s", took.Round(time.Millisecond))
	for _, m := range []*machine{original, later} {
		if out, err := m.command("doctor", "--data-dir", m.dir, "--genesis", genesis).CombinedOutput(); err == nil || !strings.Contains(string(out), "this node's key") {
			t.Errorf("%s: doctor does not report the copy: %v\n%s", m.name, err, out)
		}
	}
	before, _ := ask[client.Status](later, "status")
	mined := func(m *machine) int { return strings.Count(m.log.String(), "msg=mined ") }
	byOriginal, byCopy := mined(original), mined(later)
	original.await("more blocks of its own", func() bool { return mined(original) >= byOriginal+3 })
	if blocks := mined(later) - byCopy; blocks > 0 {
		t.Errorf("the copy mined %d blocks", blocks)
	}
	// A peer that takes the copy for the original may connect to it for a moment.
	later.await("the end of all connections", func() bool {
		s, ok := ask[client.Status](later, "status")
		return ok && s.Peers == 0
	})
	if log := third.log.String(); strings.Contains(log, "peer penalized") || strings.Contains(log, "peer banned") {
		t.Errorf("the third node penalized a peer:\n%s", tail(log, 20))
	}
	awaitConnected(before.Height+3, original, third)

	later.stop()
	if err := os.Remove(filepath.Join(copied, "node.key")); err != nil {
		t.Fatal(err)
	}
	awaitConnected(before.Height+3, original, third, l.bootIn(later.name, copied, args...))
}
