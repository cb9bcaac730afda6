package system_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/node/nodetest"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// tracingSyncs returns a script that runs a program while strace handles its syncs with these options. The script has
// the name of the program, and its process becomes the program.
func tracingSyncs(t testing.TB, program, options string) string {
	t.Helper()
	if out, err := exec.Command("strace", "-f", "--seccomp-bpf", "-e", "trace=fsync", "true").CombinedOutput(); err != nil {
		t.Skipf("NOT TESTED: needs strace: %v: %s", err, out)
	}
	path := filepath.Join(t.TempDir(), filepath.Base(program))
	script := fmt.Sprintf("#!/bin/sh\nexec strace -D -f --seccomp-bpf -qq -e trace=fsync,fdatasync %s '%s' \"$@\"\n", options, program)
	if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// withSlowSyncs returns a script that runs a program as if each sync of its disk took that much longer.
func withSlowSyncs(t testing.TB, program string, delay time.Duration) string {
	t.Helper()
	return tracingSyncs(t, program, fmt.Sprint("-o /dev/null -e inject=fsync,fdatasync:delay_enter=", delay.Microseconds()))
}

func TestGatewaySyncsItsJournalButNoCopy(t *testing.T) {
	tier.Need(t, tier.Processes)
	tier.Need(t, tier.Long)
	const requests = 10
	genesis, node := soleValidator(t, 100*time.Millisecond)
	trace := filepath.Join(t.TempDir(), "trace")
	s := startServeOf(t, tracingSyncs(t, os.Getenv(builtMark), "-y -o "+trace), nil, node.Dir)
	caller := &insistentClient{t: t, rules: rulesOf(t, genesis), base: "http://" + s.host, token: s.token, http: http.DefaultClient}
	for i := range requests {
		caller.record(i, false)
	}
	var syncs []byte
	nodetest.Await(t, "the syncs of the journal and the mark", func() bool {
		syncs, _ = os.ReadFile(trace)
		return strings.Count(string(syncs), ".journal>") >= requests && strings.Contains(string(syncs), "settled.json")
	})
	if copies := regexp.MustCompile(`.*\.jsonl.*`).FindAll(syncs, -1); len(copies) > 0 {
		t.Errorf("want no sync of a copy, got %s", copies)
	}
}
