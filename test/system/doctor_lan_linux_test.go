package system_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/node/doctor"
)

// entry returns the multiaddr of a machine's node.
func (l *lan) entry(name string) string { return "/ip4/" + l.address(name) + "/tcp/9470" }

// at returns a command that runs on a machine.
func (l *lan) at(name string, line ...string) *exec.Cmd {
	line = slices.Concat([]string{"ip", "netns", "exec", l.prefix + name}, line)
	cmd := exec.Command(line[0], line[1:]...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "LP2P_") })
	return cmd
}

// on runs a command on a machine and requires that it succeeds.
func (l *lan) on(name string, line ...string) {
	l.t.Helper()
	if out, err := l.at(name, line...).CombinedOutput(); err != nil {
		l.t.Fatalf("%s: %s: %v: %s", name, strings.Join(line, " "), err, out)
	}
}

// needIPTables skips the test if iptables is missing.
func (l *lan) needIPTables() {
	l.t.Helper()
	if _, err := exec.LookPath("iptables"); err != nil {
		l.t.Skip("needs iptables")
	}
}

// behind adds a machine behind a router with network address translation.
func (l *lan) behind(router string) string {
	l.t.Helper()
	l.needIPTables()
	name := "inside"
	l.ip("netns", "add", l.prefix+name)
	l.t.Cleanup(func() { l.remove(name) })
	l.ip("-n", l.prefix+router, "link", "add", "lan0", "type", "veth", "peer", "name", "eth0", "netns", l.prefix+name)
	l.ip("-n", l.prefix+router, "addr", "add", "192.168.50.1/24", "dev", "lan0")
	l.ip("-n", l.prefix+router, "link", "set", "lan0", "up")
	l.ip("-n", l.prefix+name, "addr", "add", "192.168.50.2/24", "dev", "eth0")
	l.ip("-n", l.prefix+name, "link", "set", "lo", "up")
	l.ip("-n", l.prefix+name, "link", "set", "eth0", "up")
	l.ip("-n", l.prefix+name, "route", "add", "default", "via", "192.168.50.1")
	l.on(router, "sysctl", "-qw", "net.ipv4.ip_forward=1")
	l.on(router, "iptables", "-t", "nat", "-A", "POSTROUTING", "-o", "eth0", "-j", "MASQUERADE")
	return name
}

// diagnosis is the report of doctor.
type diagnosis []doctor.Result

// diagnose runs doctor, and checks that its exit status matches its report.
func diagnose(t testing.TB, cmd *exec.Cmd) diagnosis {
	t.Helper()
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := cmd.Run()
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	var d diagnosis
	if err := json.Unmarshal(stdout.Bytes(), &d); err != nil {
		t.Fatalf("doctor: %v in %q; stderr: %q", err, stdout.String(), stderr.String())
	}
	if problems := d.problems(); (len(problems) > 0) != (err != nil) {
		t.Errorf("got exit status %v with the problems %+v", err, problems)
	}
	return d
}

func (d diagnosis) problems() diagnosis {
	return slices.DeleteFunc(slices.Clone(d), func(r doctor.Result) bool { return r.OK })
}

// want fails unless the report has this result of a check, with this text.
func (d diagnosis) want(t testing.TB, check string, ok bool, found string) {
	t.Helper()
	if !slices.ContainsFunc(d, func(r doctor.Result) bool {
		return r.Check == check && r.OK == ok && strings.Contains(r.Found, found)
	}) {
		t.Errorf("want check %s, ok %t, with %q; got %+v", check, ok, found, d)
	}
}

// doctor runs lp2pnode doctor on a machine without a node.
func (l *lan) doctor(name string, args ...string) diagnosis {
	l.t.Helper()
	line := []string{"lp2pnode", "doctor", "--json", "--data-dir", filepath.Join(l.t.TempDir(), "data")}
	return diagnose(l.t, l.at(name, append(line, args...)...))
}

// doctor runs lp2pnode doctor on a machine with a node.
func (m *machine) doctor(args ...string) diagnosis {
	m.t.Helper()
	return diagnose(m.t, m.command(append([]string{"doctor", "--json", "--data-dir", m.dir}, args...)...))
}

func TestDoctorFindsTheNodesOfALAN(t *testing.T) {
	l := newLAN(t)
	a, b := l.boot("--mine=false"), l.boot("--mine=false")
	awaitPeers(1, a, b)
	running := a.doctor("--bootstrap", l.entry(b.name))
	running.want(t, "node", true, "peers: 1")
	running.want(t, "bootstrap", true, "the same chain")
	newcomer := l.plug()
	alone := l.doctor(newcomer, "--bootstrap", l.entry(b.name))
	alone.want(t, "bootstrap", true, "the same chain")
	alone.want(t, "lan", true, l.entry(a.name)+": the same chain")
	alone.want(t, "lan", true, l.entry(b.name)+": the same chain")
	if problems := append(running.problems(), alone.problems()...); len(problems) > 0 {
		t.Errorf("got %+v", problems)
	}

	l.needIPTables()
	for _, protocol := range []string{"tcp", "udp"} {
		l.on(a.name, "iptables", "-A", "INPUT", "-p", protocol, "--dport", "9470", "-j", "DROP")
	}
	blocked := l.doctor(newcomer, "--bootstrap", l.entry(a.name))
	blocked.want(t, "bootstrap", false, l.entry(a.name))
	blocked.want(t, "lan", false, l.entry(a.name))
	blocked.want(t, "lan", true, l.entry(b.name))
}

// TestDoctorReportsANodeThatHangs stops a process that uses the data directory, so that it
// does not answer.
func TestDoctorReportsANodeThatHangs(t *testing.T) {
	t.Parallel() // it mostly waits
	l := newLAN(t)
	m := l.boot("--mine=false")
	m.await("its API", func() bool { _, ok := ask[client.Status](m, "status"); return ok })
	var holder struct{ PID int }
	raw, err := os.ReadFile(filepath.Join(m.dir, "node.json"))
	if err != nil || json.Unmarshal(raw, &holder) != nil || holder.PID == 0 {
		t.Fatalf("read the holder of %s: %v in %q", m.dir, err, raw)
	}
	if err := syscall.Kill(holder.PID, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Kill(holder.PID, syscall.SIGCONT) }()
	m.doctor().want(t, "node", false, fmt.Sprintf("process %d", holder.PID))
}
