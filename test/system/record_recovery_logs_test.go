package system_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// runningLog is record --lines in a directory of its own, with the receipt file r.jsonl.
type runningLog struct {
	*exec.Cmd
	input io.WriteCloser
}

func (v *losingChain) startLog(t *testing.T, name string, args ...string) *runningLog {
	v.sh(t, "", "mkdir -p "+name+"/logs")
	cmd := v.shell(t, name, "exec lp2pnode record --lines --receipt r.jsonl --subject "+name+" "+strings.Join(args, " "))
	cmd.Stderr = &lockedBuffer{}
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // the test's context has ended it
		t.Logf("%s: %s", name, cmd.Stderr)
	})
	return &runningLog{cmd, input}
}

// awaitAfter waits until the receipt file has a field after a line of the log.
func (l *runningLog) awaitAfter(t *testing.T, line, field string) {
	t.Helper()
	nodetest.Await(t, field+" after "+line+" in "+l.Dir, func() bool {
		text, _ := os.ReadFile(filepath.Join(l.Dir, "r.jsonl")) // it may not exist yet
		_, rest, _ := strings.Cut(string(text), `"`+line+`"`)
		return strings.Contains(rest, `"`+field+`"`)
	})
}

func (l *runningLog) stop(t *testing.T) {
	t.Helper()
	if err := l.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := l.Wait(); err != nil {
		t.Fatal(err)
	}
}

func startChainWithBackup(t *testing.T) *losingChain {
	tier.Need(t, tier.Processes)
	if runtime.GOOS == "windows" {
		t.Skip("the commands are for a shell")
	}
	t.Parallel()
	v := startLosingChain(t)
	v.sh(t, "", "lp2pnode backup backup --data-dir data")
	return v
}

func TestPipeThatRunsThroughARecoveryLosesNoLine(t *testing.T) {
	v := startChainWithBackup(t)
	logs := map[string]*runningLog{"idle": v.startLog(t, "idle"), "busy": v.startLog(t, "busy")}
	for _, line := range []string{"one", "two"} {
		for _, l := range logs {
			fmt.Fprintln(l.input, line)
			l.awaitAfter(t, line, "tx_proof")
		}
	}
	v.Stop()
	fmt.Fprintln(logs["busy"].input, "three")
	logs["busy"].awaitAfter(t, "three", "root")
	v.restoreAndRecover(t)
	v.sh(t, "", "lp2pnode record --text after --wait")
	for name, l := range logs {
		err := errors.Join(l.input.Close(), l.Wait())
		if said := fmt.Sprint(l.Stderr); !strings.Contains(said, v.recovery) || err == nil {
			t.Errorf("want %s to fail and name the recovery, got %v and %s", name, err, said)
		}
		v.sh(t, name, "lp2pnode record --lines --receipt r.jsonl --subject "+name+" </dev/null; lp2pnode verify r.jsonl --current --subject "+name)
	}
	v.sh(t, "busy", "printf 'one\\ntwo\\nthree\\n' >log; lp2pnode verify r.jsonl --file log")
}

func TestFollowerRenewsItsSeriesAfterARecovery(t *testing.T) {
	tier.Need(t, tier.Long)
	v := startChainWithBackup(t)
	follow := func(name string) *runningLog { return v.startLog(t, name, "--follow", "logs/app.log") }
	logs := map[string]*runningLog{"idle": follow("idle"), "busy": follow("busy"), "stopped": follow("stopped")}
	for i, line := range []string{"one", "two", "three"} {
		for name := range logs {
			v.sh(t, name, fmt.Sprintf("cd logs; [ ! -f app.log ] || mv app.log app.log-2026030%d; echo %s >app.log", i, line))
		}
		for _, l := range logs {
			l.awaitAfter(t, line, "tx_proof")
		}
	}
	logs["stopped"].stop(t)
	v.Stop()
	v.sh(t, "busy", "echo four >>logs/app.log")
	logs["busy"].awaitAfter(t, "four", "root")
	v.restoreAndRecover(t)
	for name, l := range logs {
		if name != "stopped" {
			_ = errors.Join(l.Process.Signal(syscall.SIGTERM), l.Wait()) // It refuses the recovered node, so it may fail.
		}
		logs[name] = follow(name)
	}
	for name, l := range logs {
		nodetest.Await(t, "a valid receipt of "+name, func() bool { return v.shell(t, name, "lp2pnode verify r.jsonl").Run() == nil })
		l.stop(t)
		v.sh(t, name, "for r in r*.jsonl; do lp2pnode verify $r; done; lp2pnode verify r.jsonl --series --file logs --current --subject "+name)
		v.sh(t, name, "lp2pnode verify r.jsonl | grep 'log 3 of 3'")
	}
}
