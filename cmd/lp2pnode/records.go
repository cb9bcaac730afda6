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
	"github.com/lp2pnode/lp2pnode/cmd/internal/export"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/period"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// listing is the command records.
type listing struct {
	lookup
	prefix, since, until          string
	csv, receipts                 string
	gapless, follow, noLogBatches bool

	held       heldReceipts
	checkedTip chain.Hash // the last block of a kept receipt that the node has confirmed
}

func newRecords(c *cli) *cobra.Command {
	l := &listing{cli: c}
	cmd := &cobra.Command{
		Use:   "records",
		Short: "List records by sender, time or name, and export them.",
		Long: `List the records on the chain, newest first. If you pass several filters, a record must match all of
them.

TIME is a year, a month, a day or a time, such as 2026, 2026-03, 2026-03-31 or "2026-03-31 14:30".
It is read as local time unless it ends in Z or an offset. Both --since and --until include the
whole period that you name.

An archive or a batch of log lines appears as one record, without the names of its files. The list
comes without a proof, so you have to trust the node, and a receipt proves only a single record. To
prove that none of a key's records is missing, combine --gapless with --from and --receipts. This
exports every transaction that the key sent in the period, plus one on either side. The exit status
is 1 if the key has not yet sent a transaction after --until.

With --follow, the command prints each record when it is finalized, and waits for more. Add --json to
get each line as an object. To resume after an interruption, pass the last printed position to
--after. The exit status is 1 if the block at that position is no longer on the chain.`,
		Example: "  lp2pnode records --prefix invoice\n  lp2pnode records --from north --since 2026-03 --until 2026-03 --csv march.csv --receipts march\n  lp2pnode records --follow --json --no-log-batches",
	}
	flags := l.addFlags(cmd).Flags()
	flags.Lookup("limit").Usage = "List at most `N` records. With --csv, --receipts or --follow, there is no limit unless you set one."
	flags.StringVar(&l.prefix, "prefix", "", "Show only the records whose file name or subject begins with this `TEXT`, ignoring case.")
	flags.StringVar(&l.since, "since", "", "Show only the records from this `TIME` on.")
	flags.StringVar(&l.until, "until", "", "Show only the records up to the end of this `TIME`.")
	flags.BoolVar(&l.noLogBatches, "no-log-batches", false, "Omit log batches, and the records that mark the start and end of a log.")
	flags.StringVar(&l.csv, "csv", "", "Write the list as CSV to this new `FILE`, or to standard output if you pass -.")
	flags.StringVar(&l.receipts, "receipts", "", "Write the receipt of each record into this `DIR`, named after its transaction.")
	flags.BoolVar(&l.follow, "follow", false, "Print each record as it is finalized, oldest first, with its position for --after.")
	flags.BoolVar(&l.gapless, "gapless", false, "Export all transactions of the key given with --from, so that verify --gapless can prove that none is missing.")
	return c.withSettings(cmd, func(ctx context.Context, _ []string) error {
		if err := l.parseListFlags(ctx, cmd); err != nil {
			return asUsage(err)
		}
		switch {
		case l.follow:
			return l.followRecords(ctx, cmd)
		case l.gapless:
			return l.exportGapless(waitWhileBehind(ctx))
		}
		return asUsage(l.run(waitWhileBehind(ctx)))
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
		if err := cmp.Or(export.CheckName(l.csv), safefile.Check(l.csv)); err != nil {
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
		l.query.Until = p.End.Add(-time.Millisecond)
		if p.Start.Equal(p.End) && p.End.Equal(l.query.Since) { // The clocks have skipped the whole period.
			l.query.Until = l.query.Since
		}
		if l.query.Until.Before(l.query.Since) {
			return fmt.Errorf("--until %s is before --since %s", l.until, l.since)
		}
	}
	return nil
}

func (l *listing) run(ctx context.Context) (err error) {
	var all *client.RecordPage
	switch l.csv {
	case "":
		list := newRecordList(l.cli)
		defer list.close()
		if all, err = l.list(ctx, list.add); err == nil {
			err = list.end(all, all)
		}
	case "-":
		all, err = l.list(ctx, csvTo(l.out))
	default:
		if _, err := l.node.Genesis(ctx); err != nil { // The answer shows whether the node demands a token.
			return err
		}
		err = accessOfAnswers(l.node).WriteFunc(l.csv, func(file io.Writer) error {
			return export.Pack(file, l.csv, func(text io.Writer) (err error) {
				all, err = l.list(ctx, csvTo(text))
				return err
			})
		})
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

// csvTo returns a function that writes the pages of a list as CSV.
func csvTo(out io.Writer) func(*client.RecordPage) error {
	header := csvHeader
	return func(page *client.RecordPage) error {
		_, err := io.WriteString(out, header+csvLines(page))
		header = ""
		return err
	}
}

// list passes the pages of the list to take, and writes their receipts if the user wants them.
func (l *listing) list(ctx context.Context, take func(*client.RecordPage) error) (*client.RecordPage, error) {
	line := l.progress("")
	defer line.end()
	all, err := l.eachPage(ctx, func(page *client.RecordPage) error {
		if l.receipts != "" {
			if err := l.writeReceipts(ctx, page.Records); err != nil {
				return fmt.Errorf("--receipts: %w", err)
			}
		}
		sharesTerminal := l.csv == "-" || l.json && l.out.isTerminal() // the list appears while it is read
		if page.Next != "" && !sharesTerminal {
			line.line(fmt.Sprintf("%s so far, at position %s", count(l.taken, "record"), page.Next))
		}
		return take(page)
	})
	if err == nil && l.receipts != "" {
		err = l.checkHeldReceipts(ctx, false)
	}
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
