package main

// quick returns the benchmarks of the tutorial's four validators, with little work and with none.
func quick() suite {
	const receipt, idle = "BenchmarkQuick/receipt", "BenchmarkQuick/idle"
	return suite{"./test/system", "BenchmarkQuick$", "3x", []row{
		{what: "record --receipt on the tutorial's chain under rules 1, unencrypted key, median, s", run: receipt, result: "p50-s", max: 0.5, needs: "Linux"},
		{what: "idle validator: processor time, % of a core", run: idle, result: "cpu-%", max: 0.5, needs: "Linux"},
		{what: "idle validator: growth of the chain, MB a day", run: idle, result: "MB-per-day", max: 1, needs: "Linux"},
	}}
}

// recordCommand returns the benchmark of the command record on the default ledger.
func recordCommand() suite {
	const run = "BenchmarkRecordCommand"
	return suite{"./test/system", run, "3x", []row{
		{what: "record --receipt, four validators, unencrypted key, median, ms", run: run, result: "p50-ms", noGoal: true, needs: "Linux"},
	}}
}
