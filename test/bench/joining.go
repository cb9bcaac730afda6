package main

// joining returns the benchmarks of joining a ledger with four validators, and of the commands that are measured against that.
func joining() []suite {
	const join, verify, needs = "BenchmarkLoneRecords/join", "BenchmarkLoneRecords/verify", "Linux, and a clone with the full history"
	const bulk = "BenchmarkBulk"
	return []suite{{"./test/system", "BenchmarkLoneRecords", "3x", []row{
		{what: "joining a ledger of lone records: processor time for a pair, against the last release, µs", run: join, result: "cpu-µs", reference: "release-cpu-µs", ratio: "of-release", max: maxOfRelease, needs: needs},
		{what: "chain verify, likewise, µs", run: verify, result: "cpu-µs", reference: "release-cpu-µs", ratio: "of-release", max: maxOfRelease, needs: needs},
		{what: "serving that join: processor time for a pair, against the new node's, µs", run: "BenchmarkLoneRecords/serve", result: "server-cpu-µs", reference: "newcomer-cpu-µs", ratio: "server-of-newcomer", max: 0.5, needs: "Linux"},
	}}, {"./test/system", bulk, "5x", []row{
		{what: "chain import of 8,000 blocks and 20,000 records: processor time, against joining them, s", run: bulk, result: "import-cpu-s", reference: "join-cpu-s", ratio: "import-of-join", max: 1, needs: "Linux"},
		{what: "records --receipts for 500 records in blocks of 2,000, with its node, likewise", run: bulk, result: "receipts-cpu-s", reference: "join-cpu-s", ratio: "receipts-of-join", max: 1.9, needs: "Linux"},
		{what: "the same against 500 records in blocks of 5", run: bulk, result: "receipts-cpu-s", reference: "small-cpu-s", ratio: "receipts-of-small", max: 1.2, needs: "Linux"},
	}}}
}
