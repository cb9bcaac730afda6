package system_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// BenchmarkLoneReceipt sends single records to lp2pnode serve on the resting validators of
// BenchmarkNetwork, and measures the wait for each receipt. It reads these variables:
//
//	LP2P_BENCH_COMETBFT  the program of CometBFT, which then commits the same records with tuned settings, by turns
//	LP2P_BENCH_SECONDS   one less than the requests of a run, if not 30
func BenchmarkLoneReceipt(b *testing.B) {
	compareLoneWaits(b, newConsortium(b, 0).underRules2(), os.Getenv("LP2P_BENCH_COMETBFT"))
}

// BenchmarkSlowDiskReceipt is BenchmarkLoneReceipt with 5 ms added to each sync of all processes, also those of CometBFT.
func BenchmarkSlowDiskReceipt(b *testing.B) {
	const delay = 5 * time.Millisecond
	slow := withSlowSyncs(b, program(b), delay)
	comet := os.Getenv("LP2P_BENCH_COMETBFT")
	if comet != "" {
		comet = withSlowSyncs(b, comet, delay)
	}
	compareLoneWaits(b, consortiumOf(b, slow, 0).underRules2(), comet)
}

// BenchmarkLoneCost gives the requests of BenchmarkLoneReceipt to this program and by turns to the last release, and
// compares the processor time that the validators and the gateway take for each.
func BenchmarkLoneCost(b *testing.B) {
	released := programOfLastRelease(b)
	c := newConsortium(b, 0).underRules2()
	programs := [2]*consortium{c, c.runningProgram(released)}
	count, all := 1+int(runLength(b).Seconds()), figures{}
	for first := 0; b.Loop(); first++ {
		results := [2]figures{{}, {}}
		for _, i := range []int{first % 2, 1 - first%2} {
			measureLoneReceipts(b, programs[i], count, results[i])
		}
		ours, theirs := results[0].median("cpu-ms"), results[1].median("cpu-ms")
		all.add("cpu-ms", ours)
		all.add("release-cpu-ms", theirs)
		all.add("cpu-of-release", ours/theirs)
	}
	all.report(b)
}

// compareLoneWaits reports the waits of a consortium, and those of the program of CometBFT unless that is "".
func compareLoneWaits(b *testing.B, c *consortium, comet string) {
	b.Helper()
	count, all := 1+int(runLength(b).Seconds()), figures{}
	for b.Loop() {
		ours := measureLoneReceipts(b, c, count, all)
		all.add("p50-ms", ours)
		if comet != "" {
			other := measureLoneCommits(b, c, comet, count)
			all.add("comet-p50-ms", other)
			all.add("of-comet", ours/other)
		}
	}
	all.report(b)
}

// measureLoneReceipts returns the median wait in ms, and adds the processor time of all processes.
func measureLoneReceipts(b *testing.B, c *consortium, count int, all figures) float64 {
	b.Helper()
	path := os.Getenv("LP2P_BENCH_PROFILE")
	n := c.start(b, "", "--reach=false", "--debug="+strconv.FormatBool(path != ""))
	defer n.remove()
	var profile errgroup.Group
	if path != "" {
		profile.Go(func() error { return saveProfile(n.nodes[0], time.Duration(count)*400*time.Millisecond, path) })
	}
	s := startServeOf(b, c.program, nil, importKey(b, c.writers[0]), "--api", n.nodes[0].API.URL(), "--genesis", c.genesis)
	defer s.kill()
	conn, pid := dialEndpoint(b, s.endpoint(recordsPath), "lone"), s.cmd.Process.Pid
	serveBefore, nodesBefore := processorTimeOf(b, pid), n.processorTime()
	wait := medianWait(b, count, func(int) error { return conn.record() })
	serveTime, nodesTime := processorTimeOf(b, pid)-serveBefore, n.processorTime()-nodesBefore
	if err := errors.Join(profile.Wait(), recordCheck(c.rules)(conn)); err != nil {
		b.Fatal(err)
	}
	all.add("serve-cpu-ms", serveTime.Seconds()*1000/float64(count))
	all.add("cpu-ms", (serveTime+nodesTime).Seconds()*1000/float64(count))
	return wait
}

// measureLoneCommits returns the median wait in ms. CometBFT checks no signature, and returns no proof.
func measureLoneCommits(b *testing.B, c *consortium, program string, count int) float64 {
	b.Helper()
	var n cometNetwork
	defer n.stop()
	n.start(b, program, tunedComet)
	records := c.records(0, 0, count)
	return medianWait(b, count, func(i int) error { return n.commit(records[i]) })
}

// medianWait sends requests after pauses of 0.3 to 0.5 s, so at any moment of a slot, and returns their median time in ms.
func medianWait(b *testing.B, count int, send func(number int) error) float64 {
	b.Helper()
	waits := make([]time.Duration, count)
	for i := range waits {
		time.Sleep(300*time.Millisecond + rand.N(tutorialInterval))
		began := time.Now()
		if err := send(i); err != nil {
			b.Fatal(err)
		}
		waits[i] = time.Since(began)
	}
	slices.Sort(waits)
	return median(waits)
}
