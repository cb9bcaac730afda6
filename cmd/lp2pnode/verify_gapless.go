package main

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client/job"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
)

// gaplessFlags are the flags of verify that check that nothing is missing from an export or a series of logs.
type gaplessFlags struct {
	gapless      bool
	series       bool
	numbering    string
	since, until string
}

func (g *gaplessFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&g.gapless, "gapless", false, "Check that the directory RECEIPT contains every transaction of the key given with --from.")
	cmd.Flags().BoolVar(&g.series, "series", false, "Check that no line is missing from the rotated logs in the directory given with --file.")
	cmd.Flags().StringVar(&g.numbering, "numbering", "", "With --series, override the signed `ORDER` of numbered logs: ascending (the newest has the highest number) or descending.")
	cmd.Flags().StringVar(&g.since, "since", "", "With --gapless or --series, require that nothing is missing from this `TIME` onwards.")
	cmd.Flags().StringVar(&g.until, "until", "", "With --gapless or --series, require that nothing is missing up to this `TIME`.")
}

// checkUse refuses each demand that the chosen kind of check would not look at.
func (g *gaplessFlags) checkUse(cmd *cobra.Command) error {
	if name := firstChanged(cmd, "since", "until"); name != "" && !g.gapless && !g.series {
		return usagef("--%s sets the required period of an export or of rotated logs: add --gapless or --series", name)
	}
	if err := g.checkSeries(cmd); err != nil {
		return err
	}
	name := firstChanged(cmd, "file", "text", "name", "subject", "trust", "current", "complete", "exclude", "tlog-proof", "html")
	if name != "" && g.gapless {
		return usagef("--gapless checks that no receipt is missing, and cannot check --%s: verify a single receipt with that flag", name)
	}
	return refuseEmpty(cmd, "since", "until")
}

// period returns the time that --since and --until demand.
func (g *gaplessFlags) period() (audit.Period, error) {
	times := listing{since: g.since, until: g.until}
	err := times.parseTimes()
	return audit.Period{Since: times.query.Since, Until: times.query.Until}, err
}

// verifyExport is verify --gapless.
func (v *verifier) verifyExport(ctx context.Context, dir string) (err error) {
	var o job.VerifyOptions
	if o.Options, err = v.parseFlags(); err != nil {
		return err
	}
	if o.From == "" {
		return usagef("--gapless checks the transactions of one key: name it with --from ADDRESS, and not by its organisation")
	}
	if err := v.witnesses.apply(&o); err != nil {
		return asUsage(err)
	}
	period, err := v.export.period()
	if err != nil {
		return asUsage(err)
	}
	if err := v.chooseNodeOfAudit(ctx, &o); err != nil {
		return asUsage(err)
	}
	found, err := audit.Gapless(waitWhileBehind(ctx), dir, period, o)
	if err == nil && found.Code == record.CodeNoTrust {
		found.Basis += " Pass the genesis file with --genesis, or name a node with --api."
	}
	if err == nil {
		found.Basis += adviseOnSilence(&found.Verdict, o)
	}
	if err := v.show(printExportVerdict)(found, err); err != nil {
		return asUsage(err)
	}
	return resultError(found.Result)
}

// printExportVerdict lists the findings. Of those that many receipts share, it shows the first.
func printExportVerdict(out *printer, v *audit.ExportVerdict) {
	out.printf("%s: %s\n\n%s\n", v.Result, v.Summary, v.Basis)
	if len(v.Findings) > 0 {
		out.printf("\n")
	}
	for i, f := range v.Findings {
		isShared := f.IsPassedOn() && f.Code != record.CodeWithdrawn && f.Code != record.CodeReplaced
		if i == 0 || !isShared || f.Code != v.Findings[i-1].Code {
			out.printf("%s: %s\n", f.Code, f.Text)
		}
	}
}
