package main

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/cmd/internal/export"
	"github.com/lp2pnode/lp2pnode/internal/jsonout"
)

// errLimitReached ends a stream that has printed the records of --limit.
var errLimitReached = errors.New("the limit is reached")

// checkFollowFlags refuses the flags that make no sense for a stream.
func (l *listing) checkFollowFlags(cmd *cobra.Command) error {
	if name := firstChanged(cmd, "reverse", "until", "csv", "gapless"); l.follow && name != "" {
		return fmt.Errorf("--follow prints each record when it is final, the oldest first, and does not end: leave out --%s or --follow", name)
	}
	return nil
}

// followRecords prints final records until the user interrupts it, or the ledger has ended. A position that is no
// longer in the chain is its only error with status 1.
func (l *listing) followRecords(ctx context.Context, cmd *cobra.Command) (err error) {
	outages, stop := l.watchOutages(ctx, l.node, 0)
	defer stop()
	stream := export.Stream{Node: l.node, Filter: l.query, Waiting: func(why string) {
		fmt.Fprintf(l.err, "warning: %s; the stream goes on by itself\n", printable(why))
		outages.noteWait()
	}}
	if l.query.After != "" {
		if stream.After, err = export.ParsePosition(l.query.After); err != nil {
			return usagef("--after: %w: pass the last position that records --follow has printed", err)
		}
	}
	if !cmd.Flags().Changed("limit") {
		l.most = math.MaxInt
	}
	l.settings.warnings.flush() // a stream says at once that its node is cut off
	err = stream.Run(ctx, func(r export.Record) error { return l.printStreamed(ctx, r) })
	switch {
	case err == nil:
		fmt.Fprintln(l.err, "The ledger has ended, so no further record will come.")
		return nil
	case errors.Is(err, errLimitReached):
		return nil
	case errors.Is(err, export.ErrGivenUp):
		return fmt.Errorf("%w: a recovery or a reorg has given it up, or the node has another chain; "+
			"discard the records of that block, and continue after an earlier position or from the start", err)
	}
	return asUsage(err)
}

// printStreamed prints a record after its receipt is on disk. A program gets it as one line and in one write.
func (l *listing) printStreamed(ctx context.Context, r export.Record) error {
	if l.receipts != "" {
		if err := l.writeReceipts(ctx, []client.RecordEntry{r.RecordEntry}); err != nil {
			return fmt.Errorf("--receipts: %w", err)
		}
	}
	if l.json {
		if err := jsonout.Write(l.out, l.withCutOff(r)); err != nil {
			return err
		}
	} else if l.out.isTerminal() { // A position has to stay whole, which leaves no room for columns.
		l.out.row("position", r.Position)
		l.out.row("time", timestampText(r.Timestamp))
		l.out.row("from", senderText(r.From, r.Organisation))
		l.out.row("transaction", r.ID)
		l.out.row("record", recordText(r.RecordEntry))
		l.out.printf("\n")
	} else {
		l.out.printf("%s  %s  %s  %s  %s\n", r.Position, timestampText(r.Timestamp), senderText(r.From, r.Organisation), r.ID, recordText(r.RecordEntry))
	}
	if err := l.out.flush(); err != nil {
		return err
	}
	l.taken++
	if l.taken >= l.most {
		return errLimitReached
	}
	return nil
}
