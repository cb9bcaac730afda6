package main

// archives returns the benchmarks of archives and logs. The limit of a time is that of sha256sum
// over the same files, plus two block intervals.
func archives() []suite {
	const lines, tool = "BenchmarkArchive/lines", "Linux and sha256sum"
	var rows []row
	for _, files := range []struct{ what, name string }{
		{"100,000 small files", "small=100000"}, {"1,000,000 in one directory", "flat=1000000"}, {"4 GB of large files", "large=4GB"},
	} {
		run := "BenchmarkArchive/" + files.name
		rows = append(rows,
			row{what: "archive: record " + files.what + ", s, against sha256sum; ratio with two intervals", run: run, result: "record-s", reference: "sha256sum-s", ratio: "record-of-limit", max: 1, needs: tool},
			row{what: "the same: verify, s", run: run, result: "verify-s", reference: "sha256sum-s", ratio: "verify-of-limit", max: 1, needs: tool},
			row{what: "the same: peak memory of either command, MB", run: run, result: "peak-MB", max: 200, needs: tool},
			row{what: "the same: growth of the chain, bytes", run: run, result: "chain-B", max: 2000, needs: tool},
		)
	}
	return []suite{{"./test/system", "BenchmarkArchive", "1x", append(rows,
		row{what: "log: 5,000,000 lines of 100 bytes until the last receipt, per second", run: lines, result: "per-s", min: 200_000, needs: tool},
		row{what: "the same: verify, per second", run: lines, result: "verify-per-s", min: 200_000, needs: tool},
		row{what: "the same: peak memory, MB, against that after 1,000,000 lines", run: lines, result: "peak-MB", reference: "early-MB", ratio: "of-early", max: 1.25, needs: tool},
	)}, nights()}
}
