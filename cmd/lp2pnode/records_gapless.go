package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/cmd/internal/export"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// gaplessExport is the JSON of records --gapless.
type gaplessExport struct {
	export.Range
	Receipts string `json:"receipts"`
}

// checkGaplessFlags refuses the flags that would leave gaps between the nonces.
func (l *listing) checkGaplessFlags(cmd *cobra.Command) error {
	if !l.gapless {
		return nil
	}
	if name := firstChanged(cmd, "prefix", "no-log-batches", "limit", "after", "reverse", "csv"); name != "" {
		return fmt.Errorf("--gapless exports every transaction of one key, and only --since and --until narrow that: leave out --%s", name)
	}
	switch {
	case !cmd.Flags().Changed("from"):
		return errors.New("--gapless exports the transactions of one key: name it with --from ADDRESS")
	case l.receipts == "":
		return errors.New("--gapless writes receipts: name their directory with --receipts DIR")
	}
	return nil
}

// firstChanged returns the first of these flags that the user has passed, or "".
func firstChanged(cmd *cobra.Command, names ...string) string {
	for _, name := range names {
		if cmd.Flags().Changed(name) {
			return name
		}
	}
	return ""
}

// exportGapless writes the receipts of one key with consecutive nonces. If no later transaction closes
// the period, it writes them all the same, and returns an error with status 1.
func (l *listing) exportGapless(ctx context.Context) error {
	if name := l.query.Organisation; name != "" {
		return usagef("--from: %s is an organisation, but each key counts its own nonces: export each address that lp2pnode writer list %[1]s shows", name)
	}
	status, err := l.node.Status(ctx)
	if err != nil {
		return asUsage(err)
	}
	written, err := l.writeGapless(l.keepTrying(ctx), status.Final != nil)
	if errors.Is(err, export.ErrNoTransactions) {
		return fmt.Errorf("%w up to its block %d, so there is nothing to export: check the address", err, status.Height)
	}
	if err == nil {
		err = l.checkHeldReceipts(ctx, status.Final != nil)
	}
	if err == nil {
		err = l.show(func(out *printer, e gaplessExport) { l.printGapless(out, e.Range, status) })(gaplessExport{written, l.receipts}, nil)
	}
	if err != nil {
		return asUsage(err)
	}
	if page, err := l.node.FindRecords(ctx, client.RecordQuery{Limit: 1}); err == nil && !written.Closed {
		l.warn(&client.RecordPage{Behind: page.Behind}, "")
	}
	if l.until != "" && !written.Closed && status.Ended == nil {
		return fmt.Errorf("the export does not prove the period up to %s yet, because the key has no later transaction in the chain: %s", l.until, l.howToClose(ctx))
	}
	return nil
}

func (l *listing) writeGapless(ctx context.Context, final bool) (export.Range, error) {
	line := l.progress("")
	defer line.end()
	selection := export.Gapless{
		Node: l.node, Key: l.query.From, Since: l.query.Since, Until: l.query.Until,
		Await: func(ctx context.Context, id chain.Hash) (*chain.Receipt, error) {
			return newWaiter(l.cli, l.node, id).receipt(ctx)
		},
	}
	return selection.Each(ctx, func(e client.HistoryEntry) error {
		if err := l.writeReceipt(ctx, client.RecordEntry{ID: e.ID, Settled: true}, final); err != nil {
			return fmt.Errorf("--receipts: %w", err)
		}
		if l.taken++; l.taken%100 == 0 {
			line.line(fmt.Sprintf("%s so far, back to %s", count(l.taken, "receipt"), timestampText(e.Timestamp)))
		}
		return nil
	})
}

func (l *listing) printGapless(out *printer, r export.Range, status *client.Status) {
	out.printf("%s of %s in %s, with the nonces %d to %d.", count(r.Transactions, "receipt"), r.Key, l.receipts, r.FirstNonce, r.LastNonce)
	if l.since+l.until != "" {
		out.printf(" The period has %d of them.", r.InPeriod)
	}
	isClosedByEnd := status.Ended != nil && !r.Closed
	if isClosedByEnd {
		out.printf("\nThe ledger has ended, and one of its nodes can confirm that the key has sent nothing later.")
	} else if l.until == "" {
		out.printf("\nThe export proves nothing about the time after its last transaction.")
	} else if !r.Closed {
		out.printf("\n")
		return
	}
	command := fmt.Sprintf("lp2pnode verify %s --gapless --from %s", pathArgument(l.receipts), r.Key)
	if status.Final != nil {
		command += " --genesis FILE" + recoveryFlags(l.held.recoveries)
	}
	if isClosedByEnd {
		command += " --api URL"
	}
	if l.since != "" { // with the offset, because the auditor may be in another time zone
		command += " --since " + l.query.Since.Format(time.RFC3339Nano)
	}
	if l.until != "" {
		command += " --until " + l.query.Until.Format("2006-01-02T15:04:05.000Z07:00")
	}
	out.printf("\n\nTo check that none is missing:\n\n    %s\n", command)
}

// howToClose says how the key gets a transaction after the period.
func (l *listing) howToClose(ctx context.Context) string {
	key := l.query.From
	if brokenRule(l.node.CheckWriter(ctx, key)).Rule == chain.RuleWriter {
		return "this key may no longer write, so leave out --until, and let the auditor pass --api, because only a node can confirm its last transaction"
	}
	record := fmt.Sprintf("lp2pnode record --text %s --key %s%s", shellQuote("end of "+input.Trim(l.until)), key, l.nodeFlags())
	if l.query.Until.After(time.Now()) {
		return fmt.Sprintf("the period lasts until %s; after that, run %s, and repeat this command", timestampText(uint64(l.query.Until.UnixMilli())), record)
	}
	if account, err := l.node.Account(ctx, key); err == nil && account.Pending > 0 {
		return "one is pending, so repeat this command when it is in a block"
	}
	return fmt.Sprintf("run %s, and repeat this command when that record is in a block", record)
}
