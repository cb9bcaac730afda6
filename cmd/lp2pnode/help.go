package main

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/store"
	"github.com/lp2pnode/lp2pnode/docs"
)

// addHelpCommands adds cobra's own commands, and gives them examples.
func addHelpCommands(root *cobra.Command) {
	root.InitDefaultHelpCmd()
	help, _, _ := root.Find([]string{"help"})
	help.GroupID, help.Example = "Help", "  lp2pnode help record"

	root.InitDefaultCompletionCmd()
	completion, _, _ := root.Find([]string{"completion"})
	completion.GroupID, completion.Example = "Help", "  source <(lp2pnode completion bash)"
	completion.Short = "Print a script that completes commands in your shell."
	for _, shell := range completion.Commands() {
		shell.Example = "  " + shell.CommandPath()
	}
}

// checkArgs makes cmd and its subcommands compare their arguments with their usage line:
// "send TO AMOUNT" takes two, "show [FILE]" at most one.
func checkArgs(cmd *cobra.Command) {
	for _, sub := range cmd.Commands() {
		checkArgs(sub)
	}
	if !cmd.Runnable() { // it only groups others
		cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	}
	if cmd.Args != nil {
		return
	}
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		want := strings.Fields(cmd.Use)[1:]
		switch {
		case len(args) > len(want):
			return unexpectedArg(cmd, args[len(want)])
		case len(args) < len(want) && !strings.HasPrefix(want[len(args)], "["):
			return usagef("%s is missing; see %s --help", want[len(args)], cmd.CommandPath())
		}
		return nil
	}
}

// unexpectedArg returns the error for an argument too many, with what the user may have meant.
func unexpectedArg(cmd *cobra.Command, arg string) error {
	var booleans, commands, nested []string
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" && (arg == "true" || arg == "false") {
			booleans = append(booleans, "--"+f.Name+"="+arg)
		}
	})
	for _, sub := range cmd.Commands() {
		commands = append(commands, sub.Name())
		if found, _, err := sub.Find([]string{arg}); err == nil && found != sub {
			nested = append(nested, found.CommandPath())
		}
	}
	path := cmd.CommandPath()
	switch advice := alternatives[strings.TrimPrefix(path+" "+arg, "lp2pnode ")]; {
	case len(booleans) > 0:
		return usagef("unexpected argument %q: write %s", arg, strings.Join(booleans, " or "))
	case advice != "":
		return usagef("unknown command %q: %s", arg, advice)
	case len(nested) > 0:
		return usagef("unknown command %q (did you mean %s?)", arg, strings.Join(nested, " or "))
	case len(commands) > 0:
		return usagef("unknown command %.60q%s; see %s --help", arg, didYouMean(arg, commands), path)
	case cmd.Flags().Lookup("file") != nil:
		return usagef("unexpected argument %.60q (did you mean --file %s?); see %s --help", arg, shellQuote(arg), path)
	}
	return usagef("unexpected argument %.60q; see %s --help", arg, path)
}

// alternatives says what to do instead of commands and flags that similar programs have.
var alternatives = map[string]string{
	"start":      "lp2pnode without a command starts a node",
	"daemon":     "lp2pnode without a command starts a node",
	"mine":       "lp2pnode without a command starts a node, which mines",
	"init":       "a node needs no preparation; start it with lp2pnode",
	"stop":       "press Ctrl-C in the terminal of the node, or run systemctl stop lp2pnode",
	"id":         "lp2pnode status shows the peer id",
	"info":       "lp2pnode status shows the state of the node",
	"logs":       "the node logs in its own terminal; for a service, run journalctl -u lp2pnode",
	"balance":    "lp2pnode account shows your balance",
	"wallet":     "lp2pnode key manages your keys, and lp2pnode account shows your balance",
	"connect":    "start the node with lp2pnode --bootstrap ADDRESS",
	"upgrade":    "stop the node, install the new release in the same way as the old one, and start it again",
	"update":     "stop the node, install the new release in the same way as the old one, and start it again",
	"uninstall":  "stop the node, and delete the program; your keys and the chain are in the directory that lp2pnode config shows as data-dir",
	"key delete": "lp2pnode key show NAME shows the file of the key; delete this file",
	"--port":     "--listen /ip4/0.0.0.0/tcp/PORT is for other nodes, and --api 127.0.0.1:PORT for the web page",
}

// flagError explains an error of pflag.
func flagError(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		flag, want := invalid.GetFlag(), ""
		switch flag.Value.Type() {
		case "duration":
			want = ": write for example 30s or 10m"
		case "uint64":
			want = ": write a whole number"
		}
		return usagef("--%s: invalid value %.60q%s; see %s --help", flag.Name, invalid.GetValue(), want, cmd.CommandPath())
	}
	similar := ""
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
		name := "--" + unknown.GetSpecifiedName()
		if _, err := strconv.Atoi(unknown.GetSpecifiedShortnames()); err == nil && strings.HasSuffix(cmd.Use, " AMOUNT") {
			return usagef("AMOUNT must be positive")
		}
		if advice := alternatives[name]; advice != "" {
			return usagef("%w: %s", err, advice)
		}
		similar = didYouMean(name, names)
	}
	return usagef("%w%s; see %s --help", err, similar, cmd.CommandPath())
}

