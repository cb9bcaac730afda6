// Command bench runs the benchmarks and prints a table: the result, the reference that ran
// at the same time, their ratio, the goal, and whether it is met.
//
//	go run ./test/bench                 all, about an hour on an idle machine
//	go run ./test/bench -only Archive   those whose names match
//	go run ./test/bench -check          those that also work on a busy machine; fails if one misses its goal
//
// Run it in the root of the repository. The rows that compare with CometBFT and Tessera need their
// programs, whose paths are in LP2P_BENCH_COMETBFT and LP2P_BENCH_TESSERA:
//
//	go install github.com/cometbft/cometbft/cmd/cometbft@v0.40.1
//	go install github.com/transparency-dev/tessera/cmd/conformance/posix@v1.0.4
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

func main() {
	check := flag.Bool("check", false, "run only benchmarks that also work on a busy machine, and fail if one misses its goal")
	only := flag.String("only", "", "run only the suites that have a benchmark with this text in its name")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, *check, *only); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// all returns every suite.
func all() []suite {
	return slices.Concat(network(), steady(), joining(), smallMachines(), stable(), timed(), archives(), writers(), delays(), repairs(), lists(), consortia(), []suite{kernels(), follow(), series(), lookups(), pageRecording(), checkpoints(), laterCheckpoints(), timeStamps(), serve(), applications(), quick(), development(), distant(), simulation()})
}

// run prints the table. With check, a missed goal is an error.
func run(ctx context.Context, check bool, only string) error {
	suites := stable()
	if !check {
		suites = all()
	}
	if suites = slices.DeleteFunc(suites, func(s suite) bool { return !strings.Contains(s.bench, only) }); len(suites) == 0 {
		return fmt.Errorf("no benchmark has %q in its name", only)
	}
	fmt.Printf("%s, %s/%s, %d processors, %s, commit %s, %s\n\n", processor(), runtime.GOOS, runtime.GOARCH,
		runtime.NumCPU(), runtime.Version(), commit(ctx), time.Now().UTC().Format(time.DateTime))
	fmt.Println("| | result | reference | ratio | goal | |")
	fmt.Println("|---|---|---|---|---|---|")
	missed := 0
	for _, s := range suites {
		metrics, err := measure(ctx, s)
		if err != nil {
			return err
		}
		for _, r := range s.rows {
			if check {
				r = r.relaxed()
			}
			verdict := r.verdict(metrics[r.run])
			if strings.HasPrefix(verdict, "missed") {
				missed++
			}
			fmt.Println(r.line(metrics[r.run], verdict))
		}
	}
	if check && missed > 0 {
		return fmt.Errorf("%d goals missed", missed)
	}
	return nil
}

// measure runs a suite and returns the metrics of each benchmark by unit.
func measure(ctx context.Context, s suite) (map[string]map[string]float64, error) {
	cmd := exec.CommandContext(ctx, "go", "test", "-vet=off", "-run", "^$", "-bench", s.bench, "-benchtime", s.time, "-timeout", "1h", s.dir)
	if s.bench == eachKernel { // Its reference is the loop that a processor without any kernel runs.
		cmd.Env = append(os.Environ(), "GODEBUG=cpu.sha=off")
	}
	text, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("go test -bench '%s' %s: %w\n%s", s.bench, s.dir, err, text)
	}
	return parse(string(text)), nil
}

var resultLine = regexp.MustCompile(`(?m)^(Benchmark\S+?)(?:-\d+)?\s+\d+\s+(.*)$`)

// parse parses the output of go test.
func parse(text string) map[string]map[string]float64 {
	all := map[string]map[string]float64{}
	for _, m := range resultLine.FindAllStringSubmatch(text, -1) {
		metrics, fields := map[string]float64{}, strings.Fields(m[2])
		for i := 0; i+1 < len(fields); i += 2 {
			if v, err := strconv.ParseFloat(fields[i], 64); err == nil {
				metrics[fields[i+1]] = v
			}
		}
		all[m[1]] = metrics
	}
	return all
}

