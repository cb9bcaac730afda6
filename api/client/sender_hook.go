package client

import (
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// attach gives a new item a hook.
func (it *item) attach(hook *sendhook.Hook) {
	if it.hook = hook; hook.Earlier != nil {
		it.Sent = Sent{State: SendUnknown, Transaction: hook.Earlier}
	}
}

func (it *item) hasJournal() bool { return it.hook != nil && it.hook.Journal != nil }

// journal gives the transactions of a batch to the journals of their items, in one call for each.
func journal(items []*item, txs []*chain.Transaction) error {
	batches := map[sendhook.Journal][]sendhook.Signed{}
	for i, it := range items {
		if h := it.hook; it.hasJournal() {
			batches[h.Journal] = append(batches[h.Journal], sendhook.Signed{Request: h.Request, Transaction: txs[i]})
		}
	}
	for to, batch := range batches {
		if err := to.Signed(batch); err != nil {
			return err
		}
	}
	return nil
}

// hookedFirst puts the items with a journal before the others. If a batch is lost in a crash, its
// journal then has nonces without a gap.
func hookedFirst(items []*item) []*item {
	var hooked, others []*item
	for _, it := range items {
		if it.hasJournal() {
			hooked = append(hooked, it)
		} else {
			others = append(others, it)
		}
	}
	return append(hooked, others...)
}
