package main

// smallMachines returns the benchmarks of what a node costs on a metered link and a small machine.
func smallMachines() []suite {
	const idle, traffic, backup = "BenchmarkIdleTraffic", "BenchmarkRecordTraffic", "BenchmarkFullBackup"
	const relay = "BenchmarkRelayedBytes"
	return []suite{
		lan(),
		{"./test/system", "BenchmarkAbsentPeer", "1x", []row{
			{what: "traffic of the dials to an absent bootstrap peer, kB a minute", run: "BenchmarkAbsentPeer", result: "kB-a-minute", noGoal: true, needs: "Linux, and root"},
		}},
		{"./test/system", idle, "1x", []row{
			{what: "traffic of an idle validator with 3 peers, against CometBFT, MB a day", run: idle, result: "MB-a-day", reference: "comet-MB-a-day", max: 23, needs: "Linux, and ss"},
		}},
		{"./test/system", traffic, "1x", []row{
			{what: "traffic of a validator with 3 peers for a lone record, bytes", run: traffic + "/lone", result: "B-per-record", max: 14_000, needs: "Linux, and ss"},
			{what: "the same at one such record a second, GB a day", run: traffic + "/lone", result: "GB-a-day", noGoal: true, needs: "Linux, and ss"},
			{what: "at 20 records a second, GB a day", run: traffic + "/rate=20", result: "GB-a-day", noGoal: true, needs: "Linux, and ss"},
			{what: "the same with --pace 1s, GB a day", run: traffic + "/pace", result: "GB-a-day", noGoal: true, needs: "Linux, and ss"},
		}},
		{"./test/system", relay, "3x", []row{
			{what: "bytes of a relayed transfer for each of 3 peers, 1,000 in a request", run: relay + "/batch", result: "B-per-peer", max: 400, needs: "Linux, and ss"},
			{what: "the same, one in a request", run: relay + "/single", result: "B-per-peer", max: 400, needs: "Linux, and ss"},
			{what: "the same for a lone transfer", run: relay + "/lone", result: "B-per-peer", noGoal: true, needs: "Linux, and ss"},
		}},
		{"./test/system", backup, "3x", []row{
			{what: "full backup of 300,000 records: processor time, against the last release, s", run: backup, result: "cpu-s", reference: "release-cpu-s", ratio: "of-release", max: maxOfRelease, needs: "Linux, and a clone with the full history"},
		}},
	}
}

// lan returns the benchmark of what a node costs on LANs of several sizes.
func lan() suite {
	const needs = "Linux, and root"
	s := suite{"./test/system", "BenchmarkLAN", "1x", nil}
	for _, size := range []string{"10", "30", "60"} {
		run := "BenchmarkLAN/" + size + "-nodes"
		s.rows = append(s.rows,
			row{what: "peers of a node among " + size + " on a LAN", run: run, result: "peers", max: 40, needs: needs},
			row{what: "the same: traffic, kB a minute", run: run, result: "kB-a-minute", noGoal: true, needs: needs},
			row{what: "the same: memory without the program's file, MiB", run: run, result: "anonymous-MB", noGoal: true, needs: needs},
		)
	}
	return s
}
