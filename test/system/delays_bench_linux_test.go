package system_test

import (
	"slices"
	"testing"
	"time"
)

// BenchmarkDelayBySlowPeer compares new nodes that fetch a chain from three peers with new nodes
// that also have a slow peer and ask it first. It reports medians.
func BenchmarkDelayBySlowPeer(b *testing.B) {
	s := newUnequalServers(b, 2000)
	var with, without []time.Duration
	var ratios []float64
	for b.Loop() {
		quick, _ := s.serve(b, false)
		slow, _ := s.serve(b, true)
		with, without, ratios = append(with, slow), append(without, quick), append(ratios, float64(slow)/float64(quick))
	}
	slices.Sort(ratios)
	b.ReportMetric(median(with)/1000, "with-s")
	b.ReportMetric(median(without)/1000, "without-s")
	b.ReportMetric(ratios[len(ratios)/2], "of-without")
}

// BenchmarkDelay measures how soon nodes do what tests wait for. Run it with -benchtime 1x.
func BenchmarkDelay(b *testing.B) {
	b.Run("bad-wires", func(b *testing.B) {
		w := newBadWires(b, 5000)
		first, _ := w.catchUp(w.peers[0])
		second, _ := w.catchUp(w.peers[1])
		four, _ := w.catchUp(w.peers...)
		b.ReportMetric(four.Seconds(), "four-s")
		b.ReportMetric(min(first, second).Seconds(), "one-s")
		b.ReportMetric(float64(four)/float64(min(first, second)), "of-one")
	})
	for _, interval := range []time.Duration{200 * time.Millisecond, time.Second} {
		b.Run("finality="+interval.String(), func(b *testing.B) { b.ReportMetric(median(takeTurns(b, interval)), "p50-ms") })
	}
	for _, c := range []struct {
		name    string
		measure func(testing.TB) time.Duration
	}{
		{"flood", func(t testing.TB) time.Duration { return withstandFlood(t, 100_000) }},
		{"strong-miner", func(t testing.TB) time.Duration { return cutOffStrongMiner(t, 2*time.Minute) }},
		{"one-relay", shareOneRelay},
		{"direct", leaveRelay},
		{"move", moveLaptop},
		{"sleep", suspendLaptop},
	} {
		b.Run(c.name, func(b *testing.B) { b.ReportMetric(c.measure(b).Seconds(), "s") })
	}
}

// leaveRelay lets two homes meet over a public node, and returns when they were connected directly.
func leaveRelay(t testing.TB) time.Duration {
	n := newInternet(t)
	server := n.boot("--mdns=false", "--mine=false")
	homes := []*machine{n.home(false), n.home(false)}
	for _, m := range homes {
		showLogs(t, m)
		m.start("--mdns=false", "--mine=false", "--bootstrap", n.address(server.name))
		m.awaitRelay()
	}
	return awaitDirect(homes[0], homes[1])
}
