package miner

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
)

// bare is the smallest loop over nonces with the standard library.
func bare(input *[40]byte, count uint64) (sum byte) {
	for n := range count {
		binary.BigEndian.PutUint64(input[32:], n)
		hash := sha256.Sum256(input[:])
		sum ^= hash[0]
	}
	return sum
}

// contender is an implementation to compare. It computes hashes for some milliseconds and
// returns the processor time.
type contender struct {
	hashes uint64
	// run computes this many hashes and returns the processor time.
	run func(hashes uint64) time.Duration
}

// timed measures a function that works only on its own goroutine.
func timed(f func(uint64)) func(uint64) time.Duration {
	return func(n uint64) time.Duration {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		begin := threadTime()
		f(n)
		return threadTime() - begin
	}
}

// compare runs contenders in turn, so that a slow machine slows all of them, and returns the
// median hashes per second of processor time.
func compare(b *testing.B, all ...contender) []float64 {
	took := make([][]time.Duration, len(all))
	for b.Loop() {
		for i, c := range all {
			took[i] = append(took[i], c.run(c.hashes))
		}
	}
	rates := make([]float64, len(all))
	for i, c := range all {
		slices.Sort(took[i])
		rates[i] = float64(c.hashes) / took[i][len(took[i])/2].Seconds()
	}
	return rates
}

func library() contender {
	input := [40]byte{1}
	return contender{30_000, timed(func(n uint64) { bare(&input, n) })}
}

func portable() contender {
	return contender{30_000, timed(func(n uint64) { scanPortable(&chain.Hash{1}, 0, n, &chain.Hash{}) })}
}

func inAssembly(k *kernel) contender {
	return contender{200_000, timed(func(n uint64) { k.search(&chain.Hash{1}, 0, n, &chain.Hash{}) })}
}

// sealer returns the CPU sealer. It runs long enough for its start not to matter.
func sealer(b *testing.B, threads int) contender {
	c := NewCPU(threads, 0)
	hashes := uint64(threads) * 500_000
	if fastest() != nil {
		hashes *= 6
	}
	return contender{hashes, func(n uint64) time.Duration {
		begin := processTime()
		c.search(b.Context(), chain.Hash{1}, chain.Hash{}, 0, n)
		return processTime() - begin
	}}
}

// BenchmarkScan compares the loops over nonces with the standard library and with C.
func BenchmarkScan(b *testing.B) {
	for _, k := range kernels() {
		// A number after a hyphen would look like that of the processors.
		b.Run(strings.ReplaceAll(k.instructions, "-", ""), func(b *testing.B) { compareKernel(b, &k) })
	}
	if k := fastest(); k != nil {
		b.Run("kernel", func(b *testing.B) { compareKernel(b, k) })
	}
	b.Run("portable", func(b *testing.B) {
		rates := compare(b, portable(), library())
		b.ReportMetric(rates[0]/1e6, "MH/s")
		b.ReportMetric(rates[1]/1e6, "Sum256-MH/s")
		b.ReportMetric(rates[0]/rates[1], "of-Sum256")
	})
}

func compareKernel(b *testing.B, k *kernel) {
	all := []contender{inAssembly(k), library()}
	if c := startReference(b); c != nil {
		all = append(all, contender{200_000, c.run})
	}
	rates := compare(b, all...)
	b.ReportMetric(rates[0]/1e6, "MH/s")
	b.ReportMetric(rates[1]/1e6, "Sum256-MH/s")
	b.ReportMetric(rates[0]/rates[1], "of-Sum256")
	if len(rates) > 2 {
		b.ReportMetric(rates[2]/1e6, "C-MH/s")
		b.ReportMetric(rates[0]/rates[2], "of-C")
	}
}

// BenchmarkSealer measures what stopping and counting cost a thread of the sealer.
func BenchmarkSealer(b *testing.B) {
	all := sealer(b, 1)
	rates := compare(b, all, contender{all.hashes, timed(func(n uint64) {
		scan(&chain.Hash{1}, 0, n, &chain.Hash{})
	})})
	b.ReportMetric(rates[0]/1e6, "MH/s")
	b.ReportMetric(rates[0]/rates[1], "of-scan")
}

// BenchmarkThreads measures how the hashrate grows with threads. of-linear is 1 if n
// processors are n times as fast as one, and it needs an idle machine. per-cpu compares
// processor time instead.
func BenchmarkThreads(b *testing.B) {
	one, all := sealer(b, 1), sealer(b, runtime.GOMAXPROCS(0))
	var oneTook, allTook []time.Duration
	clocked := func(c contender, took *[]time.Duration) contender {
		return contender{c.hashes, func(n uint64) time.Duration {
			begin := time.Now()
			defer func() { *took = append(*took, time.Since(begin)) }()
			return c.run(n)
		}}
	}
	rates := compare(b, clocked(one, &oneTook), clocked(all, &allTook))
	slices.Sort(oneTook)
	slices.Sort(allTook)
	b.ReportMetric(rates[1]/rates[0], "per-cpu")
	// All processors do n times the hashes, ideally in the same time.
	b.ReportMetric(oneTook[len(oneTook)/2].Seconds()/allTook[len(allTook)/2].Seconds(), "of-linear")
}

