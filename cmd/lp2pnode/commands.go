package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lp2pnode/lp2pnode/docs"
)

// newRoot returns the command line.
func newRoot(t *terminal) *cobra.Command {
	s := newSettings(t)
	root := &cobra.Command{
		Use:   "lp2pnode",
		Short: "Run a node of a shared, tamper-evident ledger.",
		Long: `lp2pnode keeps one append-only ledger together with the other nodes of its chain.

Without a command it runs a node. The node finds others on the local network, mines, and
keeps the chain in your data directory. Every setting is a flag, a variable such as
LP2P_MINE, or a key in the --config file.`,
		Example:       "  lp2pnode\n  lp2pnode --bootstrap /dns4/ledger.example.org/tcp/9470\n  lp2pnode status",
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE:          func(cmd *cobra.Command, _ []string) error { return runNode(cmd.Context(), t, s) },
	}
	root.SetFlagErrorFunc(flagError)
	s.addFlags(root.Flags())
	showVersion := root.Flags().BoolP("version", "v", false, "Show the version of this program.")
	runCmd := &cobra.Command{
		Use:     "run",
		Short:   "Run a node, as lp2pnode does without a command.",
		Example: "  lp2pnode run --mine=false",
		RunE:    root.RunE,
	}
	s.addFlags(runCmd.Flags())
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if *showVersion { // cobra's SetVersionTemplate would keep the linker from dropping unused methods
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "lp2pnode", version())
			return err
		}
		return runCmd.RunE(cmd, args)
	}
	root.AddCommand(
		runCmd, newLab(t, s), newOpen(t, s), newWatch(t, s), newForks(t, s),
		newStatus(t, s), newBlocks(t, s), newBlock(t, s), newPeers(t, s), newBan(t, s), newInvite(t, s), newJoin(t, s), newMember(t, s),
		newSend(t, s), newRecord(t, s), newTx(t, s), newAccount(t, s), newPool(t, s),
		newReceipt(t, s), newVerify(t, s),
		newChain(t, s), newBackup(t, s), newRestore(t, s),
		newKey(t, s), newGenesis(t), newValidator(t, s), newConfig(t, s), newDoctor(t, s), newExplain(t), newVersion(t),
	)
	checkArgs(root)
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	groupCommands(root)
	return root
}

// groupCommands orders the commands in the help of root.
func groupCommands(root *cobra.Command) {
	for _, group := range []struct{ title, names string }{
		{"Run", "run join invite member open doctor lab"},
		{"Look", "status watch blocks block forks peers pool tx account"},
		{"Record", "record receipt verify send"},
		{"Keys", "key"},
		{"Maintain", "config genesis validator backup restore chain ban"},
		{"Help", "explain version completion help"},
	} {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title + ":"})
		for _, cmd := range root.Commands() {
			if slices.Contains(strings.Fields(group.names), cmd.Name()) {
				cmd.GroupID = group.title
			}
			// cobra gives its own commands no examples.
			switch cmd.Name() {
			case "help":
				cmd.Example = "  lp2pnode help record"
			case "completion":
				cmd.Short, cmd.Example = "Print a script that completes commands in your shell.", "  source <(lp2pnode completion bash)"
				for _, shell := range cmd.Commands() {
					shell.Example = "  " + shell.CommandPath()
				}
			}
		}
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
		if len(args) > len(want) {
			if advice := booleanValue(cmd, args[len(want)]); advice != "" {
				return usagef("unexpected argument %q: write %s", args[len(want)], advice)
			}
		}
		advice := ""
		if cmd.HasSubCommands() && len(args) > 0 {
			advice = elsewhere[strings.TrimPrefix(cmd.CommandPath()+" "+args[0], "lp2pnode ")]
		}
		switch {
		case advice != "":
			return usagef("unknown command %q: %s", args[0], advice)
		case cmd.HasSubCommands() && len(args) > 0:
			return usagef("unknown command %.60q%s; see %s --help", args[0], didYouMean(args[0], commandNames(cmd)), cmd.CommandPath())
		case len(args) > len(want) && cmd.Flags().Lookup("file") != nil:
			return usagef("unexpected argument %.60q (did you mean --file %s?); see %s --help", args[len(want)], shellWord(args[len(want)]), cmd.CommandPath())
		case len(args) > len(want):
			return usagef("unexpected argument %.60q; see %s --help", args[len(want)], cmd.CommandPath())
		case len(args) < len(want) && !strings.HasPrefix(want[len(args)], "["):
			return usagef("%s is missing; see %s --help", want[len(args)], cmd.CommandPath())
		}
		return nil
	}
}

// booleanValue returns how to write an argument that is meant as the value of a boolean flag,
// such as --mine=false for --mine false, or "".
func booleanValue(cmd *cobra.Command, arg string) string {
	if arg != "true" && arg != "false" {
		return ""
	}
	var flags []string
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.Value.Type() == "bool" {
			flags = append(flags, "--"+f.Name+"="+arg)
		}
	})
	return strings.Join(flags, " or ")
}

// elsewhere says what to do instead of commands and flags that similar programs have.
var elsewhere = map[string]string{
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

func commandNames(of *cobra.Command) []string {
	var names []string
	for _, c := range of.Commands() {
		names = append(names, c.Name())
	}
	return names
}

// flagError explains an error of pflag.
func flagError(cmd *cobra.Command, err error) error {
	if invalid := new(pflag.InvalidValueError); errors.As(err, &invalid) {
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
	if unknown := new(pflag.NotExistError); errors.As(err, &unknown) {
		var names []string
		cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, "--"+f.Name) })
		name := "--" + unknown.GetSpecifiedName()
		if _, err := strconv.Atoi(unknown.GetSpecifiedShortnames()); err == nil && strings.HasSuffix(cmd.Use, " AMOUNT") {
			return usagef("AMOUNT must be positive")
		}
		if advice := elsewhere[name]; advice != "" {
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

func newExplain(t *terminal) *cobra.Command {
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
			table := newTable(t.out)
			table.row("message", found.Message)
			table.row("why", found.Why)
			table.row("what to do", found.Do)
			return table.flush()
		},
	}
}
