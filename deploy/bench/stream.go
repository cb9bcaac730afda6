package main

// stream returns the benchmark of a stream of events from 2,000 clients, against Tessera.
func stream() suite {
	const items, records, tessera = "BenchmarkStream/items", "BenchmarkStream/records", "LP2P_BENCH_TESSERA"
	return suite{"./deploy/system", "BenchmarkStream", "3x", []row{
		{what: "serve: proofs of items per second, four validators, against Tessera's indexes", run: items, result: "per-s", reference: "tessera-per-s", ratio: "of-tessera", min: 0.9, needs: tessera},
		{what: "the same: until the answer, median, ms", run: items, result: "p50-ms", reference: "tessera-p50-ms", max: 500},
		{what: "the same: growth of a store for each request, bytes", run: items, result: "store-B", max: 2},
		{what: "the same: peak memory of serve, MiB", run: items, result: "serve-MB", max: 128e6 / (1 << 20)},
		{what: "the same: processor time of serve and all nodes for each request, µs", run: items, result: "cpu-µs", reference: "tessera-cpu-µs", noGoal: true},
		{what: "serve: receipts of records per second, one validator, against Tessera's indexes", run: records, result: "per-s", reference: "tessera-per-s", ratio: "of-tessera", min: 0.6, needs: tessera},
		{what: "the same: processor time of serve and the node for each request, µs", run: records, result: "cpu-µs", reference: "tessera-cpu-µs", noGoal: true},
	}}
}
