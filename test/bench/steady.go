package main

// steady returns the benchmarks of a steady load on four validators that have no burst left.
func steady() []suite {
	const wait, cost, disk = "BenchmarkSteadyWait", "BenchmarkSteadyCost", "Linux, with TMPDIR on a disk"
	waits := suite{"./test/system", wait, "3x", []row{
		{what: "serve: wait for a receipt at a sustained 20 records a second, against a fresh ledger's, median, ms", run: wait + "/rate=20", result: "p50-ms", reference: "fresh-p50-ms", ratio: "of-fresh", max: 1.2},
		{what: "the same at 50 a second", run: wait + "/rate=50", result: "p50-ms", reference: "fresh-p50-ms", ratio: "of-fresh", max: 2},
	}}
	costs := suite{dir: "./test/system", bench: cost, time: "1x"}
	for _, rate := range []string{"1", "20", "200"} {
		run := cost + "/rate=" + rate
		costs.rows = append(costs.rows,
			row{what: "records at a steady " + rate + " a second: growth of a store before compaction, GB a day", run: run, result: "store-GB-per-day", noGoal: true, needs: disk},
			row{what: "the same: a node writes to its disk, GB a day", run: run, result: "written-GB-per-day", noGoal: true, needs: disk},
			row{what: "the same: processor time of a node, % of a core", run: run, result: "cpu-%", noGoal: true, needs: disk},
			row{what: "the same: wait for a receipt, median, ms", run: run, result: "p50-ms", noGoal: true, needs: disk},
		)
	}
	const pace = "BenchmarkPace"
	paced := suite{"./test/system", pace, "1x", []row{
		{what: "--pace 1s at 20 records a second: pairs a second", run: pace, result: "pairs-per-s", max: 1.1, needs: disk},
		{what: "the same: a record in the store after compaction, bytes", run: pace, result: "B-per-record", max: 340, needs: disk},
		{what: "the same: wait for a receipt, median, ms", run: pace, result: "p50-ms", max: 700, needs: disk},
		{what: "the same: a node writes to its disk before compactions, GB a day", run: pace, result: "written-GB-per-day", max: 4.5, needs: disk},
	}}
	return []suite{waits, costs, paced}
}
