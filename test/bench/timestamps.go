package main

// timeStamps returns the benchmark of the RFC 3161 authority.
func timeStamps() suite {
	const run, sigstore = "BenchmarkTimeStamps", "LP2P_BENCH_TIMESTAMP_SERVER"
	return suite{"./test/system", run + "$", "3x", []row{
		{what: "serve: a lone time-stamp, four validators, median, ms", run: run, result: "lone-ms", max: 500, needs: "Linux"},
		{what: "the same: time-stamps per second with 1,000 requests at a time, against bare RSA-3072", run: run, result: "per-s", reference: "rsa-per-s", ratio: "of-rsa", min: 0.5, needs: "Linux"},
		{what: "Sigstore's timestamp-server, which records nothing: a lone time-stamp, ms", run: run, result: "sigstore-lone-ms", noGoal: true, needs: sigstore},
		{what: "the same: time-stamps per second", run: run, result: "sigstore-per-s", noGoal: true, needs: sigstore},
	}}
}
