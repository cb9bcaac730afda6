package system_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"golang.org/x/sync/errgroup"

	"github.com/lp2pnode/lp2pnode/chain"
)

// BenchmarkCatchUp measures how long a new process needs to fetch a chain from another one
// over loopback. For comparison, compose processes the same blocks without a network in the
// same run. The time counts from when the new node knows the old one until its API shows the
// whole chain.
func BenchmarkCatchUp(b *testing.B) {
	program(b)
	var shortest float64 // seconds for each unit of the first chain
	for _, c := range []struct {
		name              string
		blocks, transfers int
	}{
		{"empty=10000", 10_000, 0},
		{"empty=30000", 30_000, 0},
		{"empty=100000", 100_000, 0},
		{"transfers=1000", 400, 1000}, // long enough for merges on disk to count
	} {
		b.Run(c.name, func(b *testing.B) {
			w := newWorkload(b, c.blocks, c.transfers)
			old := start(b, "old", "--genesis", w.genesis, "--mine=false")
			old.Stop()
			w.grow(b, old.Dir, c.blocks, c.transfers)
			raw := w.rawBlocks(b, old.Dir)
			old.run()
			units := float64(c.blocks * max(c.transfers, 1))
			var took, server, newcomer, composed time.Duration
			var peak, syncs int
			for b.Loop() {
				r := catchUp(b, w, old, uint64(c.blocks))
				took += r.took
				server += r.server
				newcomer += r.newcomer
				syncs += r.syncs
				peak = max(peak, r.peakMB)
				composed += compose(b, w, raw)
			}
			each := took.Seconds() / units
			if shortest == 0 {
				shortest = each
			}
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(units*float64(b.N)/took.Seconds(), "per-s")
			b.ReportMetric(float64((server+newcomer).Microseconds())/float64(b.N)/units, "cpu-µs")
			b.ReportMetric(float64(server.Microseconds())/float64(b.N)/units, "server-cpu-µs")
			b.ReportMetric(float64(newcomer.Microseconds())/float64(b.N)/units, "newcomer-cpu-µs")
			b.ReportMetric(float64(server)/float64(newcomer), "server-of-newcomer")
			b.ReportMetric(units*float64(b.N)/composed.Seconds(), "composed-per-s")
			b.ReportMetric(composed.Seconds()/took.Seconds(), "of-composed")
			b.ReportMetric(float64(peak), "peak-MB")
			b.ReportMetric(float64(c.blocks*b.N)/float64(syncs), "per-sync")
			if c.transfers == 0 {
				b.ReportMetric(each/shortest, "of-shortest")
			}
		})
	}
}

// caughtUp has the measurements of one catch-up.
type caughtUp struct {
	took     time.Duration
	server   time.Duration // processor time of the old node
	newcomer time.Duration // processor time of the new node since its start
	peakMB   int           // peak of the new node
	syncs    int           // of the new node's disk since its start
}

// catchUp runs a new node until it has the old node's chain.
func catchUp(b *testing.B, w *workload, old *process, height uint64) caughtUp {
	b.Helper()
	before := processorTime(b, old)
	fresh := start(b, "fresh", "--genesis", w.genesis, "--mine=false", "--bootstrap", old.Addr())
	fresh.await("the whole chain", func() bool { return fresh.status().Height == height })
	end := time.Now()
	r := caughtUp{
		server:   processorTime(b, old) - before,
		newcomer: processorTime(b, fresh),
		peakMB:   memoryMB(b, fresh, "VmHWM:"),
		syncs:    int(fresh.metric("lp2pnode_store_sync_seconds_count")),
	}
	fresh.Stop()
	r.took = end.Sub(fresh.logged(`msg="peer connected"`))
	return r
}

// metric returns the value of a metric. name includes the labels as they are served.
func (p *process) metric(name string) float64 {
	p.t.Helper()
	v, there := p.metricIfAny(name)
	if !there {
		p.t.Fatalf("%s has no metric %s", p.name, name)
	}
	return v
}

// metricIfAny returns the value of a metric, or false if the node does not have it yet.
func (p *process) metricIfAny(name string) (v float64, there bool) {
	p.t.Helper()
	response, err := http.Get(p.API.URL() + "/metrics")
	if err != nil {
		p.t.Fatal(err)
	}
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if value, ok := strings.CutPrefix(lines.Text(), name+" "); ok {
			v, err := strconv.ParseFloat(value, 64)
			if err != nil {
				p.t.Fatal(err)
			}
			return v, true
		}
	}
	return 0, false
}

