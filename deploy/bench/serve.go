package main

// serve returns the benchmark of recording by HTTP under rules 1.
func serve() suite {
	const run = "BenchmarkServe"
	return suite{"./deploy/system", run + "$", "3x", []row{
		{what: "serve: a lone request until its receipt, four validators under rules 1, median, ms", run: run, result: "lone-ms", max: 500},
		{what: "the same: receipts per second with 1,000 requests at a time, against single records at the nodes", run: run, result: "per-s", reference: "single-per-s", ratio: "of-single", min: 0.4},
	}}
}

// loneReceipt returns the benchmark of one request to resting validators under rules 2, against CometBFT.
func loneReceipt() suite {
	const run = "BenchmarkLoneReceipt"
	return suite{"./deploy/system", run, "3x", []row{
		{what: "serve: a lone request until its receipt, four validators, against tuned CometBFT's commit, median, ms", run: run, result: "p50-ms", reference: "comet-p50-ms", ratio: "of-comet", max: 0.8, needs: "LP2P_BENCH_COMETBFT"},
		{what: "the same: processor time of serve and all nodes, ms", run: run, result: "cpu-ms", noGoal: true},
	}}
}
