package app

import (
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// panickingContext causes a panic within a page, but outside Apply.
type panickingContext struct{ context.Context }

func (panickingContext) Err() error { panic(slowPanic{}) }

// slowPanic lets the other goroutines run between the deferred calls and the end of the process.
type slowPanic struct{}

func (slowPanic) String() string {
	synctest.Wait()
	return "nothing else has run"
}

// After such a panic, the batch may have a part of a transaction.
func TestPanicOutsideApplyCommitsNothing(t *testing.T) {
	tier.Need(t, tier.Processes)
	if os.Getenv("APP_TEST_PANIC") != "" {
		synctest.Test(t, func(t *testing.T) {
			defer os.Exit(1) // a commit ends here, because the machine has no database
			_ = new(machine).applyPage(panickingContext{t.Context()}, []block{{transactions: make([]Transaction, 1)}})
		})
		return
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "APP_TEST_PANIC=1")
	if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), "nothing else has run") {
		t.Errorf("want a crash without a commit, got %v: %s", err, out)
	}
}
