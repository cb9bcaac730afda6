package sim

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// BenchmarkThousandNodes runs TestBlocksSpread with a thousand nodes, in a process of its own. The
// simulation uses one processor and never waits, so its processor time is its time on an idle machine.
// LP2P_BENCH_PROFILE names a file for its processor profile.
func BenchmarkThousandNodes(b *testing.B) {
	info, _ := os.ReadFile("/proc/meminfo")
	_, available, _ := strings.Cut(string(info), "MemAvailable:")
	var kB uint64
	if _, _ = fmt.Sscan(available, &kB); kB < 16e6 {
		b.Skipf("needs 16 GB of free memory, and has %d MB", kB/1000)
	}
	var minutes, peaks []float64
	for b.Loop() {
		cmd := exec.CommandContext(b.Context(), os.Args[0], "-test.run=TestBlocksSpread$", "-test.v", "-nodes=1000", "-test.cpuprofile="+os.Getenv("LP2P_BENCH_PROFILE"))
		cmd.Env = append(os.Environ(), "LP2P_TEST=simulation,long")
		out, err := cmd.CombinedOutput()
		if err != nil {
			b.Fatalf("%v\n%s", err, out)
		}
		b.Logf("%s", out)
		state := cmd.ProcessState
		minutes = append(minutes, (state.UserTime() + state.SystemTime()).Minutes())
		peaks = append(peaks, float64(state.SysUsage().(*syscall.Rusage).Maxrss)*1024/1e9)
	}
	for unit, values := range map[string][]float64{"cpu-min": minutes, "peak-GB": peaks} {
		b.ReportMetric(slices.Sorted(slices.Values(values))[len(values)/2], unit)
	}
}
