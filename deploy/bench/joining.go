package main

// joining returns the benchmarks of a ledger with four validators whose records have each come alone.
func joining() []suite {
	const join, verify, needs = "BenchmarkLoneRecords/join", "BenchmarkLoneRecords/verify", "Linux, and a clone with the full history"
	return []suite{{"./deploy/system", "BenchmarkLoneRecords", "3x", []row{
		{what: "joining a ledger of lone records: processor time for a pair, against c6288a6, µs", run: join, result: "cpu-µs", reference: "release-cpu-µs", ratio: "of-release", max: 0.7, needs: needs},
		{what: "chain verify, likewise, µs", run: verify, result: "cpu-µs", reference: "release-cpu-µs", ratio: "of-release", max: 0.7, needs: needs},
	}}}
}