// didYouMean returns " (did you mean NAME?)" for the name most similar to got, or "".
func didYouMean(got string, names []string) string {
	known := &cobra.Command{} // cobra compares names of commands only
	for _, name := range names {
		known.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	for known.SuggestionsMinimumDistance = 1; known.SuggestionsMinimumDistance <= 2; known.SuggestionsMinimumDistance++ {
		if similar := known.SuggestionsFor(got); len(similar) > 0 {
			return fmt.Sprintf(" (did you mean %s?)", similar[0])
		}
	}
	return ""
}

func newExplain(c *cli) *cobra.Command {
	return &cobra.Command{
		Use:   "explain MESSAGE",
		Short: "Explain an error message, and say what to do about it.",
		Long: `Explain a message of lp2pnode, a rule of the chain, or the reason why a peer was refused.
docs/errors.md has the whole list.`,
		Example: "  lp2pnode explain 'rule nonce: want 3, got 5'",
		Args:    cobra.ArbitraryArgs,
		RunE: func(_ *cobra.Command, args []string) error {
			message := strings.Join(args, " ")
			found, ok := docs.Find(message)
			switch {
			case message == "":
				return usagef("MESSAGE is missing; see lp2pnode explain --help")
			case !ok:
				return fmt.Errorf("docs/errors.md does not explain %.200q", message)
			}
			c.out.row("message", found.Message)
			c.out.row("why", found.Why)
			c.out.row("what to do", found.Do)
			return nil
		},
	}
}

// Builds that do not ask Git, such as releases and images, set these with
// -ldflags "-X main.release=0.1.0 -X main.releaseCommit=7040a4c… -X main.releaseDate=2026-12-17T12:00:00Z".
var release, releaseCommit, releaseDate string

// build describes how the program was built.
type build struct {
	Version  string `json:"version"`           // the release, or else the start of the commit, or devel
	Commit   string `json:"commit,omitempty"`  // of the Git clone
	Changed  bool   `json:"changed,omitempty"` // the clone had changes that were not committed
	Date     string `json:"date,omitempty"`    // of the release or commit, RFC 3339
	Go       string `json:"go"`
	Target   string `json:"target"`
	Protocol int    `json:"protocol"`
	Format   int    `json:"store_format"` // of the data directory
}

// thisBuild describes the running program.
func thisBuild() build {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = new(debug.BuildInfo)
	}
	return newBuild(info, release, releaseCommit, releaseDate)
}

// newBuild combines what Go knows of a build with the release, commit and date that the build set.
func newBuild(info *debug.BuildInfo, release, commit, date string) build {
	known := map[string]string{}
	for _, s := range info.Settings {
		known[s.Key] = s.Value
	}
	b := build{
		Commit: cmp.Or(commit, known["vcs.revision"]), Changed: known["vcs.modified"] == "true",
		Date: cmp.Or(date, known["vcs.time"]), Go: info.GoVersion, Target: known["GOOS"] + "/" + known["GOARCH"],
		Protocol: chain.Version, Format: store.CurrentFormat,
	}
	tag := strings.TrimPrefix(info.Main.Version, "v") // with a Git tag, or after go install MODULE@VERSION
	switch {
	case release != "":
		b.Version = strings.TrimPrefix(release, "v")
	case tag != "" && tag != "(devel)" && !strings.HasPrefix(tag, "0.0.0-"):
		b.Version = tag
	case b.Commit != "":
		b.Version = b.Commit[:min(len(b.Commit), 12)]
		if b.Changed {
			b.Version += "+changed"
		}
	default:
		b.Version = "devel"
	}
	return b
}

func newVersion(c *cli) *cobra.Command {
	return c.withJSON(&cobra.Command{
		Use:     "version",
		Short:   "Show the version of this program, and how it was built.",
		Example: "  lp2pnode version",
		RunE:    func(*cobra.Command, []string) error { return show(c, printBuild)(thisBuild(), nil) },
	})
}

func printBuild(out *printer, b build) {
	out.printf("lp2pnode %s\n", b.Version)
	if b.Changed {
		b.Commit += ", with changes"
	}
	if b.Commit != "" {
		out.row("commit", b.Commit)
	}
	if b.Date != "" {
		out.row("date", b.Date)
	}
	out.row("built with", b.Go)
	out.row("target", b.Target)
	out.row("protocol", b.Protocol)
	out.row("store format", b.Format)
}

// version returns the release or the commit that the program was built from, or "devel".
func version() string { return thisBuild().Version }

// persistentAgent begins the agent of a node that keeps its key on disk.
const persistentAgent = "lp2pnode/"

// agent returns the program, its version and the node's name, if it has one, for peers (protocol
// §8: at most 64 bytes).
func agent(program, name string) string {
	software := program + version()
	if name != "" {
		name = " " + name
	}
	return software[:min(len(software), 64-len(name))] + name
}