// relaxed returns the row with a goal that a busy machine can meet.
func (r row) relaxed() row {
	r.min, r.max = cmp.Or(r.checkMin, r.min*0.8), r.max*1.25
	return r
}

// verdict returns whether the goal is met. Without a result it is missed, unless the
// machine may lack what the benchmark needs.
func (r row) verdict(metrics map[string]float64) string {
	v, measured := metrics[cmp.Or(r.ratio, r.result)]
	switch {
	case !measured && r.needs != "":
		return "not measured: needs " + r.needs
	case !measured:
		return "missed: not measured"
	case r.noGoal:
		return ""
	case r.min > 0 && v < r.min, r.max > 0 && v > r.max:
		return "missed"
	}
	return "met"
}

func (r row) line(metrics map[string]float64, verdict string) string {
	goal := "≥ " + number(r.min)
	if r.max > 0 {
		goal = "≤ " + number(r.max)
	} else if r.noGoal {
		goal = ""
	}
	ratio := cell(metrics, r.ratio)
	if result, reference := metrics[r.result], metrics[r.reference]; r.ratio == "" && reference > 0 {
		ratio = number(result / reference)
	}
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s |", r.what, cell(metrics, r.result), cell(metrics, r.reference), ratio, goal, verdict)
}

func cell(metrics map[string]float64, unit string) string {
	if v, ok := metrics[unit]; ok {
		return number(v)
	}
	return ""
}

// number formats a number with three significant digits or more.
func number(v float64) string {
	switch {
	case v >= 100:
		return strconv.FormatFloat(v, 'f', 0, 64)
	case v >= 10:
		return strconv.FormatFloat(v, 'f', 1, 64)
	}
	return strconv.FormatFloat(v, 'f', 2, 64)
}

func commit(ctx context.Context) string {
	out, err := exec.CommandContext(ctx, "git", "describe", "--tags", "--always", "--dirty").Output()
	if err != nil {
		return "unknown"
	}
	return strings.TrimSpace(string(out))
}

// processor returns the name of the processor, if Linux reports it.
func processor() string {
	raw, _ := os.ReadFile("/proc/cpuinfo") // does not exist elsewhere
	if _, rest, found := strings.Cut(string(raw), "model name"); found {
		name, _, _ := strings.Cut(strings.TrimLeft(rest, "\t :"), "\n")
		return name
	}
	return "processor unknown"
}

// row is a line of the table: a metric of a benchmark, and its goal.
type row struct {
	what      string
	run       string // the benchmark, without the number of processors
	result    string // unit of the metric
	reference string // unit of the reference's metric; "" is none
	ratio     string // unit of the metric that the goal is about; "" is result
	min       float64
	max       float64 // a goal has a min or a max
	checkMin  float64 // min for -check, if it is not 20 % lower
	noGoal    bool    // a figure that only informs has neither
	needs     string  // what some machines lack; without it there may be no result
}

// maxOfRelease is the goal for processor time against that of the last release: no more, apart from a tenth for noise.
const maxOfRelease = 1.1

// suite is the benchmarks of a package.
type suite struct {
	dir   string
	bench string // of go test
	time  string // of go test
	rows  []row
}

