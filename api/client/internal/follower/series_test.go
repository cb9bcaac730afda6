package follower_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/records/logtest"
)

func TestFollowerSignsWhyEachLogHasBegun(t *testing.T) {
	logtest.WithoutSyncs(t)
	rotate := func(dir string) {
		must(0, os.Rename(filepath.Join(dir, "app.log"), filepath.Join(dir, "app.log.1")))
		logtest.AppendTo(filepath.Join(dir, "app.log"), "next\n")
	}
	edit := func(dir string) { logtest.Write(t, dir, map[string]string{"app.log": "one\n2\n"}) }
	without := func(then func(string), names ...string) func(string) {
		return func(dir string) {
			for _, name := range names {
				must(0, os.Remove(filepath.Join(dir, name)))
			}
			then(dir)
		}
	}
	for name, row := range map[string]struct {
		change func(dir string)
		want   string
	}{
		"a rotation":                       {rotate, "first rotated"},
		"an edit":                          {edit, "first lost"},
		"an edit without the state":        {without(edit, "r.jsonl.state"), "first lost"},
		"an edit without state and links":  {without(edit, "r.jsonl.state", "r.jsonl.links"), "- lost"},
		"an edit without the receipt file": {without(edit, "r.jsonl"), "lost"},
		"an edit with only the links":      {without(edit, "r.jsonl", "r.jsonl.state"), "lost"},
		"a rotation without the state":     {without(rotate, "r.jsonl.state"), "first rotated"},
		"a rotation without the links":     {without(rotate, "r.jsonl.links"), "first rotated"},
		"a log of an earlier release":      {without(rotate, "r.jsonl.state", "r.jsonl.links"), "- rotated"},
		"a links file that is cut off": {func(dir string) {
			must(0, os.Truncate(filepath.Join(dir, "r.jsonl.links"), 100))
			rotate(dir)
		}, "first rotated"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := logtest.Write(t, t.TempDir(), map[string]string{"app.log": "one\ntwo\n"})
			synctest.Test(t, func(t *testing.T) {
				n := logtest.NewNotary("a", 1)
				logtest.Following(t, dir, n)()
				row.change(dir)
				logtest.Following(t, dir, n)()
				logtest.AppendTo(filepath.Join(dir, "app.log"), "a line that is recorded without the follower\n")
				must(archive.RecordLog(t.Context(), n, filepath.Join(dir, "app.log"), filepath.Join(dir, "r.jsonl"), archive.Options{}))
				want(t, logtest.SeriesOf(t, filepath.Join(dir, "r.jsonl")), row.want)
			})
		})
	}
}

type namedNotary struct{ *logtest.Notary }

func (namedNotary) LogName() string { return "app-log" }

func TestEndAndStartComeBeforeTheBatchesOfALog(t *testing.T) {
	logtest.WithoutSyncs(t)
	dir := logtest.Write(t, t.TempDir(), map[string]string{"app.log": "one\n"})
	synctest.Test(t, func(t *testing.T) {
		n := logtest.NewNotary("a", 1)
		reports := logtest.Following(t, dir, namedNotary{n})
		must(0, os.Rename(filepath.Join(dir, "app.log"), filepath.Join(dir, "app.log.1")))
		synctest.Sleep(time.Minute)
		logtest.AppendTo(filepath.Join(dir, "app.log.1"), "late\n")
		synctest.Sleep(time.Minute)
		logtest.AppendTo(filepath.Join(dir, "app.log"), "two\n")
		reports()
		kinds := slices.Clone(n.Records)
		for i, data := range kinds {
			kinds[i] = "batch"
			if start, ok := loglink.ParseStart(data); ok {
				kinds[i] = fmt.Sprint(start.Name, "/", start.Number)
			} else if _, ok := loglink.ParseEnd(data); ok {
				kinds[i] = "end"
			}
		}
		want(t, strings.Join(kinds, " "), "app-log/1 batch batch end app-log/2 batch")
		want(t, logtest.SeriesOf(t, filepath.Join(dir, "r.jsonl")), "first rotated")
	})
}
