package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/internal/records/recordkind"
	"github.com/lp2pnode/lp2pnode/internal/safefile"
)

// Nobody can remove a record, so the commands look for the usual slips of a shell script before they send it.

// checkSwallowedFlags notices a flag that has become the value of another, because a variable between
// the two was empty. A text may really be the name of a flag, so that gets only a warning.
func (c *cli) checkSwallowedFlags(cmd *cobra.Command) error {
	for _, name := range []string{"subject", "text", "reason", "data"} {
		f := cmd.Flags().Lookup(name)
		if f == nil {
			continue
		}
		other, isFlag := strings.CutPrefix(f.Value.String(), "--")
		other, _, _ = strings.Cut(other, "=")
		if !isFlag || cmd.Flags().Lookup(other) == nil {
			continue
		}
		slip := fmt.Sprintf("--%s has taken the flag --%s as its value: check whether a variable is empty, and put it in quotes", name, other)
		if name == "subject" {
			return usagef("%s", slip)
		}
		fmt.Fprintln(c.err, "warning: "+slip)
	}
	return nil
}

// checkSlips refuses or warns of a command line of record that probably does not say what its author meant.
func (r *recorder) checkSlips(cmd *cobra.Command, q *recordRequest) error {
	if cmd.Flags().Changed("receipt") && r.receipt == "" && r.batch.receipts == "" {
		if q.kind == recordkind.Files && q.Paths == nil {
			return usagef("--receipt is empty, so the name of each file of %s would become public: pass the receipt file of the archive, or leave out --receipt", q.Path)
		}
		fmt.Fprintln(r.err, "warning: --receipt is empty, so the command writes no receipt")
	}
	if why := doubtAboutText(q.Text); why != "" {
		fmt.Fprintln(r.err, "warning: "+why)
	}
	return nil
}

// doubtAboutText returns why the value of --text may not be the text that was meant, or "".
func doubtAboutText(text string) string {
	switch name := strings.TrimPrefix(text, "@"); {
	case text == "":
		return ""
	case strings.TrimSpace(text) == "":
		return "the text has only white space: check whether a variable is empty"
	case name == "-":
		return fmt.Sprintf("the text is %q itself, not standard input: to record that, run lp2pnode record -", text)
	case isFileName(name):
		return fmt.Sprintf("the text is the name %q, not that file: to record the file, run lp2pnode record %s", text, printable(pathArgument(name)))
	}
	return ""
}

func isFileName(text string) bool {
	info, err := os.Stat(text)
	return err == nil && safefile.IsFile(info.Mode())
}