// logged returns when the process logged a line that contains text.
func (p *process) logged(text string) time.Time {
	p.t.Helper()
	for line := range strings.SplitSeq(p.Log(), "\n") {
		if !strings.Contains(line, text) {
			continue
		}
		stamp, _, _ := strings.Cut(strings.TrimPrefix(line, "time="), " ")
		at, err := time.Parse(time.RFC3339Nano, stamp)
		if err != nil {
			p.t.Fatalf("log line %q: %v", line, err)
		}
		return at
	}
	p.t.Fatalf("%s did not log %q:\n%s", p.name, text, p.Log())
	return time.Time{}
}

// memoryMB reads a line of /proc/PID/status. It skips the test if there is no such file.
func memoryMB(b testing.TB, p *process, line string) int {
	b.Helper()
	return memoryMBOf(b, p.PID(), line)
}

func memoryMBOf(b testing.TB, pid int, line string) int {
	b.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		b.Skipf("no /proc on this machine: %v", err)
	}
	_, rest, found := strings.Cut(string(raw), line)
	fields := strings.Fields(rest)
	if !found || len(fields) == 0 {
		b.Fatalf("no %s in /proc", line)
	}
	kb, err := strconv.Atoi(fields[0])
	if err != nil {
		b.Fatal(err)
	}
	return kb >> 10
}

// processorTime returns the processor time of a running process.
func processorTime(b testing.TB, p *process) time.Duration {
	b.Helper()
	return processorTimeOf(b, p.PID())
}

func processorTimeOf(b testing.TB, pid int) time.Duration {
	b.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		b.Skipf("no /proc on this machine: %v", err)
	}
	fields := strings.Fields(string(raw[strings.LastIndexByte(string(raw), ')')+1:]))
	const perTick = 10 * time.Millisecond // USER_HZ is 100 on every Linux that Go runs on
	var ticks int
	for _, field := range fields[11:13] {
		n, err := strconv.Atoi(field)
		if err != nil {
			b.Fatal(err)
		}
		ticks += n
	}
	return time.Duration(ticks) * perTick
}

// program builds the program as it is released (static, stripped), puts it in PATH before the
// test binary, and returns its path.
func program(b *testing.B, flags ...string) string {
	b.Helper()
	dir := b.TempDir()
	path := filepath.Join(dir, "lp2pnode")
	build := exec.Command("go", slices.Concat([]string{"build", "-trimpath", "-ldflags", "-s -w", "-o", path}, flags, []string{programPackage})...)
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		b.Fatalf("%v: %s", err, out)
	}
	b.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	return path
}

// BenchmarkStart measures the released program with chains of several lengths. It reports the
// size of the program, the time from start to the greeting, the memory at that time, and the
// disk space of a block.
func BenchmarkStart(b *testing.B) {
	path := program(b)
	for _, c := range []struct {
		name              string
		blocks, transfers int
	}{
		{"blocks=0", 0, 0},
		{"blocks=10000", 10_000, 0},
		{"blocks=100000", 100_000, 0},
		{"transfers=1000", 400, 1000},
	} {
		b.Run(c.name, func(b *testing.B) {
			w := newWorkload(b, c.blocks, c.transfers)
			n := start(b, "node", "--genesis", w.genesis, "--mine=false")
			n.Stop()
			before := diskBytes(b, n.Dir)
			w.grow(b, n.Dir, c.blocks, c.transfers)
			disk := diskBytes(b, n.Dir) - before
			var took []time.Duration
			for b.Loop() {
				for range 5 {
					took = append(took, greeted(b, n))
				}
			}
			n.run()
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(median(took), "p50-ms")
			b.ReportMetric(float64(slices.Min(took).Microseconds())/1000, "min-ms")
			b.ReportMetric(float64(memoryMB(b, n, "VmRSS:")), "idle-MB")
			if units := c.blocks * max(c.transfers, 1); units > 0 {
				b.ReportMetric(float64(disk)/float64(units), "disk-B")
			}
			info, err := os.Stat(path)
			if err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(float64(info.Size())/1e6, "binary-MB")
		})
	}
}

