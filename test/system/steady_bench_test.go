package system_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// BenchmarkSteadyWait sends records to lp2pnode serve at random moments, at a steady rate. It compares the wait for
// a receipt on a fresh ledger with that on a ledger without a burst left. Both have the validators of BenchmarkNetwork,
// and get their records at the same moments. With -benchtime 3x, each figure is the median of three runs.
// LP2P_BENCH_SECONDS is twice the length of a run, if not 30.
func BenchmarkSteadyWait(b *testing.B) {
	d := runLength(b) / 2
	withoutBurst := programWithoutBurst(b)
	fresh := newConsortium(b, 0).underRules2()
	lasting := fresh.runningProgram(withoutBurst)
	for _, rate := range []int{20, 50} {
		b.Run(fmt.Sprint("rate=", rate), func(b *testing.B) {
			all := figures{}
			for seed := uint64(1); b.Loop(); seed++ {
				moments := randomMoments(seed, rate, d)
				first := measureSteadyWait(b, fresh, moments)
				later := measureSteadyWait(b, lasting, moments)
				first.addTo(all, "fresh-", d)
				later.addTo(all, "", d)
				all.add("of-fresh", median(later.waits)/median(first.waits))
			}
			all.report(b)
		})
	}
}

// BenchmarkSteadyCost measures what the lasting load of BenchmarkSteadyWait costs a validator that has no clients,
// and extrapolates it to a day. A run is too short for compactions, which later shrink the store and add to the writes.
// LP2P_BENCH_SECONDS is the length of a run, if not 30.
func BenchmarkSteadyCost(b *testing.B) {
	d := runLength(b)
	c := consortiumOf(b, programWithoutBurst(b), 0).underRules2()
	for _, rate := range []int{1, 20, 200} {
		b.Run(fmt.Sprint("rate=", rate), func(b *testing.B) {
			all := figures{}
			for seed := uint64(1); b.Loop(); seed++ {
				measureSteadyCost(b, c, randomMoments(seed, rate, d), d, all)
			}
			all.report(b)
		})
	}
}

// randomMoments returns when independent users record, if they do so at a rate a second in all.
func randomMoments(seed uint64, rate int, d time.Duration) []time.Duration {
	random := rand.New(rand.NewPCG(seed, 0))
	moments := make([]time.Duration, int(float64(rate)*d.Seconds()))
	for i := range moments {
		moments[i] = random.N(d)
	}
	return moments
}

// steadyResult has the measurements of a steady load.
type steadyResult struct {
	waits  []time.Duration // for each receipt, ascending
	blocks uint64          // by which the chain has grown
}

func (r steadyResult) addTo(all figures, prefix string, d time.Duration) {
	all.addDelays(prefix, loadResult{delays: r.waits})
	all.add(prefix+"blocks-per-s", float64(r.blocks)/d.Seconds())
}

func measureSteadyWait(b *testing.B, c *consortium, moments []time.Duration) steadyResult {
	b.Helper()
	n := c.start(b, "", "--reach=false")
	defer n.remove()
	s := serveWriter(b, c, n.nodes[0], "--rate", "0")
	defer s.kill()
	warmUp(b, s)
	return recordAt(b, c, n, s, moments)
}

func measureSteadyCost(b *testing.B, c *consortium, moments []time.Duration, d time.Duration, all figures) {
	b.Helper()
	n := c.start(b, "", "--reach=false")
	defer n.remove()
	s := serveWriter(b, c, n.nodes[0], "--rate", "0")
	defer s.kill()
	last := n.nodes[loadNodes-1]
	tablesBefore := tableBytes(b, last)
	last.run()
	last.await("all peers", func() bool { return last.status().Peers == loadNodes-1 })
	time.Sleep(gossipWarmUp)

	writtenBefore := writtenBytes(b, last.PID())
	usedBefore := processorTime(b, last)
	end := time.After(d)
	r := recordAt(b, c, n, s, moments)
	<-end
	gbPerDay := float64(24*time.Hour) / float64(d) / 1e9 // for each byte of the run
	r.addTo(all, "", d)
	all.add("cpu-%", 100*float64(processorTime(b, last)-usedBefore)/float64(d))
	all.add("written-GB-per-day", float64(writtenBytes(b, last.PID())-writtenBefore)*gbPerDay)
	all.add("store-GB-per-day", float64(tableBytes(b, last)-tablesBefore)*gbPerDay)
}

// gossipWarmUp is how long new peers take to join each other's meshes, which is one heartbeat of GossipSub.
const gossipWarmUp = time.Second

// warmUp records until the network has settled, and serve has its connections and has read the account of its key.
func warmUp(b *testing.B, s *serveProcess) {
	b.Helper()
	conn := dialEndpoint(b, s.endpoint(recordsPath), "warm-up")
	for began := time.Now(); time.Since(began) < gossipWarmUp; {
		if err := conn.record(); err != nil {
			b.Fatal(err)
		}
	}
}

// recordAt lets a new client send one record at each moment, whether or not the earlier ones have their receipts.
// It checks the receipts afterwards.
func recordAt(b *testing.B, c *consortium, n *consortiumNetwork, s *serveProcess, moments []time.Duration) steadyResult {
	b.Helper()
	before := n.nodes[0].status().Height
	clients := make([]*endpointConn, len(moments))
	waits := make([]time.Duration, len(moments))
	running, ctx := errgroup.WithContext(b.Context())
	began := time.Now()
	for i, moment := range moments {
		clients[i] = &endpointConn{to: s.endpoint(recordsPath), name: fmt.Sprint(i)}
		running.Go(func() error {
			due := began.Add(moment)
			time.Sleep(time.Until(due))
			err := clients[i].recordOnce(ctx)
			waits[i] = time.Since(due)
			return err
		})
	}
	if err := running.Wait(); err != nil {
		b.Fatal(err)
	}
	blocks := n.nodes[0].status().Height - before
	for _, client := range clients {
		if err := recordCheck(c.rules)(client); err != nil {
			b.Fatal(err)
		}
	}
	slices.Sort(waits)
	return steadyResult{waits, blocks}
}

// recordOnce records over a connection of its own.
func (c *endpointConn) recordOnce(ctx context.Context) error {
	if err := c.dial(ctx); err != nil {
		return err
	}
	defer c.Close()
	return c.record()
}

// BenchmarkCompactions measures how much a store writes for each byte that it keeps, while it grows by lone records
// that it does not sync. That includes its log, so the compactions alone write a little less.
func BenchmarkCompactions(b *testing.B) {
	for b.Loop() {
		c, dir := consortiumOf(b, "lp2pnode", 0), b.TempDir()
		before := writtenBytes(b, os.Getpid())
		c.withHistory(b, dir, pastLoad{pairs: 250_000, records: 1, every: time.Second})
		written := writtenBytes(b, os.Getpid()) - before
		kept := float64(compactStore(b, dir))
		b.ReportMetric(kept/1e6, "store-MB")
		b.ReportMetric(float64(written)/kept, "written-of-stored")
	}
}

// writtenBytes returns how much a process has given the disk to write, without the journal of the file system.
func writtenBytes(b *testing.B, pid int) (written int64) {
	b.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		b.Skipf("this machine does not count the writes of a process: %v", err)
	}
	_, value, _ := strings.Cut(string(raw), "\nwrite_bytes:")
	if _, err := fmt.Sscan(value, &written); err != nil {
		b.Fatalf("write_bytes in %q: %v", raw, err)
	}
	if written == 0 {
		b.Skipf("%s is on no disk: set TMPDIR to a directory that is", os.TempDir())
	}
	return written
}
