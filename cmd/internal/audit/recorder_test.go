package audit_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// scheme names the rotated log of a day, when the running one is that of the day last.
type scheme struct {
	name      func(day, last int) string
	running   string // "" if the running log has its final name
	numbering loglink.Numbering
}

var schemes = map[string]scheme{
	"logrotate":    {func(d, last int) string { return fmt.Sprint("app.log.", last-d, zipped(last-d > 1)) }, "app.log", ""},
	"dateext":      {func(d, _ int) string { return day(d).Format("app.log-20060102") + zipped(d%2 == 0) }, "app.log", ""},
	"log4j":        {func(d, _ int) string { return fmt.Sprint("app.log.", d+6) }, "app.log", loglink.Ascending},
	"log4j dash":   {func(d, _ int) string { return fmt.Sprintf("app-%d.log", d+6) }, "app.log", ""},
	"log4j months": {func(d, _ int) string { return day(d+28).Format("2006-01/app-01-02-2006") + "-1.log.gz" }, "app.log", ""},
	"fixed window": {func(d, last int) string { return fmt.Sprintf("app.%d.log", last-d) }, "app.log", ""},
	"spring":       {func(d, _ int) string { return fmt.Sprintf("app.log.2026-03-0%d.%d.gz", 1+d/5, 7+d%5) }, "app.log", ""},
	"lumberjack":   {func(d, _ int) string { return day(d).Format("app-2006-01-02T15-04-05.000") + ".log" }, "app.log", ""},
	"kubelet":      {func(d, last int) string { return "0.log." + day(d).Format("20060102-150405") + zipped(last-d > 1) }, "0.log", ""},
	"dated":        {func(d, _ int) string { return day(d).Format("web-2006-01-02.log") }, "", ""},
	"worker":       {func(d, last int) string { return fmt.Sprint("worker-1.log.", last-d) }, "worker-1.log", ""},
}

func zipped(yes bool) string {
	if yes {
		return ".gz"
	}
	return ""
}

// recorded is one log of a recorder.
type recorded struct {
	lines      []string
	file       bytes.Buffer // the receipt file
	writer     *record.BatchWriter
	lost       bool
	late       loglink.Late // the mark of its further salts
	last       chain.Hash
	cuts       [][2]int // for each batch, the bytes of the receipt file and the lines up to its end
	start, end string   // lines of the links file
}

// recorder makes a series as the protocol describes it, with one log a day from 1 March on.
type recorder struct {
	*ledger
	scheme
	key  byte
	dir  string
	logs []*recorded
	send func(key byte, at time.Time, data string) *chain.Receipt // that of the ledger, or of a node

	unrelated []string // files whose warnings verify takes out
}

func newRecorder(t testing.TB, scheme string) *recorder {
	l := newLedger("authority")
	return &recorder{ledger: l, send: l.send, scheme: schemes[scheme], key: writer, dir: t.TempDir()}
}

// begin records the first batch of the next day.
func (r *recorder) begin(reason loglink.StartReason, lines ...string) *recorded {
	l := &recorded{lost: reason == loglink.Lost}
	l.writer = record.NewBatchWriter(&l.file, record.Log, address(r.key))
	at, start := day(len(r.logs)+1).Add(time.Minute), loglink.Start{Name: "app-log", Number: 1, Reason: reason}
	if len(r.logs) == 0 {
		at = day(1)
	}
	if reason != loglink.First {
		start.Number, start.Previous = uint64(len(r.logs)+1), r.logs[len(r.logs)-1].last
	}
	if start.Number > 2 {
		start.Numbering = r.numbering
	}
	if reason == loglink.Rotated {
		r.logs[len(r.logs)-1].end = r.link(at, loglink.End{Last: start.Previous})
	}
	batch := r.seal(l, lines)
	start.First = l.last
	l.start = r.link(at, start)
	r.prove(l, at, batch)
	r.logs = append(r.logs, l)
	return l
}

func (r *recorder) link(at time.Time, data fmt.Stringer) string {
	return string(r.send(r.key, at, data.String()).Canonical()) + "\n"
}

func (r *recorder) seal(l *recorded, lines []string) string {
	for _, line := range lines {
		leaf := &record.Leaf{Line: []byte(line)}
		copy(leaf.Salt[4:], fmt.Sprint(len(r.logs), len(l.lines)))
		l.late.Mark(&leaf.Salt)
		if l.lines = append(l.lines, line); l.lost {
			copy(leaf.Salt[:], loglink.LostMark)
		}
		check(l.writer.Add(leaf))
	}
	batch := must(l.writer.Seal()).String()
	l.last = loglink.HashOf(batch)
	check(l.writer.Flush())
	return batch
}

