package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// logFlags are the flags of record --lines for a log in a file.
type logFlags struct {
	follow, finished bool
	rotated          string
	every            time.Duration

	endedLogs, endedLines uint64 // of the receipt files that --follow has finished since the start
}

func (l *logFlags) addFlags(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&l.follow, "follow", false, "With --lines, keep recording FILE as it grows and is rotated. For dated files, FILE is a pattern in quotes, such as \"app-*.log\".")
	cmd.Flags().StringVar(&l.rotated, "rotated", "", "With --follow, treat the files that match `GLOB` as the rotated logs of FILE.")
	cmd.Flags().BoolVar(&l.finished, "finished", false, "With --lines, record the last line of FILE even if it does not end with a newline.")
	cmd.Flags().DurationVar(&l.every, "every", 0, "With --lines, seal a batch at most once in this `DURATION`, such as 10s, instead of once per block.")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		if lines, _ := cmd.Flags().GetBool("lines"); cmd.Flags().Changed("every") && !lines {
			return usagef("--every is for a log: pass --lines too")
		}
		if l.every < 0 {
			return usagef("--every: want a duration such as 10s, got %s", l.every)
		}
		if cmd.Flags().Changed("rotated") && !l.follow {
			return usagef("--rotated is for a log that is followed: pass --lines and --follow too")
		} else if cmd.Flags().Changed("rotated") && l.rotated == "" {
			return usagef("--rotated is empty: pass a pattern in quotes, such as \"old/app.log.*\"")
		}
		return nil
	}
}

// apply adds the flags to the options, and reports what happens to the log with note.
func (l *logFlags) apply(o *archive.Options, note func(string)) {
	leftOut := o.LeftOut
	o.Follow, o.Finished, o.RotatedFiles = l.follow, l.finished, l.rotated
	o.Every = l.every
	o.LeftOut = func(path string, why error) {
		if errors.Is(why, archive.ErrUnended) {
			why = fmt.Errorf("%w (if nobody writes to the log any more, pass --finished)", why)
		}
		leftOut(path, why)
	}
	o.Warn = func(why error) {
		if errors.Is(why, archive.ErrSimilarName) {
			why = fmt.Errorf("%w with --rotated", why)
		}
		note("warning: " + oneLine(why))
	}
	o.Rotated = func(receiptFile string, lines uint64) {
		if lines > 0 {
			l.endedLogs++
			l.endedLines += lines
			note(fmt.Sprintf("The log has ended after %s. Its receipt file is now %s.", count(lines, "line"), receiptFile))
		} else {
			note("The receipt file is now " + receiptFile + ".")
		}
	}
}

// stopped reports whether a signal has ended --follow, which is its usual end.
func (l *logFlags) stopped(ctx context.Context, err error) bool {
	return l.follow && isInterrupt(ctx, err)
}

// summary says what --follow has recorded when a signal ends it. result is that of the present receipt file, or nil.
func (l *logFlags) summary(receiptFile string, result *job.Result) string {
	text := "Stopped. "
	if l.endedLogs > 0 {
		text += fmt.Sprintf("This run has finished %s with %s. ", count(l.endedLogs, "earlier log"), count(l.endedLines, "line"))
	}
	if result == nil || result.Items == 0 {
		return text + "No line was added to " + receiptFile + "."
	}
	text += fmt.Sprintf("%s has %s (%d new)", receiptFile, count(result.Items, "line"), result.New)
	var last record.Batch
	if result.Receipt != nil {
		last, _ = record.ParseBatch(result.Receipt.Transaction.Data) // The receipt of a log is always that of a batch.
	}
	if proved := last.After + last.Lines; proved < result.Items {
		return text + fmt.Sprintf(", but no receipt yet from line %d on. To continue, repeat the command.", proved+1)
	}
	return text + ", and these are recorded. For any later lines or files, repeat the command."
}

// salvageLine returns the proof of a line in spite of why, if that is damage in another batch.
func (c *cli) salvageLine(ctx context.Context, receiptFile, item string, why error) ([]byte, error) {
	damage, damaged := errors.AsType[*record.DamageError](why)
	line, err := input.Uint(item, 1, math.MaxUint64)
	if !damaged || err != nil {
		return nil, why
	}
	proof, err := archive.Salvage(ctx, receiptFile, line)
	if err != nil {
		return nil, why
	}
	fmt.Fprintln(c.err, printable(fmt.Sprintf("warning: %s is damaged in %v. The batch of line %d is intact.", receiptFile, damage, line)))
	return proof, nil
}
