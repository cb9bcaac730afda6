package main

// stream returns the benchmark of a stream of events from 2,000 clients, as a burst and as a lasting load.
func stream() suite {
	const items, records, tessera = "BenchmarkStream/items", "BenchmarkStream/records", "LP2P_BENCH_TESSERA"
	return suite{"./test/system", "BenchmarkStream", "3x", []row{
		{what: "serve: proofs of items per second, four validators, against Tessera's indexes", run: items, result: "per-s", reference: "tessera-per-s", ratio: "of-tessera", min: 0.75, needs: tessera},
		{what: "the same: until the answer, median, ms", run: items, result: "p50-ms", reference: "tessera-p50-ms", max: 500},
		{what: "the same: growth of a store for each request, bytes", run: items, result: "store-B", max: 2},
		{what: "the same: peak memory of serve, MiB", run: items, result: "serve-MB", max: 128e6 / (1 << 20)},
		{what: "the same: processor time of serve and all nodes for each request, µs", run: items, result: "cpu-µs", reference: "tessera-cpu-µs", noGoal: true},
		{what: "sustained items per second, against their burst", run: items, result: "lasting-per-s", reference: "per-s", ratio: "lasting-of-burst", min: 0.9},
		{what: "the same against Tessera", run: items, result: "lasting-per-s", reference: "tessera-per-s", ratio: "lasting-of-tessera", noGoal: true, needs: tessera},
		{what: "the same: until the answer, median, ms", run: items, result: "lasting-p50-ms", reference: "tessera-p50-ms", noGoal: true},
		{what: "serve: receipts of records per second, one validator, against Tessera's indexes", run: records, result: "per-s", reference: "tessera-per-s", ratio: "of-tessera", min: 0.45, needs: tessera},
		{what: "the same: processor time of serve and the node for each request, µs", run: records, result: "cpu-µs", reference: "tessera-cpu-µs", noGoal: true},
		{what: "sustained records per second, against their burst", run: records, result: "lasting-per-s", reference: "per-s", ratio: "lasting-of-burst", min: 0.9},
		{what: "the same against Tessera", run: records, result: "lasting-per-s", reference: "tessera-per-s", ratio: "lasting-of-tessera", noGoal: true, needs: tessera},
		{what: "the same: until the answer, median, ms", run: records, result: "lasting-p50-ms", reference: "tessera-p50-ms", noGoal: true},
	}}
}
