package main

// network returns the benchmarks of the tutorial's four validators under load. Each figure is the
// median of three runs.
func network() []suite {
	const single, batch, half = "BenchmarkNetwork/single", "BenchmarkNetwork/batch", "BenchmarkNetwork/half-load"
	const large, sole, comet = "BenchmarkLargeStore", "BenchmarkSoleValidator", "LP2P_BENCH_COMETBFT"
	const cost = "BenchmarkTransactionCost"
	const laptopMiB = 144 + 64 // heap and cache of the default profile
	return []suite{
		{"./test/system", "BenchmarkNetwork", "3x", []row{
			{what: "final records per second, one in a request, against CometBFT", run: single, result: "per-s", reference: "comet-per-s", ratio: "of-comet", noGoal: true, needs: comet},
			{what: "the same: processor time per record and node, µs", run: single, result: "cpu-µs", reference: "comet-cpu-µs", noGoal: true},
			{what: "the same: until final on all nodes, against CometBFT's commit, median, ms", run: single, result: "p50-ms", reference: "comet-p50-ms", max: 3000},
			{what: "the same, 99th percentile, ms", run: single, result: "p99-ms", reference: "comet-p99-ms", max: 8000},
			{what: "final records per second, 1,000 in a request, against CometBFT", run: batch, result: "per-s", reference: "comet-per-s", ratio: "of-comet", noGoal: true, needs: comet},
			{what: "the same: processor time per record and node, µs", run: batch, result: "cpu-µs", reference: "comet-cpu-µs", max: 50},
			{what: "the same: until final on all nodes, against CometBFT's commit, median, ms", run: batch, result: "p50-ms", reference: "comet-p50-ms", max: 3000},
			{what: "the same, 99th percentile, ms", run: batch, result: "p99-ms", reference: "comet-p99-ms", max: 8000},
			{what: "the same: 99th percentile against our median, ms", run: batch, result: "p99-ms", reference: "p50-ms", ratio: "p99-of-p50", max: 2},
			{what: "the same: peak memory without the program's file, MiB", run: batch, result: "peak-MB", max: laptopMiB},
			{what: "CometBFT in its best trial run of 5 s, 1,000 in a request, per second, against its long runs", run: batch, result: "comet-trial-per-s", reference: "comet-per-s", noGoal: true, needs: comet},
			{what: "at half of the highest load, one in a request: final within a second, %", run: half, result: "within-1s-%", min: 99},
		}},
		{"./test/system", cost, "3x", []row{
			{what: "processor time per record and node, one in a request, against the last release, µs", run: cost, result: "cpu-µs", reference: "release-cpu-µs", ratio: "cpu-of-release", max: maxOfRelease, needs: "the history of the repository"},
		}},
		{"./test/system", large, "3x", []row{
			{what: "final records per second with 3,000,000 in the store, against 300,000", run: large, result: "per-s", reference: "small-per-s", ratio: "of-small", min: 0.9},
			{what: "the same: peak memory without the program's file, MiB", run: large, result: "peak-MB", reference: "small-MB", max: laptopMiB},
		}},
		{"./test/system", sole, "3x", []row{
			{what: "final records per second with one validator, 1,000 in a request, against rules 1", run: sole, result: "per-s", reference: "rules1-per-s", ratio: "of-rules1", min: 4},
			{what: "the same: peak memory without the program's file, MiB", run: sole, result: "peak-MB", max: laptopMiB},
		}},
		loneReceipt(),
		loneCost(),
		slowDiskReceipt(),
		recordCommand(),
		stream(),
		requestKeys(),
	}
}
