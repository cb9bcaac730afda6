package system_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// Go ends a process after these signals in the same way as after a panic or a fatal error.
func TestCrashAbortsWithoutACoreDump(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	for _, signal := range []syscall.Signal{syscall.SIGSEGV, syscall.SIGQUIT, syscall.SIGABRT} {
		p := loopbackParty(t, "north", t.TempDir())
		p.begin(`sh -c 'ulimit -c $(ulimit -Hc); GOTRACEBACK=none exec lp2pnode --mine=false --mdns=false'`, false)
		p.sees("genesis")
		for file, want := range map[string]string{"limits": `Max core file size +0 `, "coredump_filter": `^0+\n`} {
			if text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.running.Process.Pid, file)); !regexp.MustCompile(want).Match(text) {
				t.Errorf("want %q in %s, got %s, %v", want, file, text, err)
			}
		}
		if err := p.running.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		<-p.ended
		cores, _ := filepath.Glob(filepath.Join(p.dir, "core*")) // the pattern is valid
		if status := p.running.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGABRT || cores != nil {
			t.Errorf("after %s: want an abort without a core dump, got %s and %v", signal, p.running.ProcessState, cores)
		}
	}
}
