package system_test

import (
	"os/exec"
	"testing"
	"time"
)

// BenchmarkRecordTraffic counts the Ethernet bytes that the average one of four validators sends and receives while
// lp2pnode serve records files. LP2P_BENCH_SECONDS is the length of a run, if not 30.
func BenchmarkRecordTraffic(b *testing.B) {
	if _, err := exec.LookPath("ss"); err != nil {
		b.Skip("ss is missing: apt-get install iproute2")
	}
	d := runLength(b)
	c := consortiumOf(b, programWithoutBurst(b), 0).underRules2()
	lone := make([]time.Duration, int(d.Seconds()))
	for i := range lone {
		lone[i] = time.Duration(i) * time.Second
	}
	for _, load := range []struct {
		name    string
		moments []time.Duration
		flags   []string
	}{
		{"lone", lone, nil},
		{"rate=20", randomMoments(1, 20, d), nil},
		{"pace", randomMoments(1, 20, d), []string{"--pace=1s"}},
	} {
		b.Run(load.name, func(b *testing.B) {
			all := figures{}
			for b.Loop() {
				bytes := measureRecordTraffic(b, c, load.moments, d, load.flags)
				all.add("B-per-record", bytes/float64(len(load.moments)))
				all.add("GB-a-day", bytes*float64(24*time.Hour)/float64(d)/1e9)
			}
			all.report(b)
		})
	}
}

// measureRecordTraffic records at the moments of a period on new validators, and returns the bytes of the average one.
func measureRecordTraffic(b *testing.B, c *consortium, moments []time.Duration, period time.Duration, flags []string) float64 {
	b.Helper()
	n := c.start(b, "", append(flags, "--reach=false")...)
	defer n.remove()
	s := serveWriter(b, c, n.nodes[0], "--rate", "0")
	defer s.kill()
	for range 4 { // Validators withhold copies of votes only once they have listed each other.
		warmUp(b, s)
	}
	before := bytesByConnection(b, n)
	end := time.After(period)
	recordAt(b, c, n, s, moments)
	<-end
	sum := 0
	for connection, bytes := range bytesByConnection(b, n) {
		sum += bytes - before[connection]
		delete(before, connection)
	}
	if len(before) > 0 || sum == 0 {
		b.Fatalf("want lasting connections, but these have ended: %v", before)
	}
	return float64(sum) / loadNodes
}
