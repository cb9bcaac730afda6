package main

// repairs returns the suites for finding and repairing damage.
func repairs() []suite {
	const empty, full, scrub = "BenchmarkRepair/empty=30000", "BenchmarkRepair/transfers=1000", "BenchmarkScrub"
	return []suite{
		{"./deploy/system", "BenchmarkRepair/=", "3x", []row{
			{what: "repair of a lost table, 30,000 empty blocks, s, against catching up anew", run: empty, result: "in-place-s", reference: "anew-s", ratio: "in-place-of-anew", max: 1.2},
			{what: "the same with 200 blocks of 1,000 transfers", run: full, result: "in-place-s", reference: "anew-s", ratio: "in-place-of-anew", max: 1.2},
			{what: "repair of a store that does not open, 30,000 empty blocks, s, likewise", run: empty, result: "refetch-s", reference: "anew-s", ratio: "refetch-of-anew", max: 1.2},
			{what: "the same with 200 blocks of 1,000 transfers", run: full, result: "refetch-s", reference: "anew-s", ratio: "refetch-of-anew", max: 1.2},
		}},
		{"./chain/store", scrub, "200x", []row{
			{what: "blocks per second on one processor during the background reading, against without", run: scrub, result: "per-s", reference: "plain-per-s", ratio: "of-plain", min: 0.95},
			{what: "background reading of a store of any size: processor time on average, % of a core", run: scrub, result: "cpu-%", max: 0.1},
		}},
	}
}
