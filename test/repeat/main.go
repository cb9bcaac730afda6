// Command repeat runs new and changed tests ten times beside a busy loop, so that a test which depends on timing
// fails before it lands. It is the step repeat of .ci/run, and runs in the top directory of the repository.
// LP2P_TEST chooses the tiers, as it does for go test.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

func main() {
	limit := flag.Duration("for", 3*time.Minute, "how long to start further runs")
	hasLoop := flag.Bool("loop", true, "run the busy loop, which is not needed if other work keeps the processors busy")
	flag.Parse()
	if *hasLoop {
		go keepBusy()
	}
	if err := run(".", *limit, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "repeat:", err)
		os.Exit(1)
	}
}

func run(root repository, limit time.Duration, out io.Writer) error {
	tests, err := root.changedTests()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "repeat")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	p := &programs{root: root, dir: dir, out: out, paths: map[string]string{}}
	return report(out, repeat(tests, limit, p.run))
}

// keepBusy occupies one processor until the program ends.
func keepBusy() {
	//lint:ignore SA5002 Spinning is the purpose.
	for {
	}
}

// programs builds the tests of each package once, and runs them.
type programs struct {
	root  repository
	dir   string
	out   io.Writer         // gets the output of what fails
	paths map[string]string // by the directory of the package
}

func (p *programs) build(dir string) (string, error) {
	if path := p.paths[dir]; path != "" {
		return path, nil
	}
	path := filepath.Join(p.dir, fmt.Sprint(len(p.paths)), filepath.Base(dir)+".test")
	cmd := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-w", "-o", path, "./"+dir)
	cmd.Dir = string(p.root)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%w\n%s", err, out)
	}
	p.paths[dir] = path
	return path, nil
}

// run is a runner.
func (p *programs) run(t test, count int) (outcome, time.Duration) {
	path, err := p.build(t.dir)
	if err != nil {
		fmt.Fprintf(p.out, "cannot build the tests of %s: %v\n", t.dir, err)
		return failed, 0
	}
	pattern := "^" + strings.ReplaceAll(t.name, "/", "$/^") + "$"
	cmd := exec.Command(path, "-test.v", "-test.failfast", "-test.timeout=10m",
		"-test.run="+pattern, fmt.Sprint("-test.count=", count))
	cmd.Dir = filepath.Join(string(p.root), t.dir)
	began := time.Now()
	out, err := cmd.CombinedOutput()
	took := time.Since(began)
	switch {
	case err != nil:
		fmt.Fprintf(p.out, "%s%s: %v\n", out, t, err)
		return failed, took
	case strings.Contains(string(out), "--- PASS: "+t.name+" ("):
		return passed, took
	}
	return skipped, took // It has skipped itself, or is for another system.
}

// report lists each test, and returns an error if one has failed.
func report(out io.Writer, results []*result) error {
	var failures []string
	for _, r := range results {
		switch {
		case r.outcome == failed:
			failures = append(failures, r.test.String())
			fmt.Fprintf(out, "failed: %s\n", r.test)
		case r.outcome == skipped:
			fmt.Fprintf(out, "skipped: %s\n", r.test)
		case r.passes < wantedRuns:
			fmt.Fprintf(out, "did not fit, and passed %d of %d runs: %s\n", r.passes, wantedRuns, r.test)
		default:
			fmt.Fprintf(out, "passed %d runs: %s\n", r.passes, r.test)
		}
	}
	if len(results) == 0 {
		fmt.Fprintln(out, "No test has changed.")
	}
	if len(failures) > 0 {
		return fmt.Errorf("these tests failed on a busy machine: %s", strings.Join(failures, ", "))
	}
	return nil
}
