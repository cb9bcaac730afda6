package main

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// miningFlags stand under a heading of their own in the main help.
var miningFlags = []string{
	"mine", "mine-empty", "mine-heartbeat", "mine-alone", "miner-address", "miner-threads", "max-hashrate", "block-data", "min-fee", "free-rate",
}

// manualPages has the page in docs that explains a command further.
var manualPages = map[string]string{
	"record": "recording", "verify": "verifying", "receipt": "verifying", "find": "history", "history": "history", "records": "history",
	"withdraw": "history", "serve": "serve", "checkpoint": "witnesses", "key": "keys", "open": "page",
	"found": "consortium", "join": "networks", "invite": "networks", "member": "networks", "token": "access", "doctor": "monitoring",
	"writer": "organisations", "organisation": "organisations", "approve": "validators", "validator": "validators",
	"config": "configuration", "genesis": "by-hand", "backup": "backup", "restore": "backup", "chain": "backup", "ban": "defence",
	"pool": "consensus", "lab": "classroom", "explain": "errors",
}

// addSections adds the commands to root, under the headings and in the order of the main help.
func addSections(c *cli, root *cobra.Command) {
	var listed []*cobra.Command
	section := func(title string, commands ...func(*cli) *cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, newCommand := range commands {
			cmd := newCommand(c)
			cmd.GroupID = title
			if page, ok := manualPages[cmd.Name()]; ok {
				cmd.Long = cmp.Or(cmd.Long, cmd.Short) + "\n\nManual: docs/" + page + ".md"
			}
			root.AddCommand(cmd)
			listed = append(listed, cmd)
		}
	}
	section("Keep records", newRecord, newVerify, newFind, newRecords, newHistory, newWithdraw, newReceipt, newServe, newCheckpoint, newKey, newOpen)
	section("Run a ledger", newFound, newJoin, newRun, newStatus, newDoctor, newInvite, newMember, newToken)
	section("Organisations and validators", newWriter, newApprove, newOrganisation, newValidator)
	section("Maintain", newConfig, newGenesis, newBackup, newRestore, newChain, newBan)
	section("Look inside", newTx, newBlock, newBlocks, newWatch, newPool, newPeers)
	section("Coins, mining and forks", newAccount, newSend, newForks, newLab)
	section("Help", newExplain, newVersion)

	usual := root.UsageFunc() // cobra sorts commands by name, and has one heading for all flags
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		if cmd != root {
			return usual(cmd)
		}
		_, err := io.WriteString(cmd.OutOrStderr(), mainUsage(root, listed))
		return err
	})
}

// mainUsage returns the main help below its description. Commands that cobra has added follow the listed ones.
func mainUsage(root *cobra.Command, listed []*cobra.Command) string {
	var text strings.Builder
	fmt.Fprintf(&text, "Usage:\n  lp2pnode [flags]\n  lp2pnode [command]\n\nExamples:\n%s\n", root.Example)
	added := slices.DeleteFunc(slices.Clone(root.Commands()), func(cmd *cobra.Command) bool { return slices.Contains(listed, cmd) })
	for _, group := range root.Groups() {
		fmt.Fprintf(&text, "\n%s\n", group.Title)
		for _, cmd := range slices.Concat(listed, added) {
			if cmd.GroupID == group.ID {
				fmt.Fprintf(&text, "  %-*s %s\n", cmd.NamePadding(), cmd.Name(), cmd.Short)
			}
		}
	}
	var general, mining pflag.FlagSet // they keep the order
	root.Flags().VisitAll(func(f *pflag.Flag) {
		if slices.Contains(miningFlags, f.Name) {
			mining.AddFlag(f)
		} else {
			general.AddFlag(f)
		}
	})
	fmt.Fprintf(&text, "\nFlags:\n%s\nFlags for making blocks, mining and fees:\n%s", general.FlagUsages(), mining.FlagUsages())
	return text.String() + "\nUse \"lp2pnode [command] --help\" for more information about a command.\n"
}
