package main

// joining returns the benchmarks of a ledger with four validators whose records have each come alone.
func joining() []suite {
	const join, verify, needs = "BenchmarkLoneRecords/join", "BenchmarkLoneRecords/verify", "Linux, and a clone with the full history"
	return []suite{{"./deploy/system", "BenchmarkLoneRecords", "3x", []row{
		{what: "joining a ledger of lone records: processor time for a pair, against the last release, µs", run: join, result: "cpu-µs", reference: "release-cpu-µs", ratio: "of-release", max: maxOfRelease, needs: needs},
		{what: "chain verify, likewise, µs", run: verify, result: "cpu-µs", reference: "release-cpu-µs", ratio: "of-release", max: maxOfRelease, needs: needs},
	}}}
}