// BenchmarkMaxHashrate measures how far all threads together deviate from the limit.
func BenchmarkMaxHashrate(b *testing.B) {
	const rate, during = 2e6, 2 * time.Second
	h := chain.Header{Difficulty: canonical.MaxInteger, Version: 1}
	var most float64
	for b.Loop() {
		ctx, cancel := context.WithTimeout(b.Context(), during)
		c := NewCPU(runtime.GOMAXPROCS(0), rate)
		begin := time.Now()
		_, _ = c.Seal(ctx, h) // it finds nothing
		most = max(most, math.Abs(float64(c.Hashes())/(rate*time.Since(begin).Seconds())-1))
		cancel()
	}
	b.ReportMetric(most*100, "off-%")
}

// BenchmarkStop measures the time from a stale template until all threads have
// stopped, with all processors busy.
func BenchmarkStop(b *testing.B) {
	h := chain.Header{Difficulty: canonical.MaxInteger, Version: 1}
	c := NewCPU(runtime.GOMAXPROCS(0), 0)
	var took []time.Duration
	for b.Loop() {
		ctx, cancel := context.WithCancel(b.Context())
		stale, done := make(chan struct{}), make(chan struct{})
		go func() {
			<-stale
			cancel()
		}()
		go func() {
			defer close(done)
			_, _ = c.Seal(ctx, h)
		}()
		time.Sleep(5 * time.Millisecond)
		at := time.Now()
		close(stale)
		<-done
		took = append(took, time.Since(at))
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Microseconds()), "p50-µs")
	b.ReportMetric(float64(took[len(took)*99/100].Microseconds()), "p99-µs")
	b.ReportMetric(float64(took[len(took)-1].Microseconds()), "max-µs")
}

// reference is a process that runs the loop of testdata/reference.c.
type reference struct {
	b   *testing.B
	in  io.Writer
	out *bufio.Scanner
}

// startReference compiles, checks and starts the loop in C. It returns nil if that
// is not possible here.
func startReference(b *testing.B) *reference {
	b.Helper()
	if !slices.ContainsFunc(kernels(), func(k kernel) bool { return k.instructions == "SHA" }) {
		b.Log("no reference in C: this processor does not have the SHA instructions")
		return nil
	}
	path, err := compileReference(b.TempDir())
	if err != nil {
		b.Logf("no reference in C: %v", err)
		return nil
	}
	checkReference(b, path)
	cmd := exec.CommandContext(b.Context(), path)
	in, err := cmd.StdinPipe()
	if err != nil {
		b.Fatal(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		_ = in.Close()
		if err := cmd.Wait(); err != nil && b.Context().Err() == nil {
			b.Errorf("reference in C: %v", err)
		}
	})
	return &reference{b, in, bufio.NewScanner(out)}
}

func compileReference(dir string) (path string, err error) {
	path = filepath.Join(dir, "reference")
	cmd := exec.Command("gcc", "-O3", "-march=native", "-o", path, filepath.Join("testdata", "reference.c"))
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("gcc: %w: %s", err, out)
	}
	return path, nil
}

// checkReference fails unless the loop computes real hashes.
func checkReference(b *testing.B, path string) {
	b.Helper()
	const first, count = 5<<32 + 77, 1000
	seal, want := chain.Hash{1, 2, 3}, uint32(0)
	for n := range uint64(count) {
		want ^= firstWord(seal, first+n)
	}
	out, err := exec.CommandContext(b.Context(), path, seal.String(), fmt.Sprint(uint64(first)), fmt.Sprint(count)).Output()
	if err != nil {
		b.Fatal(err)
	}
	if got := strings.TrimSpace(string(out)); got != fmt.Sprintf("%08x", want) {
		b.Fatalf("reference in C: want first words adding up to %08x, got %s", want, got)
	}
}

// run lets the loop compute this many hashes and returns its processor time.
func (r *reference) run(hashes uint64) time.Duration {
	if _, err := fmt.Fprintln(r.in, hashes); err != nil {
		r.b.Fatal(err)
	}
	var took time.Duration
	if !r.out.Scan() {
		r.b.Fatal("reference in C: no answer")
	}
	if _, err := fmt.Sscan(r.out.Text(), (*int64)(&took)); err != nil {
		r.b.Fatal(err)
	}
	return took
}
