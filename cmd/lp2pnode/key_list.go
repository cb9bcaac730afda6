package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/node/keys"
)

// fullKeyListWidth is the narrowest terminal on which key list shows the encryption beside the balances. On a narrower one,
// the addresses would have to be abbreviated, and people copy them from this list.
const fullKeyListWidth = 100

func newKeyList(k *keyring) *cobra.Command {
	return k.withDataDir(k.withAPI(k.withWide(onlyReads(&cobra.Command{
		Use:   "list",
		Short: "List your keys, with their balances if a node answers.",
		Long: `List your keys, with their balances if a node answers.

If the node key has coins, such as the rewards of mining, a note below the list shows them. With --json,
the list has only your signing keys, and that note goes to standard error. A warning says why any
balance is missing, unless no node is running and you have not passed --api.`,
		Example: "  lp2pnode key list",
	}))), func(ctx context.Context, _ []string) error {
		entries, wrong := k.list()
		if len(entries)+len(wrong) == 0 {
			fmt.Fprintln(k.err, k.noKey(""))
		}
		coins, missing := k.askBalances(ctx, entries)
		if len(entries) == 0 && coins.balances[coins.nodeKey] == 0 {
			k.settings.warnings.discard() // The state of the node matters only if the list has balances.
		}
		listed := make([]listedKey, len(entries))
		for i, e := range entries {
			listed[i].Entry = e
			if balance, isKnown := coins.balances[e.Address]; isKnown {
				listed[i].Balance = &balance
			}
		}
		err := k.show(func(out *printer, listed []listedKey) {
			printKeys(out, listed)
			k.printNodeKey(out, coins, len(listed) > 0)
		})(listed, nil)
		if balance := coins.balances[coins.nodeKey]; k.json && balance > 0 {
			fmt.Fprintf(k.err, "The node key %s has %s.\n", coins.nodeKey, count(balance, "coin"))
		}
		if missing != nil {
			fmt.Fprintln(k.err, "warning:", oneLine(missing))
		}
		if err != nil || len(wrong) == 0 {
			return err
		}
		return problems(wrong)
	})
}

// listedKey is a key with its balance, if that is known.
type listedKey struct {
	keys.Entry
	Balance *uint64 `json:"balance,omitempty"`
}

// printNodeKey shows the coins of the node key, unless it has none or is among the listed keys.
func (k *keyring) printNodeKey(out *printer, coins keyBalances, followsList bool) {
	balance := coins.balances[coins.nodeKey]
	if balance == 0 {
		return
	}
	if followsList {
		out.printf("\n")
	}
	out.printf("The node key %s has %s.\n", coins.nodeKey, count(balance, "coin"))
	if coins.nodeDir == "" {
		out.printf("That key is on another machine or in memory.\n")
		return
	}
	out.printf("To spend them, run:\n\n    %s\n", printable(k.spendCommand(coins.nodeDir)))
}

func printKeys(out *printer, entries []listedKey) {
	if len(entries) == 0 {
		return
	}
	out.headings("NAME", "ADDRESS", "ENCRYPTED", "DATA DIRECTORY", "BALANCE").abridgeIfNeeded()
	hasBalances := false
	for _, e := range entries {
		var balance any = "unknown"
		if e.Balance != nil {
			balance = *e.Balance
			hasBalances = true
		}
		out.row(e.Name, e.Address, encryption(e.Entry), whole(dataDirOf(e.Entry)), balance)
	}
	if dataDirOf(entries[0].Entry) == dataDirOf(entries[len(entries)-1].Entry) {
		out.dropColumns("DATA DIRECTORY")
	}
	if !hasBalances {
		out.dropColumns("BALANCE")
	} else if out.isAbridged() && out.width() < fullKeyListWidth {
		out.dropColumns("ENCRYPTED")
	}
}
