package deploy_test

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/releases"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// buildRelease builds a release in clone and returns the directory with its files.
func buildRelease(t *testing.T, clone string, targets ...string) string {
	t.Helper()
	out := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "deploy/release/build.sh", targets...)
	cmd.Dir, cmd.Env = clone, append(os.Environ(), "OUT="+out)
	if log, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
	return out
}

// TestReleaseInstalls installs a release with deploy/install.sh, and as packages.
func TestReleaseInstalls(t *testing.T) {
	tier.Need(t, tier.Long) // building the packages takes a minute
	tier.Need(t, tier.Processes)
	if runtime.GOOS != "linux" || runtime.GOARCH != "amd64" {
		t.Skip("needs linux/amd64")
	}
	out := buildRelease(t, "..", "linux/amd64")
	t.Run("archive", func(t *testing.T) { installArchive(t, out) })
	t.Run("links", func(t *testing.T) { followLinks(t, only(t, out, "*.tar.gz")) })
	releases.Each(t, releases.Newest(), func(t *testing.T, release string) {
		older := buildOlder(t, release)
		t.Run("deb", func(t *testing.T) { installPackage(t, only(t, out, "*.deb"), "dpkg", older) })
		t.Run("rpm", func(t *testing.T) { installPackage(t, only(t, out, "*.rpm"), "rpm", older) })
	})
}

// buildOlder builds the program of an earlier release from the history of this clone.
func buildOlder(t *testing.T, release string) string {
	older := filepath.Join(t.TempDir(), "lp2pnode")
	build := exec.CommandContext(t.Context(), "../test/compat/build.sh", release, older)
	if log, err := build.CombinedOutput(); build.ProcessState.ExitCode() == 3 {
		t.Skipf("%s", log)
	} else if err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
	return older
}

func only(t *testing.T, dir, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil || len(found) != 1 {
		t.Fatalf("want one %s, got %v, %v", pattern, found, err)
	}
	return found[0]
}

func installArchive(t *testing.T, out string) {
	archive := only(t, out, "*.tar.gz")
	version := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(archive), "lp2pnode-"), "-linux-amd64.tar.gz")
	program := filepath.Join(t.TempDir(), "bin/lp2pnode")
	install := func() (string, error) {
		cmd := exec.Command("sh", filepath.Join(out, "install.sh"), "file://"+out)
		cmd.Dir = filepath.Dir(filepath.Dir(program))
		cmd.Env = append(os.Environ(), "DIR=bin")
		log, err := cmd.CombinedOutput()
		return string(log), err
	}
	content, err := os.ReadFile(archive)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(archive, append(content, 0), 0o600); err != nil {
		t.Fatal(err)
	}
	if log, err := install(); err == nil || !strings.Contains(log, "nothing was installed") {
		t.Errorf("want a changed archive refused, got %v: %s", err, log)
	}
	if _, err := os.Stat(program); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("want no program from a changed archive, got %v", err)
	}
	if err := os.WriteFile(archive, content, 0o600); err != nil {
		t.Fatal(err)
	}
	if log, err := install(); err != nil {
		t.Fatalf("%v: %s", err, log)
	}
	if got, err := exec.Command(program, "--version").Output(); string(got) != "lp2pnode "+version+"\n" {
		t.Errorf("want version %s, got %q, %v", version, got, err)
	}
	commit, err := exec.Command("git", "rev-parse", "HEAD").Output()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := exec.Command(program, "version").Output(); !strings.Contains(string(got), string(commit)) {
		t.Errorf("want commit %s, got %q, %v", commit, got, err)
	}
}

// followLinks checks that the archive has the examples, and the files to which its README links.
func followLinks(t *testing.T, archive string) {
	dir := t.TempDir()
	if log, err := exec.Command("tar", "-xzf", archive, "--strip-components=1", "-C", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, log)
	}
	for _, example := range []string{"record.go", "record.mjs", "record.py", "miner.py"} {
		only(t, dir, "examples/"+example)
	}
	readme, err := os.ReadFile(filepath.Join(dir, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	links := regexp.MustCompile(`\]\(([^):#]+)[)#]`).FindAllStringSubmatch(string(readme), -1)
	if len(links) < 10 {
		t.Errorf("found only %d links", len(links))
	}
	for _, link := range links {
		if _, err := os.Stat(filepath.Join(dir, link[1])); err != nil {
			t.Errorf("the README links to %s: %v", link[1], err)
		}
	}
}

// installPackage installs the package of an earlier release, upgrades it to this one and removes
// it, in a copy of this system where systemd runs.
func installPackage(t *testing.T, file, tool, older string) {
	for _, name := range []string{tool, "systemctl", "unshare"} {
		if _, err := exec.LookPath(name); err != nil || os.Getuid() != 0 {
			t.Skipf("needs root and %s", name)
		}
	}
	dir := t.TempDir()
	if err := os.Link(file, filepath.Join(dir, filepath.Base(file))); err != nil {
		t.Fatal(err)
	}
	archive := only(t, filepath.Dir(file), "*.tar.gz")
	if log, err := exec.Command("bash", "testdata/older.sh", archive, filepath.Join(dir, "older"+filepath.Ext(file)), older).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
	if log, err := exec.Command("testdata/boot.sh", dir, "testdata/package.sh").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, log)
	}
}

// TestReleaseIsReproducible builds every target in a clone, and then one target of each archive
// format in a worktree of it. All targets are compiled by the same command. The second build has an
// empty build cache: with a shared one Go would reuse the compiled packages, and compare them with themselves.
func TestReleaseIsReproducible(t *testing.T) {
	tier.Need(t, tier.Release)
	clone, worktree := filepath.Join(t.TempDir(), "clone"), filepath.Join(t.TempDir(), "worktree")
	for _, args := range [][]string{{"clone", "-q", "..", clone}, {"-C", clone, "worktree", "add", "-q", worktree}} {
		if log, err := exec.Command("git", args...).CombinedOutput(); err != nil {
			t.Fatalf("git %s: %v: %s", args, err, log)
		}
	}
	build := func(dir string, targets ...string) []string {
		sums, err := os.ReadFile(filepath.Join(buildRelease(t, dir, targets...), "SHA256SUMS"))
		if err != nil {
			t.Fatal(err)
		}
		return strings.Split(strings.TrimSpace(string(sums)), "\n")
	}
	// Seven archives, packages for three targets, two images, the site, the JavaScript package, and install.sh.
	first := build(clone)
	if len(first) != 7+2*3+2+1+1+1 {
		t.Errorf("want 18 files, got:\n%s", strings.Join(first, "\n"))
	}
	t.Setenv("GOCACHE", t.TempDir())
	for _, sum := range build(worktree, "linux/amd64", "windows/amd64", "site", "javascript") {
		if !slices.Contains(first, sum) {
			t.Errorf("want the same file as in the first build, got %s; the first had:\n%s", sum, strings.Join(first, "\n"))
		}
	}
}
