package main

import (
	"cmp"

	"github.com/spf13/cobra"
)

// miningFlags stand under a heading of their own in the help.
var miningFlags = []string{
	"mine", "mine-empty", "mine-heartbeat", "mine-alone", "miner-address", "miner-threads", "max-hashrate", "block-data", "min-fee", "free-rate",
}

// listedSettings has the commands that accept every setting of the node, with those that their help lists.
var listedSettings = map[string][]string{
	"lp2pnode found":  {"data-dir", "api", "listen", "announce", "node-key-agent", "predecessor"},
	"lp2pnode join":   {"data-dir", "api", "listen", "announce", "node-key-agent", "predecessor", "genesis", "ephemeral"},
	"lp2pnode doctor": {"data-dir", "api", "bootstrap"},
	"lp2pnode config": {"data-dir"},
}

// manualPages has the page in docs that explains a command further.
var manualPages = map[string]string{
	"record": "recording", "verify": "verifying", "receipt": "verifying", "find": "searching", "history": "searching", "records": "searching",
	"withdraw": "searching", "serve": "gateway", "checkpoint": "witnesses", "key": "keys", "open": "web-ui",
	"found": "consortium", "join": "networks", "invite": "networks", "member": "networks", "token": "access", "doctor": "monitoring",
	"writer": "organisations", "organisation": "organisations", "approve": "validators", "expel": "validators", "validator": "validators",
	"config": "configuration", "genesis": "custom-genesis", "backup": "backups", "restore": "backups", "chain": "repair", "ban": "threat-model",
	"pool": "mempool", "lab": "classroom", "explain": "errors",
	"run": "first-network", "peers": "networks", "status": "monitoring", "version": "compatibility",
	"miner": "mining", "send": "payments", "account": "mining", "forks": "mining",
}

// addSections adds the commands to root, under the headings and in the order of lp2pnode help all.
func addSections(c *cli, root *cobra.Command) {
	var listed []*cobra.Command
	section := func(title string, commands ...func(*cli) *cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, newCommand := range commands {
			cmd := newCommand(c)
			cmd.GroupID = title
			if page, ok := manualPages[cmd.Name()]; ok {
				cmd.Long = cmp.Or(cmd.Long, cmd.Short) + "\n\nManual: lp2pnode help " + page
			}
			root.AddCommand(cmd)
			listed = append(listed, cmd)
		}
	}
	section("Run a network", newRun, newJoin, newStatus, newPeers, newOpen, newDoctor)
	section("Coins, mining and forks", newMiner, newAccount, newSend, newForks, newLab)
	section("Look inside", newBlocks, newBlock, newTx, newPool, newWatch)
	section("Keep records", newRecord, newVerify, newFind, newRecords, newHistory, newWithdraw, newReceipt, newServe, newCheckpoint, newKey)
	section("Share a ledger", newFound, newInvite, newMember, newToken)
	section("Organisations and validators", newWriter, newApprove, newExpel, newOrganisation, newValidator)
	section("Maintain", newConfig, newGenesis, newBackup, newRestore, newChain, newBan)
	section("Help", newExplain, newVersion)

	h := &helper{cli: c, root: root, listed: listed}
	root.SetHelpFunc(h.show)
	root.SetHelpCommand(h.newCommand())
}
