package main

// distant returns the benchmark of a node that is 100 ms away.
func distant() suite {
	return suite{"./test/system", "BenchmarkDistant", "21x", []row{
		{what: "record --receipt with the node 100 ms away: time more than beside it, median, s", run: "BenchmarkDistant", result: "more-s", max: 0.7, needs: "Linux"},
	}}
}
