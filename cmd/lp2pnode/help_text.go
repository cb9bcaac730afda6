package main

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/lp2pnode/lp2pnode/cmd/internal/manual"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/docs"
)

// The first help has only these commands and flags.
var (
	everydayCommands = []struct {
		heading string
		names   []string
	}{
		{"Run a network:", []string{"join", "status", "peers", "blocks", "miner", "open", "doctor", "lab"}},
		{"Pay with coins:", []string{"send", "account", "key"}},
		{"Keep records:", []string{"record", "verify", "find"}},
		{"Share a ledger:", []string{"found", "invite", "backup"}},
	}
	everydayFlags = []struct{ name, summary string }{
		{"bootstrap", "Join through the node at this multiaddr or host name."},
		{"mine", "Produce blocks. Pass --mine=false to only follow the chain."},
		{"data-dir", "Use the node key and chain in this directory."},
		{"ephemeral", "Keep everything in memory, and listen on free ports."},
		{"dev", "Run a development chain with funded keys."},
	}
)

// maxHelpWidth keeps the lines readable on a wide terminal.
const maxHelpWidth = 100

// helper writes help texts, wrapped to the terminal.
type helper struct {
	*cli
	root   *cobra.Command
	listed []*cobra.Command // the commands of root, in the order of their sections
}

// width is 0 if the output is no terminal. Then each paragraph and each flag stays on one line, for grep.
func (h *helper) width() int { return min(h.out.width(), maxHelpWidth) }

// show prints the help of a command. That of the root is short.
func (h *helper) show(cmd *cobra.Command, _ []string) {
	description := manual.Wrap(cmp.Or(cmd.Long, cmd.Short), h.width())
	if cmd == h.root { // Its examples show both forms of use, and the screen has no room to repeat them.
		h.print(append([]string{description, "Usage:\n" + cmd.Example}, h.everyday()...))
		return
	}
	parts := []string{description, usageLines(cmd)}
	if len(cmd.Aliases) > 0 {
		parts = append(parts, "Aliases:\n  "+cmd.NameAndAliases())
	}
	if cmd.Example != "" {
		parts = append(parts, "Examples:\n"+cmd.Example)
	}
	parts = append(parts, h.commandList("Commands:", cmd.Commands()))
	parts = append(parts, h.listedFlags(cmd)...)
	if cmd.HasAvailableSubCommands() {
		parts = append(parts, fmt.Sprintf("Use \"%s [command] --help\" for the help of a command.", cmd.CommandPath()))
	}
	h.print(parts)
}

func (h *helper) everyday() (parts []string) {
	for _, group := range everydayCommands {
		var commands []*cobra.Command
		for _, name := range group.names {
			commands = append(commands, h.listed[slices.IndexFunc(h.listed, func(cmd *cobra.Command) bool { return cmd.Name() == name })])
		}
		parts = append(parts, h.commandList(group.heading, commands))
	}
	var flags pflag.FlagSet // it keeps the order
	for _, everyday := range everydayFlags {
		f := *h.root.Flags().Lookup(everyday.name)
		f.Usage = everyday.summary
		f.DefValue = ""
		flags.AddFlag(&f)
	}
	return append(parts,
		"Flags of the node:\n"+h.flagUsages(&flags),
		"lp2pnode help all lists all commands and flags, lp2pnode help COMMAND explains\na command, and lp2pnode help manual lists the pages of the manual.")
}

// showAll prints every command under its heading, and every flag of the node.
func (h *helper) showAll() {
	added := slices.DeleteFunc(slices.Clone(h.root.Commands()), func(cmd *cobra.Command) bool { return slices.Contains(h.listed, cmd) })
	parts := []string{usageLines(h.root)}
	for _, group := range h.root.Groups() {
		members := slices.DeleteFunc(slices.Concat(h.listed, added), func(cmd *cobra.Command) bool { return cmd.GroupID != group.ID })
		parts = append(parts, h.commandList(group.Title, members))
	}
	h.root.InitDefaultHelpFlag()
	parts = append(parts, h.allFlags(h.root)...)
	h.print(append(parts,
		manual.Wrap("You can also set each flag of the node through an environment variable, such as LP2P_DATA_DIR, or in the --config file.", h.width()),
		manual.Wrap("If you are new, start with lp2pnode help first-network. To list all pages of the manual, run lp2pnode help manual.", h.width())))
}

func (h *helper) print(parts []string) {
	fmt.Fprintln(h.out, strings.Join(slices.DeleteFunc(parts, func(part string) bool { return part == "" }), "\n\n"))
}

