package main

import (
	"context"
	"io"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/node"
	"github.com/lp2pnode/lp2pnode/node/nodetest"
)

// interruptingWriter collects standard error, and interrupts its command once that waits for a transaction in the mempool.
type interruptingWriter struct {
	strings.Builder
	interrupt func()
}

func (w *interruptingWriter) Write(p []byte) (int, error) {
	if strings.Contains(string(p), "; waiting for ") {
		w.interrupt()
	}
	return w.Builder.Write(p)
}

// wantOneAdvice requires that an interrupted command ends with one message, and returns the command that this advises, if any.
func wantOneAdvice(t *testing.T, status int, stderr, advice string) string {
	t.Helper()
	_, message, _ := strings.Cut(stderr, "Interrupted. The outcome is not known yet. ")
	message, _, _ = strings.Cut(message, "warning: the node is cut off")
	found := regexp.MustCompile(`^[^\n]*(?:\n\n    lp2pnode )?(` + advice + `)\n+$`).FindStringSubmatch(message)
	if status != exitInterrupted || found == nil || strings.Contains(stderr, ": interrupt") || strings.Contains(stderr, "--again") {
		t.Fatalf("want status %d and only the advice %s, got %d:\n%s", exitInterrupted, advice, status, stderr)
	}
	return found[1]
}

func TestInterruptedWaitAdvisesOneCommand(t *testing.T) {
	const repeat = `To continue, repeat the command\.`
	for _, c := range []struct{ before, line, advice, result string }{
		{"", "record --text a --receipt @r.json", `receipt \w{64} --out .*`, "wrote .*r.json"},
		{"", "record --text a --proof @p.html", `receipt \w{64} --proof .*`, "wrote .*p.html"},
		{"", "record --text a --wait", `record --resume \w{64} --wait .*`, "recorded"},
		{"", "record @file --wait", repeat, "recorded"},
		{"record @file", "record @file --receipt @r.json", `receipt \w{64} --out .*`, "wrote .*r.json"},
		{"record @file", "record @ --wait", repeat, "1 recorded"},
		{"record --text a", "record --resume all --wait", repeat, "recorded"},
		{"", "send default 0 --wait", `send --resume \w{64} --wait .*`, "settled"},
	} {
		t.Run(c.line, func(t *testing.T) {
			d := newDesk(t, func(*node.Config) {})
			write(t, filepath.Join(d.dir, "file"), "content")
			if c.before != "" {
				d.want(c.before, exitSuccess, "pending")
			}
			ctx, interrupt := context.WithCancel(t.Context())
			stderr := &interruptingWriter{interrupt: interrupt}
			args := strings.Fields(c.line)
			for i, arg := range args {
				args[i] = strings.Replace(arg, "@", d.dir+string(filepath.Separator), 1)
			}
			status := run(ctx, args, d.env, nil, io.Discard, stderr)
			next := strings.ReplaceAll(wantOneAdvice(t, status, stderr.String(), c.advice), "'", "")
			if c.advice == repeat {
				next = c.line
			}
			d.mine(client.SettledConfirmations)
			d.want(next, exitSuccess, c.result)
		})
	}
}

// The command receipt would not find a record that the node has never received.
func TestInterruptedSubmissionAdvisesOnlyToResume(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	n := &fakeNode{t: t, broken: interrupt}
	url, dir := n.serve()
	var stderr strings.Builder
	args := []string{"record", "--text", "x", "--receipt", filepath.Join(dir, "r.json"), "--api", url, "--data-dir", dir}
	status := run(ctx, args, nil, nil, io.Discard, &stderr)
	wantOneAdvice(t, status, stderr.String(), `record --resume \w{64} --wait .*`)
}

func TestStoppedFollowerSummarizesOnStandardError(t *testing.T) {
	d := newDesk(t, func(cfg *node.Config) { cfg.Params.BlockIntervalMS = 100 }) // A batch is sealed once per interval.
	log := filepath.Join(d.dir, "app.log")
	write(t, log, "one\ntwo\n")
	ctx, interrupt := context.WithCancel(t.Context())
	var stdout, stderr strings.Builder
	ended := make(chan int, 1)
	go func() {
		ended <- run(ctx, []string{"record", log, "--lines", "--follow", "--receipt", log + ".jsonl", "--json"}, d.env, nil, &stdout, &stderr)
	}()
	nodetest.Await(t, "the first batch", func() bool { return d.node.Ledger().Pool().Len() > 0 })
	interrupt()
	const want = "app.log.jsonl has 2 lines (2 new), but no receipt yet from line 1 on."
	if status := <-ended; status != exitSuccess || stdout.Len() > 0 || !strings.Contains(stderr.String(), want) {
		t.Errorf("want status 0, no output and %q, got %d, %q and %q", want, status, &stdout, &stderr)
	}
}

func TestSummaryOfAFollowerCountsOnlyLinesWithAReceipt(t *testing.T) {
	batch := record.Batch{After: 2, Lines: 3, Previous: chain.Hash{1}}
	proved := client.Sent{Receipt: &chain.Receipt{}}
	proved.Receipt.Transaction.Data = batch.String()
	for _, c := range []struct {
		rotated []uint64 // the lines of each receipt file that has got its dated name
		result  *job.Result
		want    string
	}{
		{nil, nil, "No line was added to r."},
		{nil, &job.Result{Sent: proved, Items: 5, New: 3}, "r has 5 lines (3 new), and these are recorded. For any later lines or files, repeat the command."},
		{nil, &job.Result{Sent: proved, Items: 6, New: 1}, "r has 6 lines (1 new), but no receipt yet from line 6 on. To continue, repeat the command."},
		{[]uint64{4, 0, 3}, &job.Result{}, "This run has finished 2 earlier logs with 7 lines. No line was added to r."},
	} {
		var flags logFlags
		var o archive.Options
		flags.apply(&o, func(string) {})
		for _, lines := range c.rotated {
			o.Rotated("dated", lines)
		}
		if got := flags.summary("r", c.result); got != "Stopped. "+c.want {
			t.Errorf("want %q, got %q", c.want, got)
		}
	}
}

func TestAPatternThatTheShellHasExpandedGetsAdviceOnQuotes(t *testing.T) {
	args := []string{"record", "--lines", "--follow", "--receipt", filepath.Join(t.TempDir(), "r.jsonl")}
	for _, name := range []string{"a-2027-01-01.log", "a-2027-01-02.log"} {
		path := filepath.Join(t.TempDir(), name)
		write(t, path, "a line\n")
		args = append(args, path)
	}
	if status, _, errs := execute(t, nil, args...); status != exitUsage || !strings.Contains(errs, "put their pattern in quotes") {
		t.Errorf("got status %d and %s", status, errs)
	}
}
