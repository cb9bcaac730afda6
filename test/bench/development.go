package main

// development returns the benchmarks of what a test waits for on a development chain.
func development() suite {
	const ready, send = "BenchmarkDev/ready", "BenchmarkDev/send"
	return suite{"./test/system", "BenchmarkDev$", "15x", []row{
		{what: "--dev, from its start to its export line, median, ms", run: ready, result: "p50-ms", max: 200, needs: "Linux"},
		{what: "send --wait on it, median, ms", run: send, result: "p50-ms", max: 200, needs: "Linux"},
	}}
}
