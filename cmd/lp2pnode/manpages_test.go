package main

// The generator of the man pages is a test, so that its Markdown renderer stays out of the program.
// deploy/release/build.sh runs it with -man.

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"
)

var (
	manDir     = flag.String("man", "", "keep the man pages in this `directory`")
	manVersion = flag.String("man-version", "devel", "the `version` in the footer of the man pages")
)

// manExitStatus is a section of every page, and manFiles are further sections of lp2pnode(1). Both are roff.
const (
	manExitStatus = `.SH EXIT STATUS
.TP
0
The command succeeded.
.TP
1
The command failed.
.TP
2
The command line, the environment or a file has to be corrected before another attempt.
.TP
130
The command was interrupted.
`
	manFiles = `.SH ENVIRONMENT
Every setting of the node is also an environment variable, such as LP2P_DATA_DIR for \-\-data\-dir.
A flag overrides the variable, and the variable overrides the configuration file.
.SH FILES
.TP
.I ~/.local/share/lp2pnode
The default data directory, with the chain, the genesis file and the keys.
.TP
.I /var/lib/lp2pnode
The data directory of the systemd service.
.TP
.I /etc/default/lp2pnode
The environment of the systemd service.
.TP
.I /usr/share/doc/lp2pnode/docs
The manual, if lp2pnode was installed from a package. The program shows the same pages with lp2pnode help TOPIC.
`
)

func TestEveryCommandHasAManPage(t *testing.T) {
	dir := cmp.Or(*manDir, t.TempDir())
	t.Setenv("HOME", "~") // the default of --data-dir must not name the home of whoever builds the release
	t.Setenv("USERPROFILE", "~")
	newTree := func() *cobra.Command { return newRoot(newCLI([]string{"HOME=~"}, nil, io.Discard, io.Discard)) }
	for _, cmd := range documentedCommands(newTree()) {
		// Commands share flags, and manPage changes them, so each page gets a tree of its own.
		same, _, err := newTree().Find(strings.Fields(cmd.CommandPath())[1:])
		if err != nil {
			t.Fatal(err)
		}
		page, err := manPage(same)
		if err != nil {
			t.Fatal(err)
		}
		checkManPage(t, cmd, page)
		name := strings.ReplaceAll(cmd.CommandPath(), " ", "-") + ".1"
		if err := os.WriteFile(filepath.Join(dir, name), []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// checkManPage checks that a page has every word of the command's help, which Markdown could have taken for markup.
func checkManPage(t *testing.T, cmd *cobra.Command, page string) {
	t.Helper()
	text := strings.NewReplacer(`\\`, `\`, `\&`, "", `\-`, "-").Replace(page)
	help := []string{cmd.Use, cmd.Short, cmd.Long, cmd.Example, "SYNOPSIS DESCRIPTION EXIT"}
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			value, usage := pflag.UnquoteUsage(f)
			help = append(help, "--"+f.Name, value, usage)
		}
	})
	for word := range strings.FieldsSeq(strings.Join(help, " ")) {
		if word != "####" && !strings.Contains(text, word) {
			t.Errorf("the man page of %s lacks %q", cmd.CommandPath(), word)
		}
	}
}

// documentedCommands returns cmd and the commands below it that are not hidden.
func documentedCommands(cmd *cobra.Command) []*cobra.Command {
	all := []*cobra.Command{cmd}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			all = append(all, documentedCommands(sub)...)
		}
	}
	return all
}

// manPage returns the man page of cmd. Cobra reads help texts as Markdown, so manPage rewrites those of cmd first.
func manPage(cmd *cobra.Command) (string, error) {
	cmd.DisableAutoGenTag = true
	cmd.Long = asMarkdown(cmp.Or(cmd.Long, cmd.Short))
	if cmd.HasAvailableSubCommands() {
		cmd.Long += "\n\n# COMMANDS\n"
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			cmd.Long += fmt.Sprintf("**%s**\n\t%s\n\n", sub.Name(), escapeMarkdown(sub.Short))
		}
	}
	cmd.Example = regexp.MustCompile(`(?m)^  `).ReplaceAllString(cmd.Example, "")
	cmd.InitDefaultHelpFlag()
	cmd.Flags().VisitAll(nameValue)

	var page strings.Builder
	header := &doc.GenManHeader{Source: "lp2pnode " + *manVersion, Manual: "lp2pnode manual"}
	if err := doc.GenMan(cmd, header, &page); err != nil {
		return "", err
	}
	sections := manExitStatus
	if !cmd.HasParent() {
		sections += manFiles
	}
	// Cobra writes only the month, which mandoc does not accept as a date.
	return strings.NewReplacer(
		".SH SEE ALSO", sections+".SH SEE ALSO", header.Date.Format(`"Jan 2006"`), header.Date.Format(`"2006-01-02"`),
	).Replace(manItem.ReplaceAllString(page.String(), ".TP\n$1\n")), nil
}

// manItem matches the start of a flag or a command in a list. Cobra only puts a tab before its
// description, whereas man pages indent the whole description.
var manItem = regexp.MustCompile(`(?m)^(?:\.PP\n)?(\\fB.*)\n\t`)

// nameValue makes a flag appear as "--api=HOST:PORT" with its default in the text, as in the help.
// Cobra would print the default in place of the value's name.
func nameValue(f *pflag.Flag) {
	name, usage := pflag.UnquoteUsage(f)
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		usage += " (default " + f.DefValue + ")"
	}
	f.Usage = escapeMarkdown(usage)
	f.DefValue = escapeMarkdown(cmp.Or(name, "true|false"))
	f.Value = unquotedValue{f.Value}
}

// unquotedValue hides that a flag is a string, whose value cobra would put into quotes.
type unquotedValue struct{ pflag.Value }

func (unquotedValue) Type() string { return "" }

// asMarkdown returns a help text as Markdown in which indented lines keep their layout.
func asMarkdown(help string) string {
	var text strings.Builder
	inBlock := false
	for line := range strings.SplitSeq(help, "\n") {
		line = strings.TrimPrefix(line, "#### ") // the help of cobra's completion command has headings
		if indented := strings.IndexAny(line, " \t") == 0; indented != inBlock {
			inBlock = indented
			text.WriteString("\n")
		}
		if inBlock {
			text.WriteString("    " + strings.TrimPrefix(line, "\t") + "\n")
		} else {
			text.WriteString(escapeMarkdown(line) + "\n")
		}
	}
	return text.String()
}

var markup = regexp.MustCompile("[\\\\`*_\\[\\]<>#|&~:]|^[-+]")

func escapeMarkdown(text string) string { return markup.ReplaceAllString(text, `\$0`) }
