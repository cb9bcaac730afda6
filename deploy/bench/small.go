package main

// smallMachines returns the benchmarks of what a node costs on a metered link and a small machine.
func smallMachines() []suite {
	const idle, traffic, backup = "BenchmarkIdleTraffic", "BenchmarkRecordTraffic", "BenchmarkFullBackup"
	return []suite{
		{"./deploy/system", idle, "1x", []row{
			{what: "traffic of an idle validator with 3 peers, against CometBFT, MB a day", run: idle, result: "MB-a-day", reference: "comet-MB-a-day", max: 23, needs: "Linux, and ss"},
		}},
		{"./deploy/system", traffic, "1x", []row{
			{what: "traffic of a validator with 3 peers for a lone record, bytes", run: traffic + "/lone", result: "B-per-record", max: 14_000, needs: "Linux, and ss"},
			{what: "the same at one such record a second, GB a day", run: traffic + "/lone", result: "GB-a-day", noGoal: true, needs: "Linux, and ss"},
			{what: "at 20 records a second, GB a day", run: traffic + "/rate=20", result: "GB-a-day", noGoal: true, needs: "Linux, and ss"},
			{what: "the same with --pace 1s, GB a day", run: traffic + "/pace", result: "GB-a-day", noGoal: true, needs: "Linux, and ss"},
		}},
		{"./deploy/system", backup, "3x", []row{
			{what: "full backup of 300,000 records: processor time, against 0899b08, s", run: backup, result: "cpu-s", reference: "release-cpu-s", ratio: "of-release", max: 0.45, needs: "Linux, and a clone with the full history"},
		}},
	}
}
