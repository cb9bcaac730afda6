package main

import (
	"context"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/cmd/internal/audit"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const aboutTrim = `Copy a log's receipt file, leaving out the trailing lines that have no receipt. This is useful when
the key has been revoked, so that those lines will never get one. The command does not need a node,
and does not modify FILE.

With --file and --file-out, it also copies the proved lines of the log, and the links between that
log and its series. Together, the copies verify as VALID, so you can give them to an auditor while
record --follow keeps running.`

func newTrim(c *cli) *cobra.Command {
	var from, to audit.Pair
	cmd := &cobra.Command{
		Use:     "trim FILE",
		Short:   "Copy a log's receipt file without the trailing lines that have no receipt.",
		Long:    aboutTrim,
		Example: "  lp2pnode receipt trim app.jsonl --out proved.jsonl\n  lp2pnode receipt trim app.jsonl --out audit.jsonl --file app.log --file-out audit.log",
		RunE: func(cmd *cobra.Command, args []string) error {
			from.Receipt = args[0]
			if err := refuseEmpty(cmd, "file", "file-out"); err != nil {
				return err
			}
			if to.Receipt == "" {
				return usagef("--out is missing: pass a new file for the copy")
			} else if err := safefile.Check(to.Receipt); err != nil {
				return usagef("--out: %w", err)
			}
			if from.Log != "" || to.Log != "" {
				return c.handOver(cmd.Context(), from, to)
			}
			var lines uint64
			if err := safefile.ReadersOf(from.Receipt, to.Receipt).WriteFunc(to.Receipt, func(w io.Writer) (err error) {
				lines, err = archive.Trim(cmd.Context(), w, from.Receipt)
				return err
			}); err != nil {
				return itemError(err)
			}
			return c.showf(map[string]any{"file": to.Receipt, "lines": lines}, "wrote %s, which proves the log up to line %d\n", to.Receipt, lines)
		},
	}
	cmd.Flags().StringVar(&to.Receipt, "out", "", "Write the trimmed receipt file to this new `FILE`.")
	cmd.Flags().StringVar(&from.Log, "file", "", "Also copy the proved lines of this log `FILE`, which may be compressed.")
	cmd.Flags().StringVar(&to.Log, "file-out", "", "Write the proved lines of the log to this new `FILE`.")
	return c.withJSON(cmd)
}

// handOver is receipt trim --file.
func (c *cli) handOver(ctx context.Context, from, to audit.Pair) error {
	links := loglink.FileName(to.Receipt)
	switch copied := filepath.Clean(to.Log); {
	case from.Log == "":
		return usagef("--file is missing: pass the log to copy")
	case to.Log == "":
		return usagef("--file-out is missing: pass a new file for the copy of the log")
	case copied == filepath.Clean(to.Receipt) || copied == filepath.Clean(links):
		return usagef("--file-out: %s is needed for the receipts: choose another name", to.Log)
	}
	if err := safefile.Check(to.Log); err != nil {
		return usagef("--file-out: %w", err)
	} else if err := safefile.Check(links); err != nil {
		return usagef("--out: the links of the log go beside it, but %w", err)
	}
	h, err := audit.HandOver(ctx, from, to)
	if err != nil {
		return itemError(err)
	}
	answer, also := map[string]any{"file": to.Receipt, "log": to.Log, "lines": h.Lines}, ""
	if h.Links != "" {
		answer["links"], also = h.Links, ", and its links to "+h.Links
	}
	return c.showf(answer, "wrote the log up to line %d to %s, its receipts to %s%s\nEverybody who has the genesis file of the chain, or a node, can check the copies:\n\n    lp2pnode verify %s --file %s --genesis FILE%s\n",
		h.Lines, to.Log, to.Receipt, also, pathArgument(to.Receipt), pathArgument(to.Log), recoveryFlags(h.Recoveries))
}
