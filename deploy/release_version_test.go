package deploy_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/test/tier"
)

func TestOnlyACleanTaggedCheckoutHasThePlainVersion(t *testing.T) {
	tier.Need(t, tier.Processes)
	if runtime.GOOS != "linux" {
		t.Skip("releases are built on Linux")
	}
	script, err := filepath.Abs("release/version.sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	shell := func(line string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", line)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1", "SCRIPT=" + script}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	shell(`printf '## [1.2.3]\n## [1.2.2]\n' >CHANGELOG.md; echo /dist/ >.gitignore
		git init; git add .; git -c user.name=test -c user.email=test@example.org commit -m first`)
	development := "1.2.3-dev.g" + shell("git rev-parse HEAD")[:12]
	for _, step := range []struct{ change, want string }{
		{"git tag v1.2.2", development},
		{"git tag v1.2.3", "1.2.3"},
		{"mkdir dist; touch dist/SHA256SUMS", "1.2.3"},
		{"touch untracked.go", development + ".changed"},
		{"rm untracked.go; echo >>CHANGELOG.md", development + ".changed"},
	} {
		shell(step.change)
		if got := shell(`"$SCRIPT"`); got != step.want {
			t.Errorf("after %q: want version %s, got %s", step.change, step.want, got)
		}
	}
}
