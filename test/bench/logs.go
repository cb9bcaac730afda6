package main

// follow returns the benchmark of record --lines --follow.
func follow() suite {
	const run, system = "BenchmarkFollow", "Linux"
	return suite{"./test/system", run, "1x", []row{
		{what: "log: --follow, 5,000,000 lines until the last receipt, per second, against the pipe", run: run, result: "per-s", reference: "pipe-per-s", ratio: "of-pipe", min: 0.8, needs: system},
		{what: "the same: lines per second", run: run, result: "per-s", min: 500_000, needs: system},
		{what: "the same: peak memory, MB, against that after 1,000,000 lines", run: run, result: "peak-MB", reference: "early-MB", ratio: "of-early", max: 1.25, needs: system},
		{what: "the same: peak memory, MB", run: run, result: "peak-MB", max: 64, needs: system},
		{what: "the same: a minute without lines beside 1,000 rotated files, % of a core", run: run, result: "idle-%", max: 0.5, needs: system},
	}}
}