// greeted starts the node, returns the time until its greeting, and stops it.
func greeted(b *testing.B, n *process) time.Duration {
	b.Helper()
	cmd := exec.Command("lp2pnode", append([]string{"run", "--data-dir", n.Dir, "--api", "127.0.0.1:0", "--mdns=false", "--listen", "/ip4/127.0.0.1/tcp/0"}, n.Args...)...)
	out, err := cmd.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	begin := time.Now()
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	line, err := bufio.NewReader(out).ReadString('\n')
	took := time.Since(begin)
	if err != nil {
		b.Fatal(fmt.Errorf("greeting %q: %w", line, err))
	}
	_ = cmd.Process.Signal(syscall.SIGTERM)
	_ = cmd.Wait()
	return took
}

// diskBytes adds up the files of a directory.
func diskBytes(b *testing.B, dir string) int64 {
	b.Helper()
	var sum int64
	err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			sum += info.Size()
		}
		return err
	})
	if err != nil {
		b.Fatal(err)
	}
	return sum
}

// BenchmarkAPI sends requests to a node's process over persistent connections. The node and
// the clients share the processors.
func BenchmarkAPI(b *testing.B) {
	program(b)
	const clients, senders, each = 64, 1024, 8
	b.Run("submit", func(b *testing.B) {
		for b.Loop() {
			w := newWorkload(b, 1000, senders)
			n := start(b, "node", "--genesis", w.genesis, "--mine=false")
			var requests [clients][][]byte
			for range each {
				for i, tx := range w.transactions(senders) {
					requests[i%clients] = append(requests[i%clients], request(n.host(), "POST", "/v1/transactions", tx.Raw()))
				}
			}
			took := sendRequests(b, n, http.StatusAccepted, requests[:])
			n.Stop()
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(senders*each/took.Seconds(), "per-s")
		}
	})
	b.Run("transaction", func(b *testing.B) {
		const transfers, count = 3000, 16_000
		w := newWorkload(b, 1, transfers, func(p *chain.Params) { p.MaxBlockBytes = 2_000_000 })
		n := start(b, "node", "--genesis", w.genesis, "--mine=false")
		n.Stop()
		w.grow(b, n.Dir, 1, transfers)
		n.run()
		w.sent = 0 // the transactions of the block again
		txs := w.transactions(transfers)
		var requests [16][][]byte
		for i := range count {
			path := "/v1/transactions/" + txs[i*7919%transfers].ID().String()
			requests[i%len(requests)] = append(requests[i%len(requests)], request(n.host(), "GET", path, nil))
		}
		for b.Loop() {
			before := processorTime(b, n)
			took := sendRequests(b, n, http.StatusOK, requests[:])
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(count/took.Seconds(), "per-s")
			b.ReportMetric(float64((processorTime(b, n)-before).Microseconds())/count, "cpu-µs")
		}
	})
	b.Run("blocks", func(b *testing.B) {
		const blocks = 10_000
		w := newWorkload(b, blocks, 0)
		n := start(b, "node", "--genesis", w.genesis, "--mine=false")
		n.Stop()
		w.grow(b, n.Dir, blocks, 0)
		n.run()
		var requests [16][][]byte
		for i := range 2 * blocks {
			path := fmt.Sprintf("/v1/blocks/%d", 1+i*7919%blocks)
			requests[i%len(requests)] = append(requests[i%len(requests)], request(n.host(), "GET", path, nil))
		}
		for b.Loop() {
			took := sendRequests(b, n, http.StatusOK, requests[:])
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(2*blocks/took.Seconds(), "per-s")
		}
	})
}

// host returns the address of the node's API.
func (p *process) host() string { return strings.TrimPrefix(p.API.URL(), "http://") }

// request returns the bytes of a request.
func request(host, method, path string, body []byte) []byte {
	head := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\n", method, path, host)
	if body != nil {
		head += fmt.Sprintf("Content-Type: application/json\r\nContent-Length: %d\r\n", len(body))
	}
	return append([]byte(head+"\r\n"), body...)
}

// skipResponse reads a response and returns its status. It parses as little as possible, to
// leave the processors to the node.
func skipResponse(in *bufio.Reader) (status int, err error) {
	size := -1
	for {
		line, err := in.ReadSlice('\n')
		if err != nil {
			return 0, err
		}
		line = bytes.TrimRight(line, "\r\n")
		value, isSize := bytes.CutPrefix(line, []byte("Content-Length: "))
		switch {
		case status == 0 && len(line) >= len("HTTP/1.1 200"):
			status, err = strconv.Atoi(string(line[len("HTTP/1.1 "):len("HTTP/1.1 200")]))
		case isSize:
			size, err = strconv.Atoi(string(value))
		case len(line) == 0 && size < 0:
			err = errors.New("a response without length")
		case len(line) == 0:
			_, err = in.Discard(size)
			return status, err
		}
		if err != nil {
			return 0, err
		}
	}
}

