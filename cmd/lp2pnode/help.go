package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lp2pnode/lp2pnode/docs"
	"github.com/lp2pnode/lp2pnode/internal/input"
)

// addHelpCommands adds cobra's own commands, and gives them examples.
func addHelpCommands(root *cobra.Command) {
	root.InitDefaultHelpCmd()

	root.InitDefaultCompletionCmd()
	completion, _, _ := root.Find([]string{"completion"})
	completion.GroupID, completion.Example = "Help", "  source <(lp2pnode completion bash)"
	completion.Short = "Print a completion script for your shell."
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
	if cmd.Args == nil {
		cmd.Args = matchUsageLine
	}
}

func matchUsageLine(cmd *cobra.Command, args []string) error {
	want := strings.Fields(cmd.Use)[1:]
	switch {
	case len(args) > len(want):
		return unexpectedArg(cmd, args[len(want)])
	case len(args) < len(want) && !strings.HasPrefix(want[len(args)], "["):
		return usagef("%s is missing; see %s --help", want[len(args)], cmd.CommandPath())
	}
	return nil
}

// unexpectedArg returns the error for an argument too many, with what the user may have meant.
func unexpectedArg(cmd *cobra.Command, arg string) error {
	var booleans, commands, nested []string
	_, notBool := input.Bool(arg)
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" && notBool == nil {
			booleans = append(booleans, "--"+f.Name+"="+arg)
		}
	})
	for _, sub := range cmd.Commands() {
		if sub.Hidden {
			continue
		}
		commands = append(commands, sub.Name())
		if found, _, err := sub.Find([]string{arg}); err == nil && found != sub && !found.Hidden {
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
	"start":       "lp2pnode without a command starts a node",
	"daemon":      "lp2pnode without a command starts a node",
	"mine":        "lp2pnode without a command starts a node, which mines; lp2pnode miner shows that miner, and lp2pnode chain mine mines blocks on demand",
	"miner stop":  "lp2pnode miner pause stops the mining of a running node",
	"miner start": "lp2pnode miner resume ends a pause; a node with --mine=false needs a restart without that flag",
	"pay":         "lp2pnode send TO AMOUNT pays an account",
	"mempool":     "lp2pnode pool shows the transactions that wait for a block",
	"init":        "a node needs no preparation; start it with lp2pnode",
	"stop":        "press Ctrl-C in the terminal of the node, or run systemctl stop lp2pnode",
	"id":          "lp2pnode status shows the peer id at the end of the address",
	"info":        "lp2pnode status shows the state of the node",
	"logs":        "the node logs in its own terminal; for a service, run journalctl -u lp2pnode",
	"balance":     "lp2pnode account shows your balance",
	"wallet":      "lp2pnode key manages your keys, and lp2pnode account shows your balance",
	"connect":     "run lp2pnode peers connect ADDRESS, or start the node with lp2pnode --bootstrap ADDRESS",
	"upgrade":     "stop the node, install the new release in the same way as the old one, and start it again",
	"update":      "stop the node, install the new release in the same way as the old one, and start it again",
	"uninstall":   "stop the node, and delete the program; your keys and the chain are in the directory that lp2pnode config shows as data-dir",
	"key delete":  "lp2pnode key show NAME shows the file of the key; delete this file",
	"--port":      "--listen /ip4/0.0.0.0/tcp/PORT is for other nodes, and --api 127.0.0.1:PORT for the web UI",
}

// flagError explains an error of pflag.
func flagError(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		flag, want := invalid.GetFlag(), ": "+invalid.Unwrap().Error()
		switch flag.Value.Type() {
		case "duration":
			want = ": write for example 30s, 10m or 7d"
		case "uint64", "int":
			want = ": write a whole number"
		case "bool":
			want = ": write true or false"
		}
		return usagef("--%s: invalid value %.60q%s; see %s --help", flag.Name, invalid.GetValue(), want, cmd.CommandPath())
	}
	similar := ""
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		name := "--" + unknown.GetSpecifiedName()
		if _, err := strconv.Atoi(unknown.GetSpecifiedShortnames()); err == nil && strings.HasSuffix(cmd.Use, " AMOUNT") {
			return usagef("AMOUNT must be positive")
		}
		if advice := alternatives[name]; advice != "" {
			return usagef("%w: %s", err, advice)
		}
		similar = similarFlag(cmd, name)
	}
	return usagef("%w%s; see %s --help", err, similar, cmd.CommandPath())
}

// similarFlag is didYouMean for the flags of a command. It gives no hint rather than one for a flag with another meaning.
func similarFlag(cmd *cobra.Command, got string) string {
	const shortFlag = len("--name")
	var own, settings []string
	hasOwnValues := false
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		_, isSetting := f.Value.(*flagValue)
		switch {
		case f.Hidden:
		case isSetting || f.Name == "config":
			settings = append(settings, "--"+f.Name)
		default:
			own = append(own, "--"+f.Name)
			hasOwnValues = hasOwnValues || f.NoOptDefVal == ""
		}
	})
	if hasOwnValues { // The first word of a setting, such as "data", may then be the user's name for one of those values.
		settings = slices.DeleteFunc(settings, func(name string) bool { return strings.HasPrefix(name, got+"-") })
	}
	names := slices.Concat(settings, own)
	if len(got) > shortFlag {
		return didYouMean(got, names)
	}
	// Two edits turn a short word into another word, unless they only swap letters.
	letters := func(name string) []byte { return slices.Sorted(slices.Values([]byte(name))) }
	swapped := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !slices.Equal(letters(name), letters(got)) })
	return cmp.Or(suggest(got, names, 1), suggest(got, swapped, 2))
}

// didYouMean returns " (did you mean NAME?)" for the name most similar to got, or "".
func didYouMean(got string, names []string) string {
	return cmp.Or(suggest(got, names, 1), suggest(got, names, 2))
}

// suggest returns " (did you mean NAME?)" for a name that begins with got or is at most some edits away from it, or "".
func suggest(got string, names []string, edits int) string {
	known := &cobra.Command{SuggestionsMinimumDistance: edits} // cobra compares names of commands only
	for _, name := range names {
		known.AddCommand(&cobra.Command{Use: name, Run: func(*cobra.Command, []string) {}})
	}
	if similar := known.SuggestionsFor(got); len(similar) > 0 {
		return fmt.Sprintf(" (did you mean %s?)", similar[0])
	}
	return ""
}

func newExplain(c *cli) *cobra.Command {
	return c.withJSON(&cobra.Command{
		Use:     "explain MESSAGE",
		Short:   "Explain an error message, and say what to do about it.",
		Long:    "Explain a message from lp2pnode, a consensus rule, or the reason why a peer was refused.",
		Example: "  lp2pnode explain 'rule nonce: want 3, got 5'",
		Args:    cobra.ArbitraryArgs,
		RunE: func(_ *cobra.Command, args []string) error {
			message := strings.Join(args, " ")
			found, ok := docs.Find(message)
			switch {
			case message == "":
				return usagef("MESSAGE is missing; see lp2pnode explain --help")
			case !ok:
				return fmt.Errorf("the list of errors does not have %.200q (see lp2pnode help errors, or lp2pnode help health for the "+
					"codes of status and doctor, or lp2pnode help verdicts for those of verify)", message)
			}
			return c.show(func(out *printer, _ any) {
				out.row("message", found.Message)
				out.row("why", found.Why)
				out.row("what to do", found.Do)
			})(map[string]string{"message": found.Message, "why": found.Why, "fix": found.Do}, nil)
		},
	})
}
