// Package compat_test checks that programs written against the newest release keep working, and that
// what any release has stored opens whole. testdata/interface.txt has the commands, flags, settings, routes,
// JSON fields and metrics of the newest release, and testdata/promised-names.txt has its promised Go and JavaScript
// names. Each release has a directory in testdata, named after its commit:
//
//	data.zip        files that it wrote, and its answers about them
//	exceptions.txt  what it cannot have any more, and why; optional
//
// `make freeze COMMIT=…` replaces these two lists, writes data.zip, which never changes after that, and adds the
// release to the list in test/releases. The file testdata/go.mod keeps these directories out of the
// module that a user of the library downloads.
package compat_test

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/releases"
)

const (
	listOfReleases  = "../releases/releases.txt"
	frozenInterface = "testdata/interface.txt"
)

var freeze = flag.String("freeze", "", "add the release of this commit to testdata")

// facts is a set of statements about a program, such as "flag send --fee VALUE".
type facts map[string]bool

func (f facts) add(format string, args ...any) { f[fmt.Sprintf(format, args...)] = true }

func (f facts) sorted() []string { return slices.Sorted(maps.Keys(f)) }

// without returns the facts that other does not have.
func (f facts) without(other facts) []string {
	return slices.DeleteFunc(f.sorted(), func(fact string) bool { return other[fact] })
}

// readFacts reads a file with one fact on each line.
func readFacts(t *testing.T, path string) facts {
	f := facts{}
	for line := range strings.Lines(readFile(t, path)) {
		f[strings.TrimSpace(line)] = true
	}
	return f
}

func writeFacts(t *testing.T, path string, f facts) {
	check(t, os.WriteFile(path, []byte(strings.Join(f.sorted(), "\n")+"\n"), 0o644))
}

// release is the abbreviated commit of a release.
type release string

func (r release) file(name string) string {
	return filepath.Join("testdata", string(r), name)
}

// eachRelease runs a parallel subtest for each release that the tiers ask for.
func eachRelease(t *testing.T, test func(*testing.T, release)) {
	eachReleaseSince(t, releases.Oldest(), test)
}

func eachReleaseSince(t *testing.T, first string, test func(*testing.T, release)) {
	needFrozenData(t)
	releases.Each(t, first, func(t *testing.T, commit string) {
		t.Parallel()
		test(t, release(commit))
	})
}

// needFrozenData skips the test in a downloaded module, which has no directory testdata.
func needFrozenData(t *testing.T) {
	t.Helper()
	if _, err := os.Stat("testdata"); errors.Is(err, fs.ErrNotExist) {
		t.Skip("only a clone of the repository has the frozen releases")
	}
}

func TestListedAndFrozenReleasesAreTheSame(t *testing.T) {
	needFrozenData(t)
	listed := facts{}
	for _, commit := range releases.All() {
		listed[release(commit).file("data.zip")] = true
	}
	frozen, err := filepath.Glob(release("*").file("data.zip"))
	check(t, err)
	if !slices.Equal(listed.sorted(), frozen) {
		t.Errorf("%s calls for %q, but there are %q", listOfReleases, listed.sorted(), frozen)
	}
}

// report fails the test for each break that is no exception of the release.
func (r release) report(t *testing.T, breaks []string) {
	t.Helper()
	text, err := os.ReadFile(r.file("exceptions.txt"))
	if !errors.Is(err, fs.ErrNotExist) {
		check(t, err)
	}
	if breaks = withoutExceptions(breaks, string(text)); len(breaks) > 0 {
		t.Errorf("users of release %s depend on these (restore them, see CONTRIBUTING.md):\n%s", r, strings.Join(breaks, "\n"))
	}
}

// withoutExceptions removes the breaks that match a line of exceptions. There, * is any text.
func withoutExceptions(breaks []string, exceptions string) []string {
	for line := range strings.Lines(exceptions) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			pattern := regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(line), `\*`, ".*") + "$")
			breaks = slices.DeleteFunc(breaks, pattern.MatchString)
		}
	}
	return breaks
}

func TestExceptionsMatchWholeLines(t *testing.T) {
	got := withoutExceptions([]string{"a .b", "a .bc", "a xb", "c [].d", "ac [].d"}, "# why *\n\na .b\nc []*\n")
	if want := []string{"a .bc", "a xb", "ac [].d"}; !slices.Equal(got, want) {
		t.Errorf("want %q, got %q", want, got)
	}
}

// TestFreeze builds a release from the history, uses it, and keeps the results in testdata.
func TestFreeze(t *testing.T) {
	if *freeze == "" {
		t.Skip("only make freeze runs it")
	}
	path, registry := filepath.Join(t.TempDir(), "lp2pnode"), filepath.Join(t.TempDir(), "registry")
	output(t, exec.Command("./build.sh", *freeze, path))
	output(t, exec.Command("./build.sh", *freeze, registry, "./examples/registry"))
	r := release(output(t, exec.Command("git", "rev-parse", *freeze+"^{commit}"))[:7])
	if _, err := os.Stat(r.file("data.zip")); err == nil {
		t.Fatalf("%s exists: a release is frozen only once", r.file("data.zip"))
	}
	p := newProgram(t, path, t.TempDir())
	p.useEverything(parts{"key": (*program).writeEncryptedKey}) // only here, because encryption is slow
	newProgram(t, registry, p.dir).useRegistry()
	archive := p.pack()
	check(t, os.MkdirAll(r.file(""), 0o755))
	check(t, os.WriteFile(r.file("data.zip"), archive, 0o644))
	writeFacts(t, frozenInterface, p.facts)
	freezeNames(t, r)
	check(t, os.WriteFile(listOfReleases, []byte(readFile(t, listOfReleases)+string(r)+"\n"), 0o644))
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return string(content)
}

// output returns what a command prints. The command has to succeed.
func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}
