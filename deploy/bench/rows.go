package main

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
	needs     string  // what some machines lack; without it there may be no result
}

// suite are the benchmarks of a package.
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
			{what: "mining: kernel against a loop over Sum256", run: "BenchmarkScan/kernel", result: "MH/s", reference: "Sum256-MH/s", ratio: "of-Sum256", min: 5, checkMin: 2.5, needs: "SHA-NI or AVX-512"}, // 3 with Intel's SHA-NI
			{what: "mining: portable loop against the same", run: "BenchmarkScan/portable", result: "MH/s", reference: "Sum256-MH/s", ratio: "of-Sum256", min: 0.95},
		}},
		{"./chain", "BenchmarkBlock", "1s", []row{
			{what: "signatures: a batch of 1,000 against one after another", run: "BenchmarkBlock/signatures", result: "per-s", reference: "single-per-s", ratio: "of-single", min: 2.5, checkMin: 1.7},
			{what: "decode a block of 1,000 transfers, against reading by reflection", run: "BenchmarkBlock/decode", result: "per-s", reference: "reflection-per-s", ratio: "of-reflection", min: 2},
			{what: "decode: allocations of each transfer", run: "BenchmarkBlock/decode", result: "allocs/tx", max: 8},
		}},
	}
}

// whole returns the other ones, which need an idle machine.
func whole() []suite {
	const catchUp, tip, start = "BenchmarkCatchUp/", "BenchmarkTip/", "BenchmarkStart/"
	return []suite{
		{"./miner", "BenchmarkThreads|BenchmarkStop|BenchmarkMaxHashrate|BenchmarkScan/kernel", "1s", []row{
			{what: "mining: kernel against C with intrinsics", run: "BenchmarkScan/kernel", result: "MH/s", reference: "C-MH/s", ratio: "of-C", min: 0.90, needs: "SHA-NI and gcc"},
			{what: "mining: two threads against twice one", run: "BenchmarkThreads", result: "of-linear", min: 0.95},
			{what: "mining: stale template to all threads standing, µs", run: "BenchmarkStop", result: "p50-µs", max: 5000},
			{what: "the same, the slowest of a hundred, µs", run: "BenchmarkStop", result: "p99-µs", max: 5000},
			{what: "mining: off what --max-hashrate allows, %", run: "BenchmarkMaxHashrate", result: "off-%", max: 2},
		}},
		{"./chain", "BenchmarkBlock/sig|AllProcessors", "2s", []row{
			{what: "signatures of 1,000 senders never seen, each processor", run: "BenchmarkBlock/signatures", result: "per-s", reference: "standard-per-s", ratio: "of-standard", min: 3},
			{what: "signatures, warm senders, each processor", run: "BenchmarkBlock/signatures", result: "warm-per-s", reference: "standard-per-s", ratio: "warm-of-standard", min: 4},
			{what: "signatures of senders never seen, all processors, against the standard library on one", run: "BenchmarkSignaturesOnAllProcessors", result: "per-s", reference: "standard-per-s", ratio: "of-standard", min: 3},
		}},
		{"./chain/store", "BenchmarkVerify", "1s", []row{
			{what: "chain verify on all processors, against one, ms", run: "BenchmarkVerify", result: "all-ms", reference: "one-ms", ratio: "speed-up", min: 1.5, needs: "several processors"},
		}},
		{"./cmd/lp2pnode", "BenchmarkCatchUp|BenchmarkTip|BenchmarkTemplate|BenchmarkAPI|BenchmarkStart", "1x", []row{
			{what: "catching up: 10,000 empty blocks, a second", run: catchUp + "empty=10000", result: "per-s", reference: "composed-per-s", min: 6000},
			{what: "catching up: 30,000", run: catchUp + "empty=30000", result: "per-s", reference: "composed-per-s", min: 6000},
			{what: "catching up: 100,000", run: catchUp + "empty=100000", result: "per-s", reference: "composed-per-s", min: 6000},
			{what: "catching up: the cost of one of 100,000 blocks against one of 10,000", run: catchUp + "empty=100000", result: "of-shortest", max: 1.5},
			{what: "catching up: blocks for each sync of the disk, 100,000 empty ones", run: catchUp + "empty=100000", result: "per-sync", min: 100},
			{what: "catching up: blocks of 1,000 transfers, transfers a second", run: catchUp + "transfers=1000", result: "per-s", reference: "composed-per-s", min: 25_000},
			{what: "the same, against the composed pipeline", run: catchUp + "transfers=1000", result: "per-s", reference: "composed-per-s", ratio: "of-composed", min: 0.7},
			{what: "most memory, 100,000 empty blocks, MB", run: catchUp + "empty=100000", result: "peak-MB", max: 200},
			{what: "most memory, blocks of 1,000 transfers, MB", run: catchUp + "transfers=1000", result: "peak-MB", max: 200},
			{what: "at the tip: empty block, ms", run: tip + "nodes=2/empty", result: "p50-ms", reference: "gossip-ms", max: 3},
			{what: "at the tip: syncs of the disk for a block", run: tip + "nodes=2/empty", result: "syncs", max: 1},
			{what: "at the tip: 1,000 known transactions, ms", run: tip + "nodes=2/transfers=1000", result: "p50-ms", reference: "gossip-ms", max: 15},
			{what: "ten nodes, empty block, against GossipSub and one judgement", run: tip + "nodes=10/empty", result: "p50-ms", reference: "gossip-ms", ratio: "of-gossip", max: 1.5},
			{what: "ten nodes, 1,000 known transactions, the same", run: tip + "nodes=10/transfers=1000", result: "p50-ms", reference: "gossip-ms", ratio: "of-gossip", max: 1.5},
			{what: "ten nodes, empty block, against GossipSub and ten judgements on these processors", run: tip + "nodes=10/empty", result: "p50-ms", reference: "gossip-ms", ratio: "of-shared", max: 1.5},
			{what: "ten nodes, 1,000 known transactions, against these", run: tip + "nodes=10/transfers=1000", result: "p50-ms", reference: "gossip-ms", ratio: "of-shared", max: 1.5},
			{what: "ten nodes, 1,000 known transactions, until the last has the block, ms", run: tip + "nodes=10/transfers=1000", result: "p50-ms", max: 60},
			{what: "template of 1,000 from a pool of 50,000, ms", run: "BenchmarkTemplate", result: "p50-ms", max: 5},
			{what: "API: transactions taken a second, 64 clients", run: "BenchmarkAPI/submit", result: "per-s", min: 5000},
			{what: "API: /v1/blocks/{height} a second", run: "BenchmarkAPI/blocks", result: "per-s", min: 20_000},
			{what: "API: /v1/transactions/{id} a second, in a block of 3,000", run: "BenchmarkAPI/transaction", result: "per-s", min: 5000},
			{what: "the same, processor time of each, µs", run: "BenchmarkAPI/transaction", result: "cpu-µs", max: 150},
			{what: "start to listening, empty, ms", run: start + "blocks=0", result: "p50-ms", max: 60},
			{what: "start, 10,000 blocks, ms", run: start + "blocks=10000", result: "p50-ms", max: 60},
			{what: "start, 100,000 blocks, ms", run: start + "blocks=100000", result: "p50-ms", max: 150},
			{what: "resident idle, empty, MB", run: start + "blocks=0", result: "idle-MB", max: 80},
			{what: "resident idle, 100,000 blocks, MB", run: start + "blocks=100000", result: "idle-MB", max: 120},
			{what: "stripped binary, MB", run: start + "blocks=0", result: "binary-MB", max: 45},
			{what: "disk of an empty block, bytes", run: start + "blocks=100000", result: "disk-B", max: 1024},
			{what: "disk of a transfer, bytes", run: start + "transfers=1000", result: "disk-B", max: 400},
		}},
		{"./cmd/lp2pnode", "BenchmarkNetwork", "1x", []row{
			{what: "network of four nodes: transactions taken a second, 64 clients", run: "BenchmarkNetwork", result: "taken-per-s", min: 1000},
			{what: "the same until all nodes have them in blocks, against another program", run: "BenchmarkNetwork", result: "per-s", reference: "base-per-s", ratio: "of-base", min: 2, needs: "LP2P_BENCH_BASE"},
			{what: "processor time of a transaction and node, µs, against it", run: "BenchmarkNetwork", result: "cpu-µs", reference: "base-cpu-µs", ratio: "cpu-of-base", max: 0.5, needs: "LP2P_BENCH_BASE"},
			{what: "against CometBFT with its key-value example, which checks no signatures", run: "BenchmarkNetwork", result: "per-s", reference: "comet-per-s", ratio: "of-comet", min: 0.5, needs: "LP2P_BENCH_COMETBFT"},
			{what: "from acceptance until all nodes have the block, median, ms", run: "BenchmarkNetwork", result: "p50-ms", reference: "base-p50-ms", max: 3000},
			{what: "the same, 99 of 100, ms", run: "BenchmarkNetwork", result: "p99-ms", max: 8000},
		}},
	}
}
