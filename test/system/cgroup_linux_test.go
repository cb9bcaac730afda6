package system_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// memoryGroup makes a cgroup (version 2 or 1) with a memory limit. It skips the test if that
// is not allowed.
func memoryGroup(t testing.TB, bytes int) string {
	t.Helper()
	raw, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		t.Skip(err)
	}
	mount, file, path := "", "", ""
	for line := range strings.Lines(string(raw)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(parts) == 3 && parts[1] == "memory":
			mount, file, path = "/sys/fs/cgroup/memory", "memory.limit_in_bytes", parts[2]
		case len(parts) == 3 && parts[1] == "" && mount == "":
			// In version 2, a group that has processes cannot limit its children, so the new one is a sibling.
			mount, file, path = "/sys/fs/cgroup", "memory.max", filepath.Dir(parts[2])
		}
	}
	group := newGroup(t, filepath.Join(mount, path))
	setLimit(t, group, file, bytes)
	return group
}

// quarterProcessorGroup returns a cgroup with a quarter of a processor. In version 2, that is the
// group which limits the memory.
func quarterProcessorGroup(t *testing.T, memory string) string {
	t.Helper()
	if _, err := os.Stat(filepath.Join(memory, "memory.max")); err == nil {
		setLimit(t, memory, "cpu.max", "25000 100000")
		return memory
	}
	group := newGroup(t, "/sys/fs/cgroup/cpu")
	setLimit(t, group, "cpu.cfs_quota_us", 25_000)
	return group
}

func newGroup(t testing.TB, parent string) string {
	t.Helper()
	group, err := os.MkdirTemp(parent, "lp2ptest")
	if err != nil {
		t.Skipf("no cgroup can be made here: %v", err)
	}
	t.Cleanup(func() {
		if err := os.Remove(group); err != nil {
			t.Error(err)
		}
	})
	return group
}

func setLimit(t testing.TB, group, file string, limit any) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(group, file), fmt.Append(nil, limit), 0o600); err != nil {
		t.Skipf("no limit can be set on a cgroup here: %v", err)
	}
}

func TestMemoryLimitOfTheCgroupIsUsed(t *testing.T) {
	tier.Need(t, tier.Memory)
	group := memoryGroup(t, 512<<20)
	out, err := exec.CommandContext(t.Context(), "sh", "-c",
		`echo $$ >"$1"/cgroup.procs && exec lp2pnode config --data-dir /nowhere --profile server`, "sh", group).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, want := range []string{"profile server, 512 MiB of memory", "64 "} {
		if !strings.Contains(string(out), want) {
			t.Errorf("want %q, got\n%s", want, out)
		}
	}
}

// TestCatchUpFitsIn96MB runs a new node in a cgroup of 96 MB, as described in
// docs/performance.md. The node catches up with more blocks of almost 1 MB than fit into it, and
// the kernel does not kill it.
func TestCatchUpFitsIn96MB(t *testing.T) {
	tier.Need(t, tier.Memory)
	group := memoryGroup(t, 96<<20)
	c := makeChain(t, tier.Size(110, 200, 200), 990_000, map[string]any{"max_block_bytes": 1_000_000})
	source := newProcess(t, "source", c.dir, "--genesis", c.genesis, "--mine=false")
	source.run()
	fresh := newProcess(t, "fresh", t.TempDir(), "--genesis", c.genesis, "--mine=false", "--bootstrap", source.Addr())
	fresh.Program = []string{"sh", "-c", `echo $$ >"$0"/cgroup.procs && exec "$@"`, group, "lp2pnode"}
	fresh.run()
	fresh.await("the whole chain", func() bool { return fresh.status().Height == c.height })
	t.Logf("caught up with %d MB of blocks", c.bytes>>20)
	fresh.Kill() // it has answered at the last height; the time that a stop takes depends on the machine
}
