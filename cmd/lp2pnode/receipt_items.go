package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/internal/records/receiptfile"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

const aboutItems = `

FILE is the receipt file of an archive or a log. ITEM is a file's path within the recorded
directory, or a line number. The command does not need a node.

FILE may also be a folder of versions written by record --receipts. A file's proof then comes from
the first version that has its most recently recorded content, while lp2pnode receipt erase changes
all versions.`

func newExtract(c *cli) *cobra.Command {
	var out string
	cmd := &cobra.Command{
		Use:     "extract FILE ITEM",
		Short:   "Extract a proof for one file of an archive or one line of a log.",
		Long:    "Extract a proof for one file of an archive or one line of a log. The proof is a small receipt that\nlp2pnode verify accepts, and it reveals no other item." + aboutItems,
		Example: "  lp2pnode receipt extract archive.jsonl 2025/report.pdf --out report.json\n  lp2pnode receipt extract app.jsonl 1207",
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := safefile.Check(out); out != "" && err != nil {
				return usagef("--out: %w", err)
			}
			from, err := c.firstVersion(cmd.Context(), args[0], args[1])
			if err != nil {
				return itemError(err)
			}
			proof, err := archive.Extract(cmd.Context(), from, args[1])
			if err != nil {
				proof, err = c.salvageLine(cmd.Context(), args[0], args[1], err)
			}
			if err != nil {
				return itemError(err)
			}
			c.warnOfShorterForm(from, args[1], proof)
			if out == "" {
				_, err := c.out.Write(append(proof, '\n'))
				return err
			}
			if err := accessOfCopy(from, out).Write(out, proof); err != nil {
				return err
			}
			return c.showf(map[string]string{"file": out, "item": args[1], "receipt_file": from}, "wrote %s\n", out)
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "Write the proof to this new `FILE` instead of standard output.")
	return c.withJSON(cmd)
}

// accessOfCopy returns who may read a new file with a receipt that was taken from source.
func accessOfCopy(source, target string) safefile.Access {
	if source == "-" {
		source = os.Stdin.Name()
	}
	return safefile.ReadersOf(source, target)
}

// accessOfAnswers returns who may read a new file with what a node has answered.
func accessOfAnswers(node *client.Client) safefile.Access {
	return safefile.PublicUnless(node.IsPrivate())
}

// warnOfShorterForm names the reservation of a line that its proof cannot carry.
func (c *cli) warnOfShorterForm(receiptFile, line string, proof []byte) {
	var repeats bool
	file, err := os.Open(receiptFile)
	if err == nil {
		defer file.Close()
		repeats, err = receiptfile.RepeatsLine(file, proof)
	}
	if err != nil {
		fmt.Fprintf(c.err, "warning: cannot tell whether item %s was first recorded in a shorter form: %s\n", printable(line), printable(oneLine(err)))
	} else if repeats {
		fmt.Fprintf(c.err, "warning: line %s was recorded again after it had become longer. The proof has only the longer form, and its verdict includes this warning only if a node is asked.\n", printable(line))
	}
}

// firstVersion returns the receipt file of a folder that gives a file its date, and any other path as it is.
func (c *cli) firstVersion(ctx context.Context, path, item string) (string, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return path, nil
	}
	first, err := archive.FirstVersion(ctx, path, item, func(why error) {
		fmt.Fprintf(c.err, "warning: the proof may have a later date or an earlier content, because %s\n", printable(oneLine(why)))
	})
	if err == nil {
		fmt.Fprintf(c.err, "The file came into the archive with %s.\n", printable(first))
	}
	return first, err
}

func newErase(c *cli) *cobra.Command {
	return c.withJSON(&cobra.Command{
		Use:   "erase FILE ITEM...",
		Short: "Erase files or lines from the receipt file of an archive or a log.",
		Long: `Erase files or lines from the receipt file of an archive or a log. Only a salted hash of each erased
item remains, so the other items can still be verified. Erasing cannot be undone, and does not
affect copies of FILE, the recorded directory or the log itself.` + aboutItems,
		Example: "  lp2pnode receipt erase archive.jsonl staff/2019.csv\n  lp2pnode receipt erase app.jsonl 1207 1208",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) < 2 {
				return usagef("%s is missing; see lp2pnode receipt erase --help", []string{"FILE", "ITEM"}[len(args)])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := archive.Erase(cmd.Context(), args[0], args[1:]...); err != nil {
				return itemError(err)
			}
			return c.showf(map[string]any{"file": args[0], "erased": args[1:]},
				"erased %s from %s\nRemove an erased file from its directory. In a log, replace the text of an erased line, but keep the line.\nTo verify that directory or log, pass --accept erased.\n", count(len(args)-1, "item"), args[0])
		},
	})
}

func itemError(err error) error {
	if errors.Is(err, archive.ErrNoItem) || errors.Is(err, archive.ErrNoVersion) || errors.Is(err, fs.ErrNotExist) {
		return asUsage(err)
	}
	return err
}
