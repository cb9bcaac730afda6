package system_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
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

func TestFirstProcessOfAContainerHasTheUsualStatuses(t *testing.T) {
	tier.Need(t, tier.Processes)
	t.Parallel()
	start := func(args ...string) (*exec.Cmd, *lockedBuffer) {
		cmd, out := exec.CommandContext(t.Context(), "lp2pnode", args...), &lockedBuffer{}
		cmd.Env, cmd.Stdout, cmd.Stderr = loopbackParty(t, "north", t.TempDir()).env, out, out
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWPID | syscall.CLONE_NEWUSER,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
			GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
		}
		if err := cmd.Start(); err != nil {
			t.Skipf("no PID namespaces here: %v", err)
		}
		return cmd, out
	}
	for signal, want := range map[syscall.Signal]int{syscall.SIGSEGV: 134, syscall.SIGQUIT: 134, syscall.SIGTERM: 0} {
		cmd, out := start("--mine=false")
		nodetest.Await(t, "the node", func() bool { return strings.Contains(out.String(), "genesis") })
		if err := cmd.Process.Signal(signal); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != want {
			t.Errorf("after %s: want status %d, got %v", signal, want, err)
		}
	}
	cmd, out := start("--no-such-flag")
	if err := cmd.Wait(); cmd.ProcessState.ExitCode() != 2 || strings.Count(out.String(), "\n") != 1 {
		t.Errorf("want status 2 and one line for wrong usage, got %v and %s", err, out)
	}
}
