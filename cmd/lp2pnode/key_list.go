package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/lp2pnode/lp2pnode/node/keys"
)

// balancesTimeout is how long key list waits for the balances. It is short, because the list is useful without a node.
// A test raises it.
var balancesTimeout = 2 * time.Second

// fullKeyListWidth is the narrowest terminal on which key list shows the encryption beside the balances. On a narrower one,
// the addresses would have to be abbreviated, and people copy them from this list.
const fullKeyListWidth = 100

func newKeyList(k *keyring) *cobra.Command {
	return k.withDataDir(k.withAPI(k.withWide(onlyReads(&cobra.Command{
		Use:     "list",
		Short:   "List your keys, with their balances if a node answers.",
		Example: "  lp2pnode key list",
	}))), func(ctx context.Context, _ []string) error {
		entries, wrong := k.list()
		if len(entries)+len(wrong) == 0 {
			fmt.Fprintln(k.err, k.noKey(""))
		}
		listed := make([]listedKey, len(entries))
		balances := k.balances(ctx, entries)
		for i, e := range entries {
			listed[i].Entry = e
			if balances != nil {
				listed[i].Balance = &balances[i]
			}
		}
		if err := k.show(printKeys)(listed, nil); err != nil || len(wrong) == 0 {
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

// balances returns the balance of each key, or nil unless a node of a chain with coins reports all of them in time.
func (k *keyring) balances(ctx context.Context, entries []keys.Entry) (balances []uint64) {
	if len(entries) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, balancesTimeout)
	defer cancel()
	api, err := k.options.clientOfAnyHistory(ctx)
	if err != nil {
		return nil
	}
	warn := api.OnWarning(nil) // The state of the node matters only if the list has balances.
	if params, err := api.Genesis(ctx); err != nil || !hasCoins(*params) {
		return nil
	}
	api.OnWarning(warn)
	for _, e := range entries {
		account, err := api.Account(ctx, e.Address)
		if err != nil {
			return nil
		}
		balances = append(balances, account.Balance)
	}
	return balances
}

func printKeys(out *printer, entries []listedKey) {
	if len(entries) == 0 {
		return
	}
	out.headings("NAME", "ADDRESS", "ENCRYPTED", "DATA DIRECTORY", "BALANCE").abridgeIfNeeded()
	for _, e := range entries {
		var balance uint64
		if e.Balance != nil {
			balance = *e.Balance
		}
		out.row(e.Name, e.Address, encryption(e.Entry), whole(dataDirOf(e.Entry)), balance)
	}
	if dataDirOf(entries[0].Entry) == dataDirOf(entries[len(entries)-1].Entry) {
		out.dropColumns("DATA DIRECTORY")
	}
	if entries[0].Balance == nil {
		out.dropColumns("BALANCE")
	} else if out.isAbridged() && out.width() < fullKeyListWidth {
		out.dropColumns("ENCRYPTED")
	}
}
