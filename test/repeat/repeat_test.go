package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

// scratch is a repository with a module in it.
type scratch struct {
	repository
	t *testing.T
}

func newScratch(t *testing.T) scratch {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	s := scratch{repository(t.TempDir()), t}
	s.do("init", "--quiet")
	s.write("go.mod", "module scratch\n")
	s.commit()
	return s
}

func (s scratch) do(args ...string) {
	s.t.Helper()
	if _, err := s.git(args...); err != nil {
		s.t.Fatal(err)
	}
}

func (s scratch) commit() {
	s.t.Helper()
	s.do("add", "--all")
	s.do("-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "--quiet", "--allow-empty", "-m", "a step")
}

func (s scratch) write(file, text string) {
	s.t.Helper()
	path := filepath.Join(string(s.repository), file)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		s.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// writeTests writes a file with functions, each given as "NAME BODY".
func (s scratch) writeTests(file string, functions ...string) {
	text := "package a\n\nimport \"testing\"\n"
	for _, f := range functions {
		name, body, _ := strings.Cut(f, " ")
		text += fmt.Sprintf("func %s(t *testing.T) { %s }\n", name, body)
	}
	s.write(file, text)
}

func (s scratch) requireChanged(want string) {
	s.t.Helper()
	if got, err := s.changedTests(); err != nil || fmt.Sprint(got) != want {
		s.t.Errorf("want %s, got %v, %v", want, got, err)
	}
}

func TestChangedTestsComeNewestFirst(t *testing.T) {
	s := newScratch(t)
	const scripts = `TestScripts run("testdata/script/*.txtar")`
	s.writeTests("a/a_test.go", "TestOld", "TestEdited", "TestMoved", scripts)
	s.commit()
	s.do("update-ref", "refs/remotes/origin/main", "HEAD")
	s.writeTests("a/a_test.go", "TestOld", "TestEdited t.Log()", "TestRemoved", scripts, "Testimony", "helper")
	s.writeTests("a/b_test.go", "TestMoved")
	s.commit()
	s.writeTests("a/a_test.go", "TestOld", "TestEdited t.Log()", scripts)
	s.write("a/testdata/script/status.txtar", "exec true\n")
	s.commit()
	s.writeTests("z/z_test.go", "TestUncommitted")
	s.requireChanged("[z TestUncommitted a TestScripts/status a TestEdited]")
}

func TestWithoutABranchTheLastTenCommitsCount(t *testing.T) {
	s := newScratch(t)
	s.writeTests("a/a_test.go", "TestEleventh")
	s.commit()
	s.writeTests("a/b_test.go", "TestTenth")
	for range recentCommits {
		s.commit()
	}
	s.requireChanged("[a TestTenth]")
	s.do("update-ref", "refs/remotes/origin/main", "HEAD")
	s.requireChanged("[a TestTenth]")
}

func TestSlowTestLeavesTimeForOthersAndFailureIsFinal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		times := map[string]time.Duration{"slow": 50 * time.Second, "flaky": time.Second, "quick": time.Second}
		runs := map[string]int{}
		began := time.Now()
		tests := []test{{"a", "slow"}, {"a", "flaky"}, {"a", "quick"}}
		results := repeat(tests, 3*time.Minute, func(t test, count int) (outcome, time.Duration) {
			took := times[t.name] * time.Duration(count)
			time.Sleep(took)
			runs[t.name] += count
			if t.name == "flaky" && runs[t.name] == 1 {
				return failed, took
			}
			return passed, took
		})
		var out strings.Builder
		err := report(&out, results)
		want := "did not fit, and passed 3 of 10 runs: a slow\nfailed: a flaky\npassed 10 runs: a quick\n"
		if out.String() != want || err == nil || runs["flaky"] != 1 {
			t.Errorf("want an error and\n%sgot %v after the runs %v, and\n%s", want, err, runs, &out)
		}
		if took := time.Since(began); took > 3*time.Minute {
			t.Errorf("it took %s", took)
		}
	})
}

func TestTestThatFailsInItsFifthRunFailsTheStep(t *testing.T) {
	tier.Need(t, tier.Processes)
	s := newScratch(t)
	s.write("a/a.go", `package a

import "os"

// countRun counts in a file, because the runs may be in several processes.
func countRun() int {
	runs, _ := os.ReadFile("runs")
	_ = os.WriteFile("runs", append(runs, '.'), 0o600)
	return len(runs) + 1
}
`)
	s.writeTests("a/a_test.go", "TestSteady", `TestAbsent t.Skip()`, `TestFlaky if countRun() == 5 { t.Error("too late") }`)
	var out strings.Builder
	err := run(s.repository, time.Hour, &out)
	lines := strings.Split(out.String(), "\n")
	for _, want := range []string{"skipped: a TestAbsent", "failed: a TestFlaky", "passed 10 runs: a TestSteady"} {
		if !slices.Contains(lines, want) {
			t.Errorf("want the line %q, got\n%s", want, &out)
		}
	}
	if err == nil || !strings.Contains(out.String(), "too late") {
		t.Errorf("want an error and the test's message, got %v and\n%s", err, &out)
	}
}
