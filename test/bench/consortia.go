package main

// consortia returns the benchmarks of simulated ledgers. Their times are virtual, and each iteration has another seed.
func consortia() []suite {
	const fault, size = "BenchmarkFaults/", "BenchmarkValidators/"
	faults := suite{dir: "./node/sim", bench: "BenchmarkFaults", time: "5x"}
	for _, f := range []struct {
		run, what       string
		median, longest float64
	}{
		{"lost-followers", "four validators lose 20 followers after a rolling restart", 0.5, 1},
		{"16-distant-5-dead", "16 validators, 300 ms apart, five dead", 1.6, 3},
		{"40-regions-13-dead", "40 validators in five regions, 13 dead", 1.2, 2.5},
		{"slow-relay-clock", "four validators behind a relay whose clock is 0.9 s slow", 0.8, 1.5},
		{"slow-disk", "one of four validators is dead, and another saves a vote in 0.6 s", 2.8, 3.2},
	} {
		for _, rules := range []struct{ run, what string }{{"", ""}, {"-rules-2", ", under rules 2"}, {"-adopting", ", while adopting rules 2"}} {
			run := fault + f.run + rules.run
			faults.rows = append(faults.rows,
				row{what: f.what + rules.what + ": median wait for a receipt, s", run: run, result: "median-s", max: f.median},
				row{what: "the same: longest wait, s", run: run, result: "longest-s", max: f.longest},
				row{what: "the same: blocks lost to forks, %", run: run, result: "lost-%", max: 10},
			)
		}
	}
	lone := suite{dir: "./node/sim", bench: "BenchmarkLoneWait", time: "1x", rows: []row{
		{what: "a lone receipt with a one-way delay of 50 ms under rules 2, ms", run: "BenchmarkLoneWait/rules-2", result: "median-ms", max: 205},
		{what: "the same under rules 1, ms", run: "BenchmarkLoneWait/rules-1", result: "median-ms", noGoal: true},
	}}
	sizes := suite{dir: "./node/sim", bench: "BenchmarkValidators", time: "1x"}
	for _, name := range []string{
		"4-validators", "7-validators", "16-validators", "16-stakers", "40-validators", "100-validators",
		"4-validators-rules-2", "7-validators-rules-2", "16-validators-rules-2", "40-validators-rules-2", "100-validators-rules-2",
	} {
		traffic := row{what: "the same: sent by a node for each block, kB", run: size + name, result: "kB/block", noGoal: true}
		if name == "16-validators" {
			traffic.max, traffic.noGoal = 40, false
		}
		sizes.rows = append(sizes.rows,
			row{what: name + " in five regions: median wait for a receipt, s", run: size + name, result: "median-s", noGoal: true},
			row{what: "the same: longest wait, s", run: size + name, result: "longest-s", noGoal: true},
			traffic,
			row{what: "the same: sent by a node, Mbit/s", run: size + name, result: "Mbit/s", noGoal: true},
			row{what: "the same: size of a receipt, kB", run: size + name, result: "receipt-kB", noGoal: true},
		)
	}
	return []suite{faults, lone, sizes, voteFilter()}
}

// voteFilter returns the benchmark of the traffic that validators save by not sending votes twice.
func voteFilter() suite {
	const run = "BenchmarkVoteFilter"
	return suite{"./node/sim", run, "1x", []row{
		{what: "16 validators: sent by a node for each block, against relaying every vote, kB", run: run + "/16-validators", result: "kB/block", reference: "unfiltered-kB/block", ratio: "of-unfiltered", max: 0.35},
		{what: "100 validators: sent by a node for each block, kB", run: run + "/100-validators", result: "kB/block", max: 85},
	}}
}