// stable returns the benchmarks that also work on a busy machine.
func stable() []suite {
	return []suite{
		{"./miner", "BenchmarkScan", "1s", []row{
			{what: "mining: kernel against a loop over Sum256, MH/s", run: "BenchmarkScan/kernel", result: "MH/s", reference: "Sum256-MH/s", ratio: "of-Sum256", min: 5, checkMin: 2.5, needs: "SHA-NI or AVX2"}, // 3 with Intel's SHA-NI
			{what: "mining: portable loop against the same, MH/s", run: "BenchmarkScan/portable", result: "MH/s", reference: "Sum256-MH/s", ratio: "of-Sum256", min: 0.95},
		}},
		{"./chain", "BenchmarkBlock", "1s", []row{
			{what: "signatures of 1,000 new senders, per second and processor, against the standard library", run: "BenchmarkBlock/signatures", result: "per-s", reference: "standard-per-s", ratio: "of-standard", min: 3, checkMin: 2},
			{what: "decode a block of 1,000 transfers, transfers per second, against reading by reflection", run: "BenchmarkBlock/decode", result: "per-s", reference: "reflection-per-s", ratio: "of-reflection", min: 2},
			{what: "decode: allocations per transfer", run: "BenchmarkBlock/decode", result: "allocs/tx", max: 8},
		}},
	}
}

// lookups is the suite for find and history.
func lookups() suite {
	return suite{"./chain/store", "BenchmarkRecords", "500x", []row{
		{what: "find among 1,000,000 records, against 100,000, ms", run: "BenchmarkRecords/find", result: "large-ms", reference: "small-ms", ratio: "of-small", max: 2},
		{what: "a page of history, likewise, ms", run: "BenchmarkRecords/history", result: "large-ms", reference: "small-ms", ratio: "of-small", max: 2},
	}}
}

