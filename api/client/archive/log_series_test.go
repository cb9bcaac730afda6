package archive_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// recordedLog is what a receipt file has.
type recordedLog struct {
	first, last chain.Hash // of its batches
	lines       []string
	marked      int // the lines whose salt says that the log was restarted
	damaged     bool
}

func readRecorded(receiptFile string) (log recordedLog) {
	text := must(os.ReadFile(receiptFile))
	if first, err := must(record.NewBatchReader(bytes.NewReader(text))).FirstBatch(); err == nil {
		log.first = loglink.HashOf(first.String())
	}
	r := must(record.NewBatchReader(bytes.NewReader(text)))
	l, err := r.NextLine()
	for ; err == nil; l, err = r.NextLine() {
		if log.lines = append(log.lines, string(l.Line)); loglink.HasLostMark(l.Salt) {
			log.marked++
		}
	}
	if r.Receipt() != nil {
		log.last = loglink.HashOf(r.Receipt().Transaction.Data)
	}
	log.damaged = !errors.Is(err, io.EOF)
	return log
}

// receiptFiles returns the receipt files of a series in their order.
func receiptFiles(receiptFile string) []string {
	return append(must(filepath.Glob(strings.TrimSuffix(receiptFile, ".jsonl")+"-*.jsonl")), receiptFile)
}

// seriesOf returns the reason for the start of each log that has lines, or "-" if it has no start. It
// checks the numbers, the links to the predecessors, the ends and the marks in the salts.
func seriesOf(t *testing.T, receiptFile string) string {
	t.Helper()
	starts, ends := map[chain.Hash]loglink.Start{}, map[chain.Hash]bool{}
	links, _ := os.ReadFile(loglink.FileName(receiptFile))
	for link, err := range loglink.Read(bytes.NewReader(links)) {
		if must(0, err); link.Start != nil {
			starts[link.Start.First] = *link.Start
		} else {
			ends[link.End.Last] = true
		}
	}
	var reasons []string
	var before recordedLog
	var number uint64
	for _, path := range receiptFiles(receiptFile) {
		log := readRecorded(path)
		start, started := starts[log.first]
		switch {
		case log.damaged:
			reasons = append(reasons, "damaged")
		case len(log.lines) == 0:
			continue
		case !started:
			reasons = append(reasons, "-")
		default:
			reasons = append(reasons, string(start.Reason))
			isLost := start.Reason == loglink.Lost
			if start.Number <= number || !isLost && start.Number != number+1 || log.marked != map[bool]int{true: len(log.lines)}[isLost] {
				t.Errorf("%s follows log %d, has %d marks in %d lines, and the start %s", path, number, log.marked, len(log.lines), start)
			}
			if start.Reason == loglink.Rotated && (start.Previous != before.last || !ends[before.last]) {
				t.Errorf("%s does not follow the end of the log before: %s", path, start)
			}
		}
		before, number = log, max(number+1, start.Number)
	}
	return strings.Join(reasons, " ")
}

func TestFollowerSignsWhyEachLogHasBegun(t *testing.T) {
	withoutSyncs(t)
	rotate := func(dir string) {
		must(0, os.Rename(filepath.Join(dir, "app.log"), filepath.Join(dir, "app.log.1")))
		appendTo(filepath.Join(dir, "app.log"), "next\n")
	}
	edit := func(dir string) { write(t, dir, map[string]string{"app.log": "one\n2\n"}) }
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
			dir := write(t, t.TempDir(), map[string]string{"app.log": "one\ntwo\n"})
			synctest.Test(t, func(t *testing.T) {
				n := newNotary("a", 1)
				following(t, dir, n)()
				row.change(dir)
				following(t, dir, n)()
				appendTo(filepath.Join(dir, "app.log"), "a line that is recorded without the follower\n")
				must(archive.RecordLog(t.Context(), n, filepath.Join(dir, "app.log"), filepath.Join(dir, "r.jsonl"), archive.Options{}))
				want(t, seriesOf(t, filepath.Join(dir, "r.jsonl")), row.want)
			})
		})
	}
}

type namedNotary struct{ *notary }

func (namedNotary) LogName() string { return "app-log" }

func TestEndAndStartComeBeforeTheBatchesOfALog(t *testing.T) {
	withoutSyncs(t)
	dir := write(t, t.TempDir(), map[string]string{"app.log": "one\n"})
	synctest.Test(t, func(t *testing.T) {
		n := newNotary("a", 1)
		reports := following(t, dir, namedNotary{n})
		must(0, os.Rename(filepath.Join(dir, "app.log"), filepath.Join(dir, "app.log.1")))
		pass(time.Minute)
		appendTo(filepath.Join(dir, "app.log.1"), "late\n")
		pass(time.Minute)
		appendTo(filepath.Join(dir, "app.log"), "two\n")
		reports()
		kinds := slices.Clone(n.records)
		for i, data := range kinds {
			kinds[i] = "batch"
			if start, ok := loglink.ParseStart(data); ok {
				kinds[i] = fmt.Sprint(start.Name, "/", start.Number)
			} else if _, ok := loglink.ParseEnd(data); ok {
				kinds[i] = "end"
			}
		}
		want(t, strings.Join(kinds, " "), "app-log/1 batch batch end app-log/2 batch")
		want(t, seriesOf(t, filepath.Join(dir, "r.jsonl")), "first rotated")
	})
}
