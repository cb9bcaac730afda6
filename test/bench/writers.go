package main

// writers returns the benchmarks of chains with organisations.
func writers() []suite {
	const many = "BenchmarkWriters"
	return []suite{
		{"./test/system", "BenchmarkOneWriter", "3x", []row{
			{what: "300,000 records of one writer: the last tenth against the first, per second", run: "BenchmarkOneWriter", result: "last-per-s", reference: "first-per-s", ratio: "of-first", min: 0.8},
		}},
		{"./chain/ledger", many, "500x", []row{
			{what: "a record with 10,000 writers, against ten, µs", run: many, result: "many-record-µs", reference: "few-record-µs", ratio: "record-of-few", max: 1.1},
			{what: "an order, likewise, µs", run: many, result: "many-order-µs", reference: "few-order-µs", ratio: "order-of-few", max: 1.1},
		}},
	}
}