func (r *recorder) prove(l *recorded, at time.Time, batch string) {
	check(l.writer.AddReceipt(r.send(r.key, at, batch)))
	check(l.writer.Flush())
	l.cuts = append(l.cuts, [2]int{l.file.Len(), len(l.lines)})
}

// add records a batch of the log of a day at an hour, which may be on a later day.
func (r *recorder) add(d, hour int, lines ...string) {
	l := r.logs[d-1]
	r.prove(l, day(d).Add(time.Duration(hour)*time.Hour), r.seal(l, lines))
}

// record adds days with a heading and three lines in two batches.
func (r *recorder) record(days int) *recorder {
	for range days {
		d, reason := len(r.logs)+1, loglink.Rotated
		if d == 1 {
			reason = loglink.First
		}
		r.begin(reason, "#Version: 1.0", fmt.Sprint("morning ", d))
		r.add(d, 18, fmt.Sprint("noon ", d), fmt.Sprint("evening ", d))
	}
	return r
}

func (r *recorder) logPath(d int) string {
	if d == len(r.logs) && r.running != "" {
		return filepath.Join(r.dir, "logs", r.running)
	}
	return filepath.Join(r.dir, "logs", r.name(d, len(r.logs)))
}

func (r *recorder) receiptPath(d int) string {
	if running := filepath.Join(r.dir, "app.jsonl"); d < len(r.logs) {
		return loglink.DatedName(running, day(d+1))
	}
	return filepath.Join(r.dir, "app.jsonl")
}

func (r *recorder) linksPath() string { return filepath.Join(r.dir, "app.jsonl.links") }

func (r *recorder) writeLog(d int, lines []string) { writeText(r.logPath(d), lines) }

func writeText(path string, lines []string) {
	var text bytes.Buffer
	for _, line := range lines {
		text.WriteString(line + "\n")
	}
	if strings.HasSuffix(path, ".gz") {
		var zipped bytes.Buffer
		w := must(gzip.NewWriterLevel(&zipped, gzip.NoCompression))
		must(text.WriteTo(w))
		check(w.Close())
		text = zipped
	}
	write(path, text.Bytes())
}

// save writes all files anew.
func (r *recorder) save() *recorder {
	check(os.RemoveAll(r.dir))
	r.unrelated = nil
	var links string
	for i, l := range r.logs {
		r.writeLog(i+1, l.lines)
		write(r.receiptPath(i+1), l.file.Bytes())
		links += l.start + l.end
	}
	write(r.linksPath(), []byte(links))
	return r
}

// unlink removes lines from the links file.
func (r *recorder) unlink(links ...string) {
	lines := slices.Collect(strings.Lines(string(must(os.ReadFile(r.linksPath())))))
	lines = slices.DeleteFunc(lines, func(line string) bool { return slices.Contains(links, line) })
	write(r.linksPath(), []byte(strings.Join(lines, "")))
}

// remove removes all files and links of a day.
func (r *recorder) remove(d int) {
	check(os.Remove(r.logPath(d)))
	check(os.Remove(r.receiptPath(d)))
	r.unlink(r.logs[d-1].start, r.logs[d-1].end)
}

func (r *recorder) options(period audit.Period) audit.SeriesOptions {
	o := audit.SeriesOptions{VerifyOptions: r.offline(), Period: period}
	o.Path = filepath.Join(r.dir, "logs")
	return o
}

func (r *recorder) verify(t testing.TB, period audit.Period) *audit.SeriesVerdict {
	return r.verifyWith(t, r.options(period))
}

// accepting is verify for an auditor who knows the reasons of some findings.
func (r *recorder) accepting(t testing.TB, period audit.Period, codes ...record.Code) *audit.SeriesVerdict {
	o := r.options(period)
	o.Accept = codes
	return r.verifyWith(t, o)
}

func (r *recorder) verifyWith(t testing.TB, o audit.SeriesOptions) *audit.SeriesVerdict {
	t.Helper()
	v, err := audit.Series(t.Context(), filepath.Join(r.dir, "app.jsonl"), o)
	if err != nil {
		t.Fatal(err)
	}
	return apartFrom(t, v, r.unrelated)
}
