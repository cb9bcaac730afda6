package system_test

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// BenchmarkNetwork submits signed records to the four validators of the tutorial's chain under rules 2,
// and counts them when they are final on all nodes. With -benchtime 3x, each figure is the median of
// three runs. It reads these variables:
//
//	LP2P_BENCH_COMETBFT  the program of CometBFT, which then gets the same load, by turns
//	LP2P_BENCH_SECONDS   the length of a run, if not 30
//	LP2P_BENCH_PROFILE   a file for the processor profile of one validator in the last run
func BenchmarkNetwork(b *testing.B) {
	d := runLength(b)
	c := newConsortium(b, d).underRules2()
	var highest float64 // of single, which half-load needs
	b.Run("single", func(b *testing.B) { highest = compareNetworks(b, c, singles(d)) })
	b.Run("batch", func(b *testing.B) { compareNetworks(b, c, batches(d)) })
	b.Run("half-load", func(b *testing.B) {
		if highest == 0 {
			highest = c.measure(b, singles(d), "").rate
		}
		l, all := singles(d/3), figures{}
		l.rate = highest / 2
		for b.Loop() {
			r := c.measure(b, l, "")
			all.add("per-s", r.rate)
			all.add("within-1s-%", r.shareWithin(time.Second))
			all.addDelays("", r.loadResult)
		}
		all.report(b)
	})
}

// compareNetworks returns how many records a second lp2pnode has made final.
func compareNetworks(b *testing.B, c *consortium, l load) float64 {
	b.Helper()
	all, comet := figures{}, os.Getenv("LP2P_BENCH_COMETBFT")
	var settings cometSettings
	if comet != "" {
		var rate float64
		settings, rate = bestCometSettings(b, c, comet, l)
		all.add("comet-trial-per-s", rate)
	}
	for b.Loop() {
		ours := c.measure(b, l, "")
		all.add("per-s", ours.rate)
		all.add("cpu-µs", ours.cpu)
		all.add("peak-MB", ours.peakMB)
		all.addDelays("", ours.loadResult)
		if comet != "" {
			other := measureCometBFT(b, c, comet, l, settings)
			all.add("comet-per-s", other.rate)
			all.add("comet-cpu-µs", other.cpu)
			all.add("comet-timeout-ms", float64(settings.commit.Milliseconds()))
			all.add("of-comet", ours.rate/other.rate)
			all.addDelays("comet-", other)
		}
	}
	all.report(b)
	return all.median("per-s")
}

// BenchmarkTransactionCost gives the load of BenchmarkNetwork/single to this program and by turns to the last release,
// and compares their processor time for each record and node. A run is half as long.
func BenchmarkTransactionCost(b *testing.B) {
	released := programOfLastRelease(b)
	l := singles(runLength(b) / 2)
	c := newConsortium(b, l.duration).underRules2()
	programs := [2]*consortium{c, c.runningProgram(released)}
	all := figures{}
	for first := 0; b.Loop(); first++ {
		var results [2]validatorResult
		for _, i := range []int{first % 2, 1 - first%2} {
			results[i] = programs[i].measure(b, l, "")
		}
		all.add("per-s", results[0].rate)
		all.add("release-per-s", results[1].rate)
		all.add("cpu-µs", results[0].cpu)
		all.add("release-cpu-µs", results[1].cpu)
		all.add("cpu-of-release", results[0].cpu/results[1].cpu)
	}
	all.report(b)
}

// BenchmarkSoleValidator gives the load of BenchmarkNetwork/batch to one validator under rules 2, and by
// turns under rules 1. A run is a third as long, so it stays within the allowance for bursts.
func BenchmarkSoleValidator(b *testing.B) {
	l, all := batches(runLength(b)/3), figures{}
	c := consortiumOfSize(b, program(b), l.duration, 1)
	for b.Loop() {
		slots, pairs := c.measure(b, l, ""), c.underRules2().measure(b, l, "")
		all.add("rules1-per-s", slots.rate)
		all.add("rules1-cpu-µs", slots.cpu)
		all.add("per-s", pairs.rate)
		all.add("cpu-µs", pairs.cpu)
		all.add("peak-MB", pairs.peakMB)
		all.add("of-rules1", pairs.rate/slots.rate)
	}
	all.report(b)
}

