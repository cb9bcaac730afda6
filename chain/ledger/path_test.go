package ledger_test

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/lp2pnode/lp2pnode/deploy/tier"
)

// TestBlockPathIsShort counts the files in chain/... that a reader opens to follow a gossiped
// block from its bytes to the disk.
func TestBlockPathIsShort(t *testing.T) {
	tier.Need(t, tier.Processes)
	run := func(args ...string) {
		if out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput(); err != nil {
			t.Fatalf("go %v: %v\n%s", args, err, out)
		}
	}
	dirs := map[string]string{"block": t.TempDir(), "reorg": t.TempDir()}
	run("run", "-cover", "-covermode=atomic", "./testdata/trace", dirs["block"], dirs["reorg"])
	covered := regexp.MustCompile(`(?m)/(chain/(?:\w+/)?\w+\.go):.* [1-9]\d*$`)
	for name, dir := range dirs {
		run("tool", "covdata", "textfmt", "-i", dir, "-o", filepath.Join(dir, "profile"))
		profile, err := os.ReadFile(filepath.Join(dir, "profile"))
		if err != nil {
			t.Fatal(err)
		}
		files := map[string]bool{}
		for _, m := range covered.FindAllSubmatch(profile, -1) {
			files[string(m[1])] = true
		}
		t.Logf("a %s runs through %d files: %s", name, len(files), slices.Sorted(maps.Keys(files)))
		if len(files) > 18 || !files["chain/store/commit.go"] {
			t.Error("want at most 18 files, up to the commit")
		}
	}
}
