package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// recentCommits is how far back the changes reach where no branch has left origin/main.
const recentCommits = 10

// test is a test function, or one of its subtests, in a directory of the repository.
type test struct{ dir, name string }

func (t test) String() string { return t.dir + " " + t.name }

// repository is the top directory of a work tree of Git.
type repository string

// workTree stands for the files on disk where a revision is expected.
const workTree = ""

func (r repository) git(args ...string) (string, error) {
	cmd := exec.Command("git", append([]string{"-c", "core.quotePath=false"}, args...)...)
	cmd.Dir = string(r)
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", strings.Join(args, " "), err)
	}
	return string(out), nil
}

// commits returns the commits whose tests are repeated, the newest first.
func (r repository) commits() ([]string, error) {
	if own, err := r.git("rev-list", "--first-parent", "origin/main..HEAD"); err == nil && own != "" {
		return strings.Fields(own), nil
	}
	recent, err := r.git("rev-list", "--first-parent", fmt.Sprint("--max-count=", recentCommits), "HEAD")
	return strings.Fields(recent), err
}

// changedTests returns the tests that are new or have changed, the newest first. Changes that are not committed
// are the newest of all.
func (r repository) changedTests() ([]test, error) {
	commits, err := r.commits()
	if err != nil {
		return nil, err
	}
	var all []test
	for _, revision := range append([]string{workTree}, commits...) {
		changed, err := r.changedIn(revision)
		if err != nil {
			return nil, err
		}
		for _, t := range changed {
			if !slices.Contains(all, t) {
				all = append(all, t)
			}
		}
	}
	return all, nil
}

// changedIn returns the tests that a revision has changed, as far as they still exist.
func (r repository) changedIn(revision string) (changed []test, err error) {
	files, before, err := r.changedFiles(revision)
	if err != nil {
		return nil, err
	}
	oldTests := map[test]string{} // of all files together, so that a test that has only moved is unchanged
	newTests := map[test]string{}
	for _, file := range files {
		if isTestFile(file) {
			maps.Copy(oldTests, r.testsIn(before, file))
			maps.Copy(newTests, r.testsIn(revision, file))
		}
		changed = append(changed, r.testsOfScript(file)...)
	}
	existing := map[string]map[test]string{} // by directory
	for t, source := range newTests {
		if existing[t.dir] == nil {
			existing[t.dir] = r.testsOnDisk(t.dir)
		}
		if source != oldTests[t] && existing[t.dir][t] != "" {
			changed = append(changed, t)
		}
	}
	slices.SortFunc(changed, func(a, b test) int { return strings.Compare(a.String(), b.String()) })
	return changed, nil
}

// changedFiles returns the files that a revision has added, changed or removed, and the revision before it.
func (r repository) changedFiles(revision string) (files []string, before string, err error) {
	var names, untracked string
	if revision == workTree {
		before = "HEAD"
		if untracked, err = r.git("ls-files", "--others", "--exclude-standard"); err == nil {
			names, err = r.git("diff", "--name-only", "--no-renames", before)
		}
	} else {
		before = revision + "^"
		names, err = r.git("show", "--first-parent", "--format=", "--name-only", "--no-renames", revision)
	}
	return strings.FieldsFunc(names+untracked, func(c rune) bool { return c == '\n' }), before, err
}

func isTestFile(file string) bool {
	return strings.HasSuffix(file, "_test.go") && !strings.Contains(file, "testdata/")
}

// testName matches the functions that go test runs. For a fuzz target, it runs the seeds.
var testName = regexp.MustCompile(`^(Test|Fuzz|Example)($|[^a-z])`)

// testsIn returns the source of each test in a file. A file that is missing or does not parse has none.
func (r repository) testsIn(revision, file string) map[test]string {
	var source string
	if revision == workTree {
		raw, _ := os.ReadFile(filepath.Join(string(r), file))
		source = string(raw)
	} else {
		source, _ = r.git("show", revision+":"+file)
	}
	parsed, err := parser.ParseFile(token.NewFileSet(), file, source, parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	tests := map[test]string{}
	for _, declaration := range parsed.Decls {
		f, isFunction := declaration.(*ast.FuncDecl)
		if !isFunction || f.Recv != nil {
			continue
		}
		if name := f.Name.Name; testName.MatchString(name) && name != "TestMain" {
			tests[test{path.Dir(file), name}] = source[f.Pos()-parsed.FileStart : f.End()-parsed.FileStart]
		}
	}
	return tests
}

// testsOnDisk returns the source of each test that a directory has now.
func (r repository) testsOnDisk(dir string) map[test]string {
	tests := map[test]string{}
	entries, _ := os.ReadDir(filepath.Join(string(r), dir)) // A directory that is gone has no tests.
	for _, entry := range entries {
		if isTestFile(entry.Name()) {
			maps.Copy(tests, r.testsIn(workTree, path.Join(dir, entry.Name())))
		}
	}
	return tests
}

// script matches a transcript, which is a subtest of the test that names its directory.
var script = regexp.MustCompile(`^(.+)/(testdata/.+)/([^/]+)\.txtar$`)

// testsOfScript returns the subtests that run a file, if that is a transcript and still exists.
func (r repository) testsOfScript(file string) (tests []test) {
	parts := script.FindStringSubmatch(file)
	if _, err := os.Stat(filepath.Join(string(r), file)); parts == nil || err != nil {
		return nil
	}
	for t, source := range r.testsOnDisk(parts[1]) {
		if strings.Contains(source, `"`+parts[2]) {
			tests = append(tests, test{t.dir, t.name + "/" + parts[3]})
		}
	}
	return tests
}
