package main

// checkpoints returns the benchmark of publishing the chain for witnesses.
func checkpoints() suite {
	const run = "BenchmarkCheckpoints/blocks=1000000"
	return suite{"./test/system", run, "1x", []row{
		{what: "checkpoint publish: 1,000,000 blocks, s, against reading their headers", run: run, result: "publish-s", reference: "read-s", ratio: "publish-of-read", max: 2, needs: "Linux"},
		{what: "the same: peak memory, MB", run: run, result: "peak-MB", max: 100, needs: "Linux"},
		{what: "the same: the most that verify --checkpoints fetches, kB", run: run, result: "fetched-kB", max: 100, needs: "Linux"},
	}}
}

// laterCheckpoints returns the benchmark of adding to a chain that is already published.
func laterCheckpoints() suite {
	const run = "BenchmarkLaterCheckpoints/blocks=1000000"
	return suite{"./cmd/internal/publisher", run, "1x", []row{
		{what: "the same: a later checkpoint with a witness, ms, against one at 10,000 blocks", run: run, result: "later-ms", reference: "later-short-ms", ratio: "later-of-short", max: 2},
	}}
}
