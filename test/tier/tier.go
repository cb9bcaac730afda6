// Package tier decides which of the slower tests run. `go test ./...` leaves them
// out; .ci/run sets LP2P_TEST to a comma-separated list of tiers, or to "all".
package tier

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// The tiers, each named after what its tests need or do.
const (
	Slow       = "slow"       // need only a processor, but for about a second or more
	Processes  = "processes"  // start lp2pnode as a process
	Browser    = "browser"    // open the page in a browser
	Faults     = "faults"     // walk through fault points
	Simulation = "simulation" // simulate many nodes, or many minutes
	LAN        = "lan"        // create network namespaces
	Disk       = "disk"       // mount small file systems
	Memory     = "memory"     // limit memory by a cgroup
	Containers = "containers" // need Docker
	Monitoring = "monitoring" // need Prometheus tools
	Long       = "long"       // take up to a minute or two; only in `.ci/run long` and `.ci/run release`
	Release    = "release"    // proofs at full size, with all seeds; only in `.ci/run release`
)

// Asked reports whether LP2P_TEST names the tier.
func Asked(name string) bool {
	asked := strings.Split(os.Getenv("LP2P_TEST"), ",")
	return slices.Contains(asked, name) || slices.Contains(asked, "all")
}

// Need skips a test unless LP2P_TEST names the tier. It never skips a benchmark, which runs
// only if you name it.
func Need(t testing.TB, name string) {
	t.Helper()
	if _, benchmark := t.(*testing.B); !benchmark && !Asked(name) {
		t.Skipf("set LP2P_TEST=%s to run it", strings.TrimSuffix(name+","+os.Getenv("LP2P_TEST"), ","))
	}
}

// Size returns the size of a test, such as its number of seeds, for the largest
// tier that LP2P_TEST names.
func Size[T any](usual, long, release T) T {
	switch {
	case Asked(Release):
		return release
	case Asked(Long):
		return long
	}
	return usual
}
