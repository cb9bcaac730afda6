package main

// delays returns the benchmarks of how long nodes and the page take to react. Tests check that
// they do react, with the same code.
func delays() []suite {
	const slow, each, views = "BenchmarkDelayBySlowPeer", "BenchmarkDelay/", "BenchmarkDelayOfViews"
	const failover = "BenchmarkDelayByFailover"
	const root = "Linux, root and iptables"
	return []suite{
		{"./test/system", slow, "15x", []row{
			{what: "catching up with a slow peer beside three quick ones, against without it, s", run: slow, result: "with-s", reference: "without-s", ratio: "of-without", max: 1.2, needs: "Linux"},
		}},
		{"./test/system", "BenchmarkDelay$", "1x", []row{
			{what: "catching up over bad wires from four peers, two of them bad, against the best one alone, s", run: each + "bad-wires", result: "four-s", reference: "one-s", ratio: "of-one", max: 1, needs: root},
			{what: "time between blocks of 1 s during a flood of 100,000 transactions, s", run: each + "flood", result: "s", max: 5, needs: "Linux"},
			{what: "from a block until it is final, slots of 200 ms, median, ms", run: each + "finality=200ms", result: "p50-ms", max: 100, needs: "Linux"},
			{what: "the same with slots of 1 s, ms", run: each + "finality=1s", result: "p50-ms", max: 100, needs: "Linux"},
			{what: "a miner with 90 % of the hash power is back on the final chain, s", run: each + "strong-miner", result: "s", max: 5, needs: "Linux"},
			{what: "ten homes behind one relay: the slowest finds another, s", run: each + "one-relay", result: "s", max: 30, needs: root},
			{what: "two homes replace their relay by a direct connection, s", run: each + "direct", result: "s", max: 2, needs: root},
			{what: "a laptop has its peer again in another network, s", run: each + "move", result: "s", max: 5, needs: root},
			{what: "the same after ten minutes of sleep, s", run: each + "sleep", result: "s", max: 3, needs: root},
		}},
		{"./test/system", failover, "3x", []row{
			{what: "the longest wait at a gateway with four nodes, after the node in use is killed, s", run: failover, result: "killed-s", max: 5, needs: "Linux"},
			{what: "the same while the next node spoils certificates, s", run: failover, result: "killed-beside-a-spoiler-s", max: 5, needs: "Linux"},
			{what: "the same if the node in use is frozen, s", run: failover, result: "frozen-s", max: 15, needs: "Linux"},
			{what: "the same if it is silently cut off, s", run: failover, result: "cut-off-s", max: 15, needs: "Linux"},
			{what: "the same if it lags, s", run: failover, result: "lagging-s", max: 15, needs: "Linux"},
			{what: "the same if it spoils certificates, s", run: failover, result: "spoiling-s", max: 15, needs: "Linux"},
			{what: "the same if it drops the connection after it has taken a submission, s", run: failover, result: "dropping-s", max: 15, needs: "Linux"},
		}},
		{"./api/web", views, "10x", []row{
			{what: "the page with 100 nodes and a block of 5,000 transactions: the slowest view is interactive, ms", run: views, result: "ms", max: 300, needs: "Chromium"},
		}},
	}
}
