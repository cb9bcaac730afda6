package main

// lists returns the benchmarks of the list of records and of its index.
func lists() []suite {
	pages := suite{"./chain/store", "BenchmarkList", "300x", nil}
	for _, filter := range [][2]string{
		{"none", "a page of the list among 1,000,000 records, against 100,000, ms"},
		{"organisation", "the same by organisation"},
		{"rare-organisation", "by an organisation that wrote only the first block"},
		{"key", "by key"},
		{"rare-key", "by a key that wrote only the first block"},
		{"time", "by time"},
		{"name", "by the beginning of most names"},
		{"rare-name", "by the beginning of names in the first block"},
		{"unknown-name", "by the beginning of no name"},
		{"subject", "by the beginning of a subject"},
		{"together", "by organisation, time and name together"},
	} {
		pages.rows = append(pages.rows, row{what: filter[1], run: "BenchmarkList/" + filter[0], result: "large-ms", reference: "small-ms", ratio: "of-small", max: 2})
	}
	const index = "BenchmarkIndex"
	return []suite{pages, {"./test/system", index, "9x", []row{
		{what: "final records per second with the index of the list, against without", run: index, result: "per-s", reference: "plain-per-s", ratio: "of-plain", min: 0.95},
		{what: "processor time for each record and node, likewise, µs", run: index, result: "cpu-µs", reference: "plain-cpu-µs", ratio: "cpu-of-plain", max: 1.05},
	}}}
}