// sendRequests sends each list of requests over its own connection, one after the other, and
// returns how long all of them took.
func sendRequests(b *testing.B, n *process, want int, requests [][][]byte) time.Duration {
	b.Helper()
	var g errgroup.Group
	var refused atomic.Int64
	begin := time.Now()
	for _, list := range requests {
		g.Go(func() error {
			conn, err := net.Dial("tcp", n.host())
			if err != nil {
				return err
			}
			defer conn.Close()
			in := bufio.NewReader(conn)
			for _, raw := range list {
				if _, err := conn.Write(raw); err != nil {
					return err
				}
				status, err := skipResponse(in)
				if err != nil {
					return err
				}
				if status != want {
					refused.Add(1)
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		b.Fatal(err)
	}
	took := time.Since(begin)
	if refused := refused.Load(); refused > 0 {
		b.Fatalf("%d requests got another status than %d", refused, want)
	}
	return took
}

// compose is the baseline for catching up. It does the same work without network, sync and
// ledger. It decodes blocks and checks their signatures in batches on all processors. Then it
// validates and executes them on accounts in memory, and writes them to a Pebble that never
// syncs.
func compose(b *testing.B, w *workload, raw [][]byte) time.Duration {
	b.Helper()
	db, err := pebble.Open(b.TempDir(), &pebble.Options{Logger: quiet{}})
	if err != nil {
		b.Fatal(err)
	}
	begin := time.Now()
	jobs, ready := make(chan job), make(chan job, 256) // decoded ahead
	g, ctx := errgroup.WithContext(b.Context())
	g.Go(func() error {
		defer close(jobs)
		defer close(ready)
		for _, raw := range raw {
			j := job{raw, make(chan *chain.Block, 1)}
			ready <- j
			select {
			case jobs <- j:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		return nil
	})
	for range runtime.GOMAXPROCS(0) {
		g.Go(func() error { return decodeAll(w.rules, jobs) })
	}
	g.Go(func() error { return executeAll(ctx, w.rules, db, ready, uint64(len(raw))) })
	if err := g.Wait(); err != nil {
		b.Fatal(err)
	}
	took := time.Since(begin)
	if err := db.Close(); err != nil {
		b.Fatal(err)
	}
	return took
}

// job is a block to decode. done receives it, or is closed if the block is invalid.
type job struct {
	raw  []byte
	done chan *chain.Block
}

// decodeAll decodes blocks and checks their signatures.
func decodeAll(rules *chain.Rules, jobs <-chan job) error {
	for j := range jobs {
		block, err := rules.DecodeBlock(j.raw)
		if err == nil {
			err = rules.VerifyTransactions(block.Transactions)
		}
		if err != nil {
			close(j.done)
			return err
		}
		j.done <- block
	}
	return nil
}

// executeAll validates and executes blocks in order, up to a height, and stores them in
// batches of a hundred.
func executeAll(ctx context.Context, rules *chain.Rules, db *pebble.DB, ready <-chan job, height uint64) error {
	accounts := map[chain.Address]chain.Account{}
	for _, c := range rules.GenesisAccounts() {
		accounts[c.Address] = c.New
	}
	view := func(a chain.Address) (chain.Account, error) { return accounts[a], nil }
	state, batch := rules.GenesisState(), db.NewBatch()
	for j := range ready {
		block := <-j.done
		if block == nil {
			return ctx.Err()
		}
		if err := state.VerifyHeader(&block.Header); err != nil {
			return err
		}
		diff, err := rules.Execute(block, view)
		if err != nil {
			return err
		}
		for _, c := range diff {
			accounts[c.Address] = c.New
		}
		state = state.Extend(&block.Header)
		if err := batch.Set(block.Hash[:], block.Raw(), nil); err != nil {
			return err
		}
		if block.Height%100 == 0 || block.Height == height {
			if err := batch.Commit(pebble.NoSync); err != nil {
				return err
			}
			batch = db.NewBatch()
		}
	}
	return nil
}

// quiet is a pebble.Logger that logs nothing.
type quiet struct{}

func (quiet) Infof(string, ...any)           {}
func (quiet) Errorf(string, ...any)          {}
func (quiet) Fatalf(format string, _ ...any) { panic(format) }
