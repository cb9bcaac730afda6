package deploy_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestLongJobsOfTheWorkflowRunEachStepOnce(t *testing.T) {
	usage, _ := exec.CommandContext(t.Context(), "../.ci/run", "long", "help").CombinedOutput() // It exits with 2.
	_, steps, _ := strings.Cut(string(usage), "steps:")
	want := slices.Sorted(strings.FieldsSeq(steps))
	jobs := findAll(t, "../.github/workflows/ci.yml", `"long ([\w ]+)"`)
	if got := slices.Sorted(strings.FieldsSeq(strings.Join(jobs, " "))); len(want) == 0 || !slices.Equal(got, want) {
		t.Errorf("want the steps %v in the jobs, got %v", want, got)
	}
}

// publish adds a version, given as PATH@VERSION, to a module proxy in a directory.
func publish(t *testing.T, proxy, module string) {
	path, version, _ := strings.Cut(module, "@")
	dir := filepath.Join(proxy, path, "@v")
	info := fmt.Appendf(nil, `{"Version":%q,"Time":"2020-01-01T00:00:00Z"}`, version)
	list, _ := os.ReadFile(filepath.Join(dir, "list")) // It is missing at first.
	if strings.Count(version, "-") == 2 {              // A proxy lists no commits.
		info = fmt.Appendf(nil, `{"Version":%q,"Time":"%s-01-01T00:00:00Z"}`, version, version[7:11])
	} else {
		list = fmt.Appendln(list, version)
	}
	err := errors.Join(
		os.MkdirAll(dir, 0o700),
		os.WriteFile(filepath.Join(dir, "list"), list, 0o600),
		os.WriteFile(filepath.Join(dir, version+".info"), info, 0o600),
		os.WriteFile(filepath.Join(dir, version+".mod"), []byte("module "+path+"\n"), 0o600),
		os.WriteFile(filepath.Join(proxy, path, "@latest"), info, 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
}

func TestUpdatesJobFailsOnlyForANewRelease(t *testing.T) {
	script, err := filepath.Abs("../.ci/updates.sh")
	if err != nil {
		t.Fatal(err)
	}
	const commit = "lib.test/a@v0.0.0-20200101000000-aaaaaaaaaaaa"
	for name, c := range map[string]struct {
		required, published string
		isNamed             bool
	}{
		"a patch":                  {"lib.test/a@v1.0.0", "lib.test/a@v1.0.1", true},
		"the second major version": {"lib.test/a@v1.0.0", "lib.test/a/v2@v2.0.0", true},
		"a later major version":    {"lib.test/a/v9@v9.0.0", "lib.test/a/v10@v10.1.0", true},
		"a pre-release":            {"lib.test/a@v1.0.0", "lib.test/a/v2@v2.0.0-rc.1", false},
		"a further commit":         {commit, "lib.test/a@v0.0.0-20210101000000-bbbbbbbbbbbb", false},
		"the first release":        {commit, "lib.test/a@v0.1.0", true},
	} {
		proxy := t.TempDir()
		publish(t, proxy, c.required)
		publish(t, proxy, c.published)
		cmd := exec.CommandContext(t.Context(), script)
		cmd.Dir = t.TempDir()
		cmd.Env = append(os.Environ(), "GOPROXY=file://"+proxy, "GOSUMDB=off", "GOPRIVATE=", "GONOPROXY=", "GOFLAGS=-mod=mod", "GOMODCACHE="+t.TempDir())
		goMod := "module program\ngo 1.27\nrequire " + strings.Replace(c.required, "@", " ", 1) + "\n"
		if err := os.WriteFile(filepath.Join(cmd.Dir, "go.mod"), []byte(goMod), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := cmd.CombinedOutput()
		if (err != nil) != c.isNamed || strings.Contains(string(out), c.published) != c.isNamed {
			t.Errorf("%s: want a failure that names it: %v; got %v:\n%s", name, c.isNamed, err, out)
		}
	}
}
