package main

// repairs returns the suites for finding and repairing damage, and for backups.
func repairs() []suite {
	const empty, full, scrub = "BenchmarkRepair/empty=30000", "BenchmarkRepair/transfers=1000", "BenchmarkScrub"
	const quick = "BenchmarkQuickCopy"
	return []suite{
		{"./test/system", "BenchmarkRepair/=", "3x", []row{
			{what: "repair of a lost table, 30,000 empty blocks, s, against catching up anew", run: empty, result: "in-place-s", reference: "anew-s", ratio: "in-place-of-anew", max: 1.2},
			{what: "the same with 200 blocks of 1,000 transfers", run: full, result: "in-place-s", reference: "anew-s", ratio: "in-place-of-anew", max: 1.2},
			{what: "repair of a store that does not open, 30,000 empty blocks, s, likewise", run: empty, result: "refetch-s", reference: "anew-s", ratio: "refetch-of-anew", max: 1.2},
			{what: "the same with 200 blocks of 1,000 transfers", run: full, result: "refetch-s", reference: "anew-s", ratio: "refetch-of-anew", max: 1.2},
		}},
		{"./test/system", quick, "7x", []row{
			{what: "backup --quick of 3,000,000 records, s, against cp -r and sync", run: quick, result: "backup-s", reference: "cp-s", ratio: "backup-of-cp", max: 1.5},
			{what: "restore --quick, likewise", run: quick, result: "restore-s", reference: "cp-s", ratio: "restore-of-cp", max: 1.5},
		}},
		{"./chain/store", scrub, "200x", []row{
			{what: "blocks per second on one processor during the background reading, against without", run: scrub, result: "per-s", reference: "plain-per-s", ratio: "of-plain", min: 0.95},
			{what: "background reading of a store of any size: processor time on average, % of a core", run: scrub, result: "cpu-%", max: 0.1},
		}},
	}
}
