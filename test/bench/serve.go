package main

// serve returns the benchmark of recording by HTTP under rules 1.
func serve() suite {
	const run = "BenchmarkServe"
	return suite{"./test/system", run + "$", "3x", []row{
		{what: "serve: a lone request until its receipt, four validators under rules 1, median, ms", run: run, result: "lone-ms", max: 500},
		{what: "the same: receipts per second with 1,000 requests at a time, against single records at the nodes", run: run, result: "per-s", reference: "single-per-s", ratio: "of-single", min: 0.4},
	}}
}

// loneCost returns the benchmark of the processor time that one request takes, against the last release.
func loneCost() suite {
	const run = "BenchmarkLoneCost"
	return suite{"./test/system", run, "3x", []row{
		{what: "serve: processor time of a lone request in serve and four validators, against the last release, ms", run: run, result: "cpu-ms", reference: "release-cpu-ms", ratio: "cpu-of-release", max: maxOfRelease, needs: "the history of the repository"},
	}}
}

// loneReceipt returns the benchmark of one request to resting validators under rules 2, against CometBFT.
func loneReceipt() suite {
	const run = "BenchmarkLoneReceipt"
	return suite{"./test/system", run, "3x", []row{
		{what: "serve: a lone request until its receipt, four validators, against tuned CometBFT's commit, median, ms", run: run, result: "p50-ms", reference: "comet-p50-ms", ratio: "of-comet", max: 0.7, needs: "LP2P_BENCH_COMETBFT"},
		{what: "the same: processor time of serve and all nodes, ms", run: run, result: "cpu-ms", noGoal: true},
	}}
}

// slowDiskReceipt returns the benchmark of loneReceipt on a disk whose syncs take 5 ms longer.
func slowDiskReceipt() suite {
	const run = "BenchmarkSlowDiskReceipt"
	return suite{"./test/system", run, "3x", []row{
		{what: "serve: a lone request until its receipt with syncs of 5 ms, against tuned CometBFT's commit with the same, median, ms", run: run, result: "p50-ms", reference: "comet-p50-ms", ratio: "of-comet", max: 0.65, needs: "strace and LP2P_BENCH_COMETBFT"},
	}}
}

// requestKeys returns the benchmark of a gateway that has recorded 20 records a second for a week.
func requestKeys() suite {
	const run, limitMiB = "BenchmarkRequestKeys", 300e6 / (1 << 20)
	return suite{"./test/system", run, "1x", []row{
		{what: "serve with 12,000,000 request keys: peak memory under a stream of records, MiB", run: run, result: "serve-MB", max: limitMiB},
		{what: "the same: start, s", run: run, result: "start-s", max: 10},
		{what: "the same: disk space of a key, bytes", run: run, result: "disk-B", noGoal: true},
		{what: "the same: migration of an earlier release's journal, s", run: run, result: "migration-s", noGoal: true},
		{what: "the same: peak memory of that migration, MiB", run: run, result: "migration-MB", max: limitMiB},
	}}
}