// BenchmarkLargeStore gives the load of BenchmarkNetwork/batch to validators that have 300,000
// records, and to those that have 3,000,000. A run is half as long. It needs 5 GB of disk.
// LP2P_BENCH_SECONDS scales the stores too.
func BenchmarkLargeStore(b *testing.B) {
	d := runLength(b)
	l, records := batches(d/2), 10_000*uint64(d.Seconds())
	c, small, large := newConsortium(b, l.duration), b.TempDir(), b.TempDir()
	c.fill(b, small, records)
	if err := os.CopyFS(large, os.DirFS(small)); err != nil {
		b.Fatal(err)
	}
	c.fill(b, large, 10*records)
	all := figures{}
	for b.Loop() {
		before, after := c.measure(b, l, small), c.measure(b, l, large)
		all.add("small-per-s", before.rate)
		all.add("small-cpu-µs", before.cpu)
		all.add("small-MB", before.peakMB)
		all.add("per-s", after.rate)
		all.add("cpu-µs", after.cpu)
		all.add("peak-MB", after.peakMB)
		all.add("of-small", after.rate/before.rate)
	}
	all.report(b)
}

func runLength(b *testing.B) time.Duration {
	b.Helper()
	text := cmp.Or(os.Getenv("LP2P_BENCH_SECONDS"), "30")
	seconds, err := strconv.Atoi(text)
	if err != nil || seconds < 1 {
		b.Fatalf("LP2P_BENCH_SECONDS: want a whole number from 1 on, got %q", text)
	}
	return time.Duration(seconds) * time.Second
}

type validatorResult struct {
	loadResult
	peakMB float64 // resident, without the program's file, of the node with the most
}

// measure puts a load on new validators. template is that of start.
func (c *consortium) measure(b *testing.B, l load, template string) (r validatorResult) {
	b.Helper()
	path := os.Getenv("LP2P_BENCH_PROFILE")
	n := c.start(b, template, "--debug="+strconv.FormatBool(path != ""))
	defer n.remove()
	var profile errgroup.Group
	if path != "" {
		profile.Go(func() error { return saveProfile(n.nodes[1%n.size()], l.duration, path) })
	}
	r.loadResult = l.measure(b, c, n)
	if err := profile.Wait(); err != nil {
		b.Fatal(err)
	}
	for _, p := range n.nodes {
		r.peakMB = max(r.peakMB, float64(memoryMB(b, p, "VmHWM:")-memoryMB(b, p, "RssFile:")))
	}
	return r
}

func saveProfile(p *process, d time.Duration, path string) error {
	raw, err := p.readProfile(fmt.Sprintf("profile?seconds=%.0f", d.Seconds()))
	if err != nil {
		return err
	}
	return os.WriteFile(path, raw, 0o600)
}

// figures has the results of several runs by their unit.
type figures map[string][]float64

func (f figures) add(unit string, v float64) { f[unit] = append(f[unit], v) }

func (f figures) addDelays(prefix string, r loadResult) {
	p50, p99 := median(r.delays), r.delays[len(r.delays)*99/100].Seconds()*1000
	f.add(prefix+"p50-ms", p50)
	f.add(prefix+"p99-ms", p99)
	f.add(prefix+"p99-of-p50", p99/p50)
}

func (f figures) median(unit string) float64 {
	return slices.Sorted(slices.Values(f[unit]))[len(f[unit])/2]
}

func (f figures) report(b *testing.B) {
	b.ReportMetric(0, "ns/op")
	for unit := range f {
		b.ReportMetric(f.median(unit), unit)
	}
}
