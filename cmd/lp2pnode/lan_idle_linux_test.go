package main_test

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// TestIdleLANIsSilent compares nodes with and without --reach. It counts the packets that they
// send, and those to the gateway and for UPnP from the start.
//
// How many packets QUIC makes of the same messages depends on the order in which goroutines run:
// a node sends between 160 and 380 in a minute. So the test averages over many nodes and minutes.
func TestIdleLANIsSilent(t *testing.T) {
	tier.Need(t, tier.Long)
	t.Parallel() // it mostly waits
	rows := []struct {
		name          string
		pairs         int
		flags         []string
		with, without []*machine
	}{{name: "default", pairs: 10}, {name: "TCP", pairs: 4, flags: []string{"--listen=/ip4/0.0.0.0/tcp/9470"}}}
	var all []*machine
	for i := range rows {
		row := &rows[i]
		for range row.pairs {
			row.with = append(row.with, startIdlePair(t, true, row.flags)...)
			row.without = append(row.without, startIdlePair(t, false, row.flags)...)
		}
		all = slices.Concat(all, row.with, row.without)
	}
	settled := time.NewTimer(20 * time.Second)
	<-settled.C
	rates := packetsPerMinute(all, 8*time.Minute)
	average := func(machines []*machine) (rate float64) {
		for _, m := range machines {
			rate += rates[m] / float64(len(machines))
		}
		return rate
	}
	for _, row := range rows {
		for _, m := range row.with {
			if toRouter, _ := m.sentPackets(); toRouter > 0 {
				t.Errorf("%s: want no packets to the gateway and for UPnP, got %d\n%s", row.name, toRouter, tail(m.log.String(), 40))
			}
		}
		with, without := average(row.with), average(row.without)
		t.Logf("%s: %.1f packets a minute, and %.1f without --reach", row.name, with, without)
		if with > without+10 {
			t.Errorf("%s: want at most 10 packets a minute more, got %.1f", row.name, with-without)
		}
	}
	awaitPeers(1, all...) // a node that has stopped is silent too
}

// packetsPerMinute measures for a time how much each machine sends.
func packetsPerMinute(machines []*machine, lasts time.Duration) map[*machine]float64 {
	before, began := map[*machine]int{}, map[*machine]time.Time{}
	for _, m := range machines {
		_, before[m] = m.sentPackets()
		began[m] = time.Now()
	}
	over := time.NewTimer(lasts)
	<-over.C
	rates := map[*machine]float64{}
	for _, m := range machines {
		_, after := m.sentPackets()
		rates[m] = float64(after-before[m]) / time.Since(began[m]).Minutes()
	}
	return rates
}

// startIdlePair starts two nodes on a LAN of their own, and waits until they have found each other.
func startIdlePair(t *testing.T, reach bool, flags []string) (pair []*machine) {
	t.Helper()
	l := newLAN(t)
	if _, err := exec.LookPath("iptables"); err != nil {
		t.Skip("iptables is not installed")
	}
	gateway := l.address(l.plug())
	args := append([]string{"--mine=false", fmt.Sprintf("--reach=%t", reach), "--genesis", fastGenesis(t, nil)}, flags...)
	for range 2 {
		name := l.plug()
		l.ip("-n", l.prefix+name, "route", "add", "default", "via", gateway)
		for _, to := range []string{gateway, "239.255.255.250", "0.0.0.0/0"} {
			l.ip("netns", "exec", l.prefix+name, "iptables", "-A", "OUTPUT", "-d", to)
		}
		m := l.machine(name, t.TempDir())
		m.wrap = append(m.wrap, "env", "GOMAXPROCS=1") // the number of packets varies less
		m.start(args...)
		pair = append(pair, m)
	}
	awaitPeers(1, pair...)
	return pair
}

// sentPackets returns how many packets a machine of startIdlePair has sent: to the gateway or for
// UPnP, and in all.
func (m *machine) sentPackets() (toRouter, all int) {
	m.t.Helper()
	line := slices.Concat(m.wrap, []string{"iptables", "-nvxL", "OUTPUT"})
	out, err := exec.Command(line[0], line[1:]...).Output()
	if err != nil {
		m.t.Fatal(err)
	}
	var packets [3]int
	for i, rule := range strings.Split(strings.TrimSpace(string(out)), "\n")[2:] {
		if packets[i], err = strconv.Atoi(strings.Fields(rule)[0]); err != nil {
			m.t.Fatalf("%v in %q", err, rule)
		}
	}
	return packets[0] + packets[1], packets[2]
}
