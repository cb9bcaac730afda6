package main

// applications is the suite for node/app, with the registry of examples/registry.
func applications() suite {
	const replay, network = "BenchmarkRegistryReplay/", "BenchmarkRegistryNetwork"
	return suite{"./examples/registry", "BenchmarkRegistry", "1x", []row{
		{what: "registry: replay of 100,000 claims, per second, against a node that catches up", run: replay + "claims", result: "per-s", reference: "node-per-s", ratio: "of-node", min: 0.5},
		{what: "the same with 20,000 empty blocks", run: replay + "empty", result: "per-s", reference: "node-per-s", ratio: "of-node", min: 0.5},
		{what: "four validators with a registry each, claims per second, against four without", run: network, result: "per-s", reference: "bare-per-s", ratio: "of-bare", min: 0.8},
	}}
}
