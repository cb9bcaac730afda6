package system_test

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
)

// BenchmarkLAN measures the average node among so many miners that find each other by mDNS, each in a network namespace
// of its own. They mine slowly, with a block about every ten seconds. Above 32 nodes, Linux needs a larger table of
// neighbours, because all namespaces share it: see docs/performance.md.
func BenchmarkLAN(b *testing.B) {
	for _, size := range []int{10, 30, 60} {
		b.Run(fmt.Sprint(size, "-nodes"), func(b *testing.B) {
			nodes := bootHall(b, size)
			all := figures{}
			for b.Loop() {
				all.add("kB-a-minute", trafficOf(b, nodes))
				peers, memory := 0, 0
				for _, m := range nodes {
					status, _ := ask[client.Status](m, "status")
					if status.Peers == 0 || status.Height == 0 {
						b.Fatalf("%s has %d peers and %d blocks:\n%s", m.name, status.Peers, status.Height, m.log)
					}
					peers += status.Peers
					memory += memoryMBOf(b, m.cmd.Process.Pid, "RssAnon:")
				}
				all.add("peers", float64(peers)/float64(size))
				all.add("anonymous-MB", float64(memory)/float64(size))
			}
			all.report(b)
		})
	}
}

// BenchmarkAbsentPeer measures the dials to a bootstrap peer whose machine is on, but whose node has stopped.
func BenchmarkAbsentPeer(b *testing.B) {
	l := newLAN(b)
	absent := l.boot("--mine=false", "--mdns=false")
	m := l.boot("--mine=false", "--mdns=false", "--bootstrap", l.address(absent.name))
	awaitPeers(1, absent, m)
	<-time.After(5 * time.Second) // The node learns the peer's other addresses.
	absent.stop()
	<-time.After(time.Minute) // The pause between two dials reaches its limit.
	all := figures{}
	for b.Loop() {
		all.add("kB-a-minute", trafficOf(b, []*machine{m}))
	}
	all.report(b)
}

// bootHall starts two miners a second, and gives them a minute to settle.
func bootHall(b *testing.B, size int) (nodes []*machine) {
	const hashrate = 2
	limit, _ := os.ReadFile("/proc/sys/net/ipv4/neigh/default/gc_thresh3")
	if most, err := strconv.Atoi(strings.TrimSpace(string(limit))); err == nil && most < size*size {
		b.Skipf("raise the sysctl net.ipv4.neigh.default.gc_thresh3 to %d", size*size)
	}
	genesis := fastGenesis(b, map[string]any{"block_interval_ms": 10_000, "initial_difficulty": 10 * hashrate * size, "retarget_window": 45})
	l := newLAN(b)
	for range size {
		nodes = append(nodes, l.boot("--genesis", genesis, "--max-hashrate", fmt.Sprint(hashrate)))
		<-time.After(500 * time.Millisecond)
	}
	<-time.After(time.Minute)
	return nodes
}

// trafficOf returns the kilobytes of Ethernet frames that the average machine sends and receives in a minute. It
// measures for two rounds of mDNS.
func trafficOf(b *testing.B, nodes []*machine) float64 {
	const period = 90 * time.Second
	total := func() (bytes int) {
		for _, m := range nodes {
			counters, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/dev", m.cmd.Process.Pid))
			_, row, found := strings.Cut(string(counters), "eth0:")
			if !found {
				b.Fatalf("%s has no counters: %v", m.name, err)
			}
			received, _ := strconv.Atoi(strings.Fields(row)[0])
			sent, _ := strconv.Atoi(strings.Fields(row)[8])
			bytes += received + sent
		}
		return bytes
	}
	before := total()
	<-time.After(period)
	return float64(total()-before) / 1000 / period.Minutes() / float64(len(nodes))
}
