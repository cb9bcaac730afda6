package logtest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
)

// Following runs a follower of app.log in a directory, and returns what it reports.
func Following(t *testing.T, dir string, s archive.Sender) (reports func() string) {
	ctx, cancel := context.WithCancel(t.Context())
	ended, said := make(chan error), ""
	go func() {
		_, err := archive.RecordLog(ctx, s, filepath.Join(dir, "app.log"), filepath.Join(dir, "r.jsonl"), archive.Options{
			Follow: true, Warn: func(why error) { said += why.Error() + "\n" },
			Rotated: func(_ string, lines uint64) { said += fmt.Sprintln("rotated after", lines) },
		})
		ended <- err
	}()
	synctest.Sleep(10 * time.Second)
	return func() string {
		synctest.Sleep(time.Minute)
		cancel()
		if err := <-ended; !errors.Is(err, context.Canceled) {
			t.Errorf("the follower has ended with %v", err)
		}
		return said
	}
}

// WantPart fails a test unless a text has each part.
func WantPart(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("want %q in %q", part, got)
		}
	}
}

// RecordedLog is what a receipt file has.
type RecordedLog struct {
	first, last chain.Hash // of its batches
	Lines       []string
	marked      int // the lines whose salt says that the log was restarted
	damaged     bool
}

// ReadRecorded reads the receipt file of a log.
func ReadRecorded(receiptFile string) (log RecordedLog) {
	text := must(os.ReadFile(receiptFile))
	if first, err := must(record.NewBatchReader(bytes.NewReader(text))).FirstBatch(); err == nil {
		log.first = loglink.HashOf(first.String())
	}
	r := must(record.NewBatchReader(bytes.NewReader(text)))
	l, err := r.NextLine()
	for ; err == nil; l, err = r.NextLine() {
		if log.Lines = append(log.Lines, string(l.Line)); loglink.HasLostMark(l.Salt) {
			log.marked++
		}
	}
	if r.Receipt() != nil {
		log.last = loglink.HashOf(r.Receipt().Transaction.Data)
	}
	log.damaged = !errors.Is(err, io.EOF)
	return log
}

// ReceiptFiles returns the receipt files of a series in their order.
func ReceiptFiles(receiptFile string) []string {
	return append(must(filepath.Glob(strings.TrimSuffix(receiptFile, ".jsonl")+"-*.jsonl")), receiptFile)
}

// SeriesOf returns the reason for the start of each log that has lines, or "-" if it has no start. It
// checks the numbers, the links to the predecessors, the ends and the marks in the salts.
func SeriesOf(t *testing.T, receiptFile string) string {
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
	var before RecordedLog
	var number uint64
	for _, path := range ReceiptFiles(receiptFile) {
		log := ReadRecorded(path)
		start, started := starts[log.first]
		switch {
		case log.damaged:
			reasons = append(reasons, "damaged")
		case len(log.Lines) == 0:
			continue
		case !started:
			reasons = append(reasons, "-")
		default:
			reasons = append(reasons, string(start.Reason))
			isLost := start.Reason == loglink.Lost
			if start.Number <= number || !isLost && start.Number != number+1 || log.marked != map[bool]int{true: len(log.Lines)}[isLost] {
				t.Errorf("%s follows log %d, has %d marks in %d lines, and the start %s", path, number, log.marked, len(log.Lines), start)
			}
			if start.Reason == loglink.Rotated && (start.Previous != before.last || !ends[before.last]) {
				t.Errorf("%s does not follow the end of the log before: %s", path, start)
			}
		}
		before, number = log, max(number+1, start.Number)
	}
	return strings.Join(reasons, " ")
}
