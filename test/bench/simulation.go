package main

// simulation returns the benchmark of the simulator. Each figure is the median of three runs.
func simulation() suite {
	const run, memory = "BenchmarkThousandNodes", "Linux with 16 GB of free memory"
	return suite{"./node/sim", run, "3x", []row{
		{what: "1,000 simulated nodes, minutes of a processor", run: run, result: "cpu-min", noGoal: true, needs: memory},
		{what: "the same: peak memory, GB", run: run, result: "peak-GB", noGoal: true, needs: memory},
	}}
}