// timed returns the benchmarks that need an idle machine.
func timed() []suite {
	const catchUp, tip, start = "BenchmarkCatchUp/", "BenchmarkTip/", "BenchmarkStart/"
	const reorgs = "BenchmarkCommandsAfterReorgs/"
	return []suite{
		{"./miner", "BenchmarkThreads|BenchmarkStop|BenchmarkMaxHashrate|BenchmarkScan/kernel", "1s", []row{
			{what: "mining: kernel against C with intrinsics, MH/s", run: "BenchmarkScan/kernel", result: "MH/s", reference: "C-MH/s", ratio: "of-C", min: 0.90, needs: "SHA-NI and gcc"},
			{what: "mining: two threads against twice one", run: "BenchmarkThreads", result: "of-linear", min: 0.95},
			{what: "mining: from a stale template until all threads stop, µs", run: "BenchmarkStop", result: "p50-µs", max: 5000},
			{what: "the same, 99th percentile, µs", run: "BenchmarkStop", result: "p99-µs", max: 5000},
			{what: "mining: deviation from --max-hashrate, %", run: "BenchmarkMaxHashrate", result: "off-%", max: 2},
		}},
		{"./chain", "BenchmarkBlock/sig|AllProcessors", "2s", []row{
			{what: "signatures of cached senders, per second and processor, against the standard library", run: "BenchmarkBlock/signatures", result: "warm-per-s", reference: "standard-per-s", ratio: "warm-of-standard", min: 4},
			{what: "signatures of new senders, per second on all processors, against the standard library on one", run: "BenchmarkSignaturesOnAllProcessors", result: "per-s", reference: "standard-per-s", ratio: "of-standard", min: 3},
		}},
		{"./cmd/lp2pnode", "BenchmarkCommandsAfterReorgs", "200x", []row{
			{what: "the node's time for tx of an unknown ID after ten reorgs of 1,000 payments, against none, ms", run: reorgs + "tx-unknown", result: "reorged-ms", reference: "calm-ms", ratio: "of-calm", max: 3},
			{what: "the same for a lost payment, against an included one, ms", run: reorgs + "tx-known", result: "reorged-ms", reference: "calm-ms", ratio: "of-calm", max: 3},
			{what: "the same for the payer's history, ms", run: reorgs + "history", result: "reorged-ms", reference: "calm-ms", ratio: "of-calm", max: 3},
		}},
		{"./chain/store", "BenchmarkVerify", "1s", []row{
			{what: "chain verify on all processors, against one, ms", run: "BenchmarkVerify", result: "all-ms", reference: "one-ms", ratio: "speed-up", min: 1.5, needs: "several processors"},
		}},
		{"./test/system", "BenchmarkCatchUp|BenchmarkTip|BenchmarkTemplate|BenchmarkAPI|BenchmarkStart", "1x", []row{
			{what: "catching up: 10,000 empty blocks, per second", run: catchUp + "empty=10000", result: "per-s", reference: "composed-per-s", min: 6000},
			{what: "catching up: 30,000, per second", run: catchUp + "empty=30000", result: "per-s", reference: "composed-per-s", min: 6000},
			{what: "catching up: 100,000, per second", run: catchUp + "empty=100000", result: "per-s", reference: "composed-per-s", min: 6000},
			{what: "catching up: the cost of one of 100,000 blocks against one of 10,000", run: catchUp + "empty=100000", result: "of-shortest", max: 1.5},
			{what: "catching up: blocks for each sync of the disk, 100,000 empty ones", run: catchUp + "empty=100000", result: "per-sync", min: 100},
			{what: "catching up: the server's processor time for one of 30,000 empty blocks, against the new node's, µs", run: catchUp + "empty=30000", result: "server-cpu-µs", reference: "newcomer-cpu-µs", ratio: "server-of-newcomer", max: 0.42},
			{what: "catching up: blocks of 1,000 transfers, transfers per second", run: catchUp + "transfers=1000", result: "per-s", reference: "composed-per-s", min: 25_000},
			{what: "peak memory, 100,000 empty blocks, MB", run: catchUp + "empty=100000", result: "peak-MB", max: 200},
			{what: "peak memory, blocks of 1,000 transfers, MB", run: catchUp + "transfers=1000", result: "peak-MB", max: 200},
			{what: "at the tip: empty block, ms, against GossipSub alone", run: tip + "nodes=2/empty", result: "p50-ms", reference: "gossip-ms", max: 3},
			{what: "at the tip: syncs of the disk for a block", run: tip + "nodes=2/empty", result: "syncs", max: 1},
			{what: "at the tip: empty block if each sync takes 20 ms longer, ms", run: tip + "nodes=2/sync=20ms", result: "p50-ms", max: 30},
			{what: "ten nodes, empty block, ms, against GossipSub; ratio with ten checks on these processors", run: tip + "nodes=10/empty", result: "p50-ms", reference: "gossip-ms", ratio: "of-shared", max: 1.5},
			{what: "the same with 1,000 known transactions", run: tip + "nodes=10/transfers=1000", result: "p50-ms", reference: "gossip-ms", ratio: "of-shared", max: 1.5},
			{what: "template of 1,000 from a pool of 50,000, ms", run: "BenchmarkTemplate", result: "p50-ms", max: 5},
			{what: "API: transactions accepted per second, 64 clients", run: "BenchmarkAPI/submit", result: "per-s", min: 5000},
			{what: "API: /v1/blocks/{height} per second", run: "BenchmarkAPI/blocks", result: "per-s", min: 20_000},
			{what: "API: /v1/transactions/{id} per second, in a block of 3,000", run: "BenchmarkAPI/transaction", result: "per-s", min: 5000},
			{what: "the same, processor time of each, µs", run: "BenchmarkAPI/transaction", result: "cpu-µs", max: 150},
			{what: "start to listening, empty, ms", run: start + "blocks=0", result: "p50-ms", max: 60},
			{what: "start, 100,000 blocks, ms", run: start + "blocks=100000", result: "p50-ms", max: 150},
			{what: "memory when idle, empty, MB", run: start + "blocks=0", result: "idle-MB", max: 80},
			{what: "memory when idle, 100,000 blocks, MB", run: start + "blocks=100000", result: "idle-MB", max: 120},
			{what: "stripped binary, MB", run: start + "blocks=0", result: "binary-MB", max: 45},
			{what: "disk space of an empty block, bytes", run: start + "blocks=100000", result: "disk-B", max: 1024},
			{what: "disk space of a transfer, bytes", run: start + "transfers=1000", result: "disk-B", max: 400},
		}},
	}
}
