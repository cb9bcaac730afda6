package system_test

import (
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// TestIdleLANIsSilent compares nodes with and without --reach. It counts the packets that they
// send, and those to the gateway and for UPnP from the start.
//
// How many packets QUIC makes of the same messages depends on the order in which goroutines run:
// a node sends between 160 and 380 in a minute. So the test averages over many nodes and minutes.
// If the average is too high, it adds more of them before it decides.
func TestIdleLANIsSilent(t *testing.T) {
	tier.Need(t, tier.Release)
	t.Parallel() // it mostly waits
	const limit, minRounds, maxRounds = 10, 3, 6
	rows := []*idleRow{{name: "default", pairs: 6}, {name: "TCP", pairs: 2, flags: []string{"--listen=/ip4/0.0.0.0/tcp/9470"}}}
	tooMany := func(row *idleRow) bool { return row.more() > limit }
	for round := 0; round < minRounds || round < maxRounds && slices.ContainsFunc(rows, tooMany); round++ {
		measureIdleLANs(t, rows)
	}
	for _, row := range rows {
		t.Logf("%s: %.1f packets a minute more with --reach; by node %.0f", row.name, row.more(), row.differences)
		if tooMany(row) {
			t.Errorf("%s: want at most %d packets a minute more, got %.1f", row.name, limit, row.more())
		}
	}
}

// idleRow is one configuration of TestIdleLANIsSilent with its results.
type idleRow struct {
	name        string
	pairs       int // of each kind in a round
	flags       []string
	differences []float64 // packets a minute of a node with --reach, minus those of one without
}

// more returns the average difference of all rounds.
func (r *idleRow) more() (average float64) {
	for _, d := range r.differences {
		average += d / float64(len(r.differences))
	}
	return average
}

// measureIdleLANs adds a round with new nodes to each row.
func measureIdleLANs(t *testing.T, rows []*idleRow) {
	t.Helper()
	var all []*machine // by turns with and without --reach, so that both meet the same load
	rowOf := map[*machine]*idleRow{}
	for _, row := range rows {
		for range row.pairs {
			with, without := startIdlePair(t, true, row.flags), startIdlePair(t, false, row.flags)
			for i, m := range with {
				all, rowOf[m] = append(all, m, without[i]), row
			}
		}
	}
	settled := time.NewTimer(20 * time.Second)
	<-settled.C
	rates := packetsPerMinute(all, 150*time.Second)
	for two := range slices.Chunk(all, 2) {
		with, without, row := two[0], two[1], rowOf[two[0]]
		row.differences = append(row.differences, rates[with]-rates[without])
		if toRouter, _ := with.sentPackets(); toRouter > 0 {
			t.Errorf("%s: want no packets to the gateway and for UPnP, got %d\n%s", row.name, toRouter, tail(with.log.String(), 40))
		}
	}
	awaitPeers(1, all...) // a node that has stopped is silent too
	for _, m := range all {
		m.kill()
	}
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
