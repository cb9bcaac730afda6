package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/internal/period"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// listing is the command records.
type listing struct {
	lookup
	prefix, since, until          string
	csv, receipts                 string
	gapless, follow, noLogBatches bool

	checkedTip chain.Hash // the last block of a kept receipt that the node has confirmed
}

func newRecords(c *cli) *cobra.Command {
	l := &listing{lookup: lookup{cli: c}}
	cmd := &cobra.Command{
		Use:   "records",
		Short: "List records by sender, time or name, and export them.",
		Long: `List the records of the chain, the newest first. The filters combine.

TIME is a year, a month, a day or a time: 2026, 2026-03, 2026-03-31, "2026-03-31 14:30". It is
local time, unless it ends in Z or an offset. Both --since and --until include all of it.

The list is the node's word. An archive or a batch of a log is one record, without the names of
its files. A receipt proves one record. To prove that none of a key's records is missing, add
--gapless to --from and --receipts. That exports every transaction of the key in the period,
and one more on each side. The exit status is 1 if the key has none after --until yet.

--follow prints a line for each final record, and waits for more. With --json, each line is an
object. After an interruption, pass the last printed position as --after. The exit status is 1
if the block of that position is no longer in the chain.`,
		Example: "  lp2pnode records --prefix invoice\n  lp2pnode records --from north --since 2026-03 --until 2026-03 --csv march.csv --receipts march\n  lp2pnode records --follow --json --no-log-batches",
	}
	flags := l.addFlags(cmd).Flags()
	flags.Lookup("limit").Usage = "List at most `N` records. Without it, --csv, --receipts and --follow take all."
	flags.StringVar(&l.prefix, "prefix", "", "Show only the records whose file name or subject begins with this `TEXT`, in any case.")
	flags.StringVar(&l.since, "since", "", "Show only the records from this `TIME` on.")
	flags.StringVar(&l.until, "until", "", "Show only the records up to the end of this `TIME`.")
	flags.BoolVar(&l.noLogBatches, "no-log-batches", false, "Leave out the batches of logs, and the records of their starts and ends.")
	flags.StringVar(&l.csv, "csv", "", "Write the list to this new `FILE` for a spreadsheet, or with - to standard output.")
	flags.StringVar(&l.receipts, "receipts", "", "Write the receipt of each record into this `DIR`, named after its transaction.")
	flags.BoolVar(&l.follow, "follow", false, "Print each record when it is final, the oldest first, with the position for --after.")
	flags.BoolVar(&l.gapless, "gapless", false, "Export all transactions of the key --from, so that verify --gapless can prove that none is missing.")
	return c.withSettings(cmd, func(ctx context.Context, _ []string) error {
		if err := l.parseListFlags(ctx, cmd); err != nil {
			return asUsage(err)
		}
		switch {
		case l.follow:
			return l.followRecords(ctx, cmd)
		case l.gapless:
			return l.exportGapless(ctx)
		}
		return asUsage(l.run(ctx))
	}, "data-dir")
}

func (l *listing) parseListFlags(ctx context.Context, cmd *cobra.Command) error {
	for _, name := range []string{"prefix", "since", "until", "csv", "receipts"} {
		if f := cmd.Flags().Lookup(name); f.Changed && input.Trim(f.Value.String()) == "" {
			return fmt.Errorf("--%s is empty: give it a value, or leave it out", name)
		}
	}
	if err := cmp.Or(l.checkFollowFlags(cmd), l.checkGaplessFlags(cmd)); err != nil {
		return err
	}
	switch {
	case l.csv != "" && l.json:
		return errors.New("the list is either CSV or JSON: leave out --csv or --json")
	case len(l.csv) > 1 && l.csv[0] == '-':
		return fmt.Errorf("--csv needs a file, got %.60q: name one, or pass --csv - for standard output", l.csv)
	case l.csv != "" && l.csv != "-":
		if err := safefile.Check(l.csv); err != nil {
			return fmt.Errorf("--csv: %w", err)
		}
	}
	l.query = client.RecordQuery{All: true, Prefix: l.prefix, NoLogBatches: l.noLogBatches, NewestFirst: !l.reverse}
	if err := l.parseTimes(); err != nil {
		return err
	}
	err := l.parseFlags(ctx, cmd)
	if l.csv+l.receipts != "" && !cmd.Flags().Changed("limit") {
		l.most = math.MaxInt
	}
	return err
}

func (l *listing) parseTimes() error {
	if l.since != "" {
		p, err := period.Parse(input.Trim(l.since), time.Local)
		if err != nil {
			return fmt.Errorf("--since: %w", err)
		}
		l.query.Since = p.Start
	}
	if l.until != "" {
		p, err := period.Parse(input.Trim(l.until), time.Local)
		if err != nil {
			return fmt.Errorf("--until: %w", err)
		}
		if l.query.Until = p.End.Add(-time.Millisecond); l.query.Until.Before(l.query.Since) {
			return fmt.Errorf("--until %s is before --since %s", l.until, l.since)
		}
	}
	return nil
}

func (l *listing) run(ctx context.Context) (err error) {
	var all *client.RecordPage
	switch l.csv {
	case "":
		all, err = l.list(ctx, nil)
	case "-":
		all, err = l.list(ctx, l.out)
	default:
		err = safefile.WriteFunc(l.csv, 0o666, func(file io.Writer) (err error) {
			all, err = l.list(ctx, file)
			return err
		})
	}
	if err == nil && l.csv == "" {
		err = show(l.cli, printRecords)(all, nil)
	}
	if err = cmp.Or(err, l.out.flush()); err != nil {
		return err
	}
	l.warn(all, "")
	if !l.json {
		fmt.Fprintln(l.err, printable(l.summary(all.Height)))
	}
	return nil
}

// list reads the records, and writes their receipts if the user wants them. If csv is not nil, the
// records go there, and not into the result.
func (l *listing) list(ctx context.Context, csv io.Writer) (*client.RecordPage, error) {
	line := l.progress("")
	defer line.end()
	records, header := []client.RecordEntry{}, csvHeader
	all, err := l.eachPage(ctx, func(page *client.RecordPage) error {
		if l.receipts != "" {
			if err := l.writeReceipts(ctx, page.Records); err != nil {
				return fmt.Errorf("--receipts: %w", err)
			}
		}
		if page.Next != "" && l.csv != "-" {
			line.line(fmt.Sprintf("%s so far, at position %s", count(l.taken, "record"), page.Next))
		}
		if csv == nil {
			records = append(records, page.Records...)
			return nil
		}
		_, err := io.WriteString(csv, header+csvLines(page))
		header = ""
		return err
	})
	all.Records = records
	return all, err
}

func (l *listing) summary(height uint64) string {
	text := count(l.taken, "record")
	if l.csv != "" && l.csv != "-" {
		text += " in " + l.csv
	}
	if l.receipts != "" {
		text += ", with receipts in " + l.receipts
	}
	return fmt.Sprintf("%s. The list is the word of the node at %s, up to its block %d.", text, l.node.Redacted(), height)
}
