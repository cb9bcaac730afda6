package system_test

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// BenchmarkIdleTraffic counts the Ethernet bytes that one of four idle validators sends and receives, beside CometBFT
// without empty blocks. It waits until the peer exchange rests, and then measures for the time between two heartbeats.
func BenchmarkIdleTraffic(b *testing.B) {
	const settle, period = 450 * time.Second, 5 * time.Minute
	if _, err := exec.LookPath("ss"); err != nil {
		b.Skip("ss is missing: apt-get install iproute2")
	}
	networks := map[string]loadTarget{"MB-a-day": newConsortium(b, 0).underRules2().start(b, "")}
	if program := os.Getenv("LP2P_BENCH_COMETBFT"); program != "" {
		var comet cometNetwork
		defer comet.stop()
		comet.start(b, program, cometSettings{})
		networks["comet-MB-a-day"] = &comet
	}
	<-time.After(settle)
	all := figures{}
	for b.Loop() {
		before := map[string]map[string]int{}
		for unit, n := range networks {
			before[unit] = bytesByConnection(b, n)
		}
		<-time.After(period)
		daily := map[string]float64{}
		for unit, n := range networks {
			for connection, bytes := range bytesByConnection(b, n) {
				daily[unit] += float64(bytes-before[unit][connection]) / 1e6 * float64(24*time.Hour/period) / loadNodes
				delete(before[unit], connection)
			}
			if len(before[unit]) > 0 || daily[unit] == 0 {
				b.Fatalf("want lasting connections, but these have ended: %v", before[unit])
			}
			all.add(unit, daily[unit])
		}
	}
	all.report(b)
}

// bytesByConnection returns what the kernel has counted at each end of the TCP connections between the nodes.
func bytesByConnection(b *testing.B, n endpoints) map[string]int {
	const headers = 14 + 20 + 32 // of Ethernet, IPv4, and TCP with timestamps
	return countTCP(b, n, headers)
}

// endpoints are the processes of a network, each with the address of its API.
type endpoints interface {
	size() int
	endpoint(i int) (api string, pid int)
}

// countTCP is bytesByConnection with so many bytes of headers for each segment.
func countTCP(b *testing.B, n endpoints, headers int) map[string]int {
	out, err := exec.Command("ss", "--tcp", "--info", "--numeric", "--processes", "--oneline", "state", "established").Output()
	if err != nil {
		b.Fatal(err)
	}
	counter := regexp.MustCompile(` (bytes_sent|bytes_received|segs_out|segs_in):(\d+)`)
	bytes := map[string]int{}
	for line := range strings.Lines(string(out)) {
		for i := range n.size() {
			api, pid := n.endpoint(i)
			if !strings.Contains(line, fmt.Sprintf("pid=%d,", pid)) || strings.Contains(line, api+" ") {
				continue
			}
			for _, found := range counter.FindAllStringSubmatch(line, -1) {
				count, _ := strconv.Atoi(found[2])
				if strings.HasPrefix(found[1], "segs") {
					count *= headers
				}
				bytes[strings.Join(strings.Fields(line)[2:4], " ")] += count
			}
		}
	}
	return bytes
}