func usageLines(cmd *cobra.Command) string {
	text := "Usage:\n  " + cmd.UseLine()
	if cmd.HasAvailableSubCommands() {
		text += "\n  " + cmd.CommandPath() + " [command]"
	}
	return text
}

// commandList returns the visible commands under a heading, or "" if there are none.
func (h *helper) commandList(heading string, commands []*cobra.Command) string {
	text := heading
	for _, cmd := range commands {
		if cmd.Hidden {
			continue
		}
		text += "\n" + screen.Wrap(fmt.Sprintf("  %-*s ", cmd.NamePadding(), cmd.Name()), cmd.Short, h.width())
	}
	return strings.TrimSuffix(text, heading)
}

// listedFlags returns the flags for the help of a command. Those that it leaves out are not hidden, so the man
// pages and completion have them.
func (h *helper) listedFlags(cmd *cobra.Command) []string {
	listed, isShort := listedSettings[cmd.CommandPath()]
	if !isShort {
		return h.allFlags(cmd)
	}
	isListed := func(f *pflag.Flag) bool {
		_, isSetting := h.settings.flags[f.Name]
		return !isSetting || slices.Contains(listed, f.Name)
	}
	return []string{
		h.flagList("Flags:", cmd, isListed),
		manual.Wrap("The command also accepts all other flags of a node, which lp2pnode run --help lists.", h.width()),
	}
}

func (h *helper) allFlags(cmd *cobra.Command) []string {
	isMining := func(f *pflag.Flag) bool { return slices.Contains(miningFlags, f.Name) }
	return []string{
		h.flagList("Flags:", cmd, func(f *pflag.Flag) bool { return !isMining(f) }),
		h.flagList("Flags for producing blocks, mining and fees:", cmd, isMining),
	}
}

// flagList returns the chosen flags of a command under a heading, or "" if there are none.
func (h *helper) flagList(heading string, cmd *cobra.Command, chosen func(*pflag.Flag) bool) string {
	var flags pflag.FlagSet // it keeps the order
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if chosen(f) {
			plain := *f
			plain.Value = struct{ pflag.Value }{f.Value} // Otherwise pflag adds "[=true|false]" to cobra's own flags.
			flags.AddFlag(&plain)
		}
	})
	if !flags.HasAvailableFlags() {
		return ""
	}
	return heading + "\n" + h.flagUsages(&flags)
}

// flagLabel matches what precedes the usage of a flag.
var flagLabel = regexp.MustCompile(`^ +-.*?  +`)

// flagUsages returns a labelled row for each flag.
func (h *helper) flagUsages(flags *pflag.FlagSet) string {
	rows := strings.Split(strings.TrimRight(flags.FlagUsages(), "\n"), "\n")
	for i, row := range rows {
		label := flagLabel.FindString(row)
		rows[i] = screen.Wrap(label, row[len(label):], h.width())
	}
	return strings.Join(rows, "\n")
}

// newCommand returns the command help. A command's name comes before a page's.
func (h *helper) newCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "help [TOPIC]",
		Short:   "Show the help of a command, or a page of the manual.",
		Long:    "Show the help of a command, or a page of the manual. The topic all lists every command, and the topic manual lists the pages.",
		Example: "  lp2pnode help record\n  lp2pnode help all\n  lp2pnode help verifying | less",
		GroupID: "Help",
		Args:    cobra.ArbitraryArgs,
		RunE:    func(_ *cobra.Command, args []string) error { return h.showTopic(args) },
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			return h.topics(args), cobra.ShellCompDirectiveNoFileComp
		},
	}
}

// topics returns the words that may follow help and some arguments.
func (h *helper) topics(args []string) (names []string) {
	if len(args) == 0 {
		names = append(manual.Topics(docs.Pages()), "all")
	}
	if cmd, rest, err := h.root.Find(args); err == nil && len(rest) == 0 {
		for _, sub := range cmd.Commands() {
			if !sub.Hidden {
				names = append(names, sub.Name())
			}
		}
	}
	return names
}

func (h *helper) showTopic(args []string) error {
	if cmd, _, _ := h.root.Find(args); len(args) == 0 || cmd != h.root {
		cmd.InitDefaultHelpFlag()
		return cmd.Help()
	}
	if args[0] == "all" {
		h.showAll()
		return nil
	}
	page, found := manual.Page(docs.Pages(), args[0], h.width())
	if !found {
		return usagef("there is no command or page %.60q%s; lp2pnode help all and lp2pnode help manual list them", args[0], didYouMean(args[0], h.topics(nil)))
	}
	_, err := fmt.Fprint(h.out, page)
	return err
}
