package system_test

import (
	"bufio"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// The bad connections of this test.
const (
	wireRate  = "5mbit"
	wireLoss  = "0.02"
	wireDelay = 50 * time.Millisecond // each way
)

// badWire limits the rate of a machine in both directions, and drops some packets. It also
// delays them if the kernel supports that, and reports whether it does.
func (l *lan) badWire(name string) (delayed bool) {
	l.t.Helper()
	ns := l.prefix + name
	for _, end := range [][2]string{{ns, "eth0"}, {l.prefix + "switch", name}} {
		delay := exec.Command("tc", "-n", end[0], "qdisc", "add", "dev", end[1], "root", "handle", "1:", "netem", "delay", wireDelay.String())
		at := []string{"root"}
		if delay.Run() == nil {
			delayed, at = true, []string{"parent", "1:1", "handle", "10:"}
		}
		limit := slices.Concat([]string{"-n", end[0], "qdisc", "add", "dev", end[1]}, at,
			[]string{"tbf", "rate", wireRate, "burst", "10kb", "latency", "200ms"})
		if out, err := exec.Command("tc", limit...).CombinedOutput(); err != nil {
			l.t.Skipf("no tbf here: %v: %s", err, strings.TrimSpace(string(out)))
		}
	}
	l.lose(name)
	return delayed
}

// lose drops some of the packets that arrive at a machine.
func (l *lan) lose(name string) {
	l.t.Helper()
	out, err := exec.Command("ip", "netns", "exec", l.prefix+name, "iptables", "-A", "INPUT", "-i", "eth0",
		"-m", "statistic", "--mode", "random", "--probability", wireLoss, "-j", "DROP").CombinedOutput()
	if err != nil {
		l.t.Skipf("no iptables with statistic match here: %v: %s", err, strings.TrimSpace(string(out)))
	}
}

// run starts a program on a machine and returns the first line that it prints.
func (l *lan) run(name string, args ...string) string {
	l.t.Helper()
	cmd := exec.Command("ip", slices.Concat([]string{"netns", "exec", l.prefix + name}, args)...)
	log := &lockedBuffer{}
	cmd.Stderr = log
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		l.t.Fatalf("start %s: %v", args[0], err)
	}
	l.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		l.t.Fatalf("%s printed nothing: %v: %s", args[0], err, log)
	}
	return strings.TrimSpace(line)
}

// badWires is a LAN with four peers whose connections are slow and lose packets. The first two are
// good, and the others are bad.
type badWires struct {
	*lan
	chain chainOnDisk
	args  []string
	peers []string
}

func newBadWires(t testing.TB, blocks int) *badWires {
	w := &badWires{lan: newLAN(t), chain: makeChain(t, blocks, 4000, nil)}
	w.args = []string{"--genesis", w.chain.genesis, "--mdns=false", "--mine=false"}
	for _, manner := range []string{"good", "good", "hang", "garbage"} {
		w.peers = append(w.peers, w.badlyWired(w.chain, manner, w.args))
	}
	return w
}

// catchUp lets a new node fetch the chain from these peers, and returns how long that took.
func (w *badWires) catchUp(from ...string) (time.Duration, *machine) {
	name, c := w.plug(), w.chain
	w.lose(name)
	m := w.bootIn(name, w.t.TempDir(), slices.Concat(w.args, []string{"--bootstrap", strings.Join(from, ",")})...)
	done := fmt.Sprintf("height=%d tip=%s", c.height, c.tip[:8])
	took := m.await("the whole chain", func() bool { return strings.Contains(m.log.String(), done) })
	if s, ok := ask[client.Status](m, "status"); !ok || s.Tip.String() != c.tip {
		w.t.Fatalf("%s is at %d %s, want %d %s", m.name, s.Height, s.Tip, c.height, c.tip)
	}
	return took, m
}

// TestLANCatchesUpOverBadWires checks that a new node gets the chain, and reports what is wrong
// with the bad peers.
func TestLANCatchesUpOverBadWires(t *testing.T) {
	tier.Need(t, tier.Long)
	w := newBadWires(t, 5000)
	_, m := w.catchUp(w.peers...)
	reasons := map[string][]string{"hang": {"stalled"}, "garbage": {"bad headers", "bad answer", "bad blocks"}}
	list, _ := ask[[]client.Peer](m, "peers")
	for _, p := range list {
		want, bad := reasons[p.Agent]
		got := []string{p.PauseReason, p.Reason}
		if bad && !slices.ContainsFunc(want, func(r string) bool { return slices.Contains(got, r) }) {
			t.Errorf("the peer that does %s: got pause reason %q, want one of %q", p.Agent, got, want)
		}
		if !bad && !slices.Contains([]string{"", "stalled", "busy"}, p.PauseReason) { // its connection is bad too
			t.Errorf("a good peer: got pause reason %q", p.PauseReason)
		}
		delete(reasons, p.Agent)
	}
	if len(reasons) > 0 {
		t.Errorf("want one of the reasons %v, got %+v", reasons, list)
	}
}

// badlyWired starts a peer that has the chain and a bad connection, and returns its address.
func (l *lan) badlyWired(c chainOnDisk, manner string, args []string) string {
	l.t.Helper()
	name := l.plug()
	delayed := l.badWire(name)
	outside := fmt.Sprintf("/ip4/%s/tcp/9470", l.address(name))
	listen := outside
	if !delayed {
		listen = "/ip4/127.0.0.1/tcp/9472"
	}
	var id string
	if manner == "good" {
		m := l.bootIn(name, c.copied(l.t), append(args, "--listen", listen)...)
		m.await("its chain", func() bool {
			s, ok := ask[client.Status](m, "status")
			id = s.PeerID
			return ok && s.Height == c.height
		})
	} else {
		printed := l.run(name, "badpeer", "-manner", manner, "-listen", listen, "-headers", c.headers)
		id = printed[strings.LastIndex(printed, "/")+1:]
	}
	if !delayed {
		l.run(name, "slowwire", "-listen", l.address(name)+":9470", "-target", "127.0.0.1:9472", "-delay", wireDelay.String())
	}
	return outside + "/p2p/" + id
}
