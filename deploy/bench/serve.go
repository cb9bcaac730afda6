package main

// serve returns the benchmark of recording by HTTP.
func serve() suite {
	const run = "BenchmarkServe"
	return suite{"./deploy/system", run + "$", "3x", []row{
		{what: "serve: a lone request until its receipt, four validators, median, ms", run: run, result: "lone-ms", max: 500},
		{what: "the same: receipts per second with 1,000 requests at a time, against BenchmarkNetwork/single", run: run, result: "per-s", reference: "single-per-s", ratio: "of-single", min: 0.4},
	}}
}
