package main

// series returns the benchmark of verify --series.
func series() suite {
	const run, system = "BenchmarkSeries", "Linux"
	return suite{"./test/system", run, "1x", []row{
		{what: "series: verify 365 logs, peak memory, MB, against one of them", run: run, result: "peak-MB", reference: "one-MB", ratio: "of-one", max: 1.25, needs: system},
		{what: "the same: seconds, against verify for each log", run: run, result: "s", reference: "each-s", ratio: "of-each", noGoal: true, needs: system},
	}}
}
