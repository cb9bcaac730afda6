package main

// nights returns the benchmark of a directory that is recorded each night. Its limit has no intervals added.
func nights() suite {
	const run, tool = "BenchmarkNight", "Linux and sha256sum"
	return suite{"./test/system", run, "1x", []row{
		{what: "night: 1,000,000 files with two changes, until the receipt, s, against sha256sum", run: run, result: "changed-s", reference: "sha256sum-s", ratio: "changed-of-sum", max: 1, needs: tool},
		{what: "the same: without a change, s", run: run, result: "same-s", reference: "sha256sum-s", ratio: "same-of-sum", max: 1, needs: tool},
		{what: "the same: peak memory of any night, MB", run: run, result: "peak-MB", max: 200, needs: tool},
	}}
}
