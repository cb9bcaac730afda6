package client

import (
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/internal/records/sendhook"
)

// awaitHooked is await for new items with a hook each.
func (s *Sender) awaitHooked(ctx context.Context, opts SendOptions, items []*item, hooks []*sendhook.Hook) ([]Sent, error) {
	for i, it := range items {
		it.attach(hooks[i])
	}
	if report := opts.Progress; report != nil {
		opts.Progress = func(p SendProgress) {
			s.noteRecorded(items)
			report(p)
		}
	}
	results, err := s.await(ctx, opts, items)
	for _, hook := range hooks {
		hook.Rules = s.rulesVersion.Load()
	}
	return results, err
}

// noteRecorded sets Hook.Recorded of the items that are recorded.
func (s *Sender) noteRecorded(items []*item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, it := range items {
		if it.State == SendRecorded {
			at := it.Location
			it.hook.Recorded = sendhook.Recorded{ID: it.Transaction.ID(), Block: at.Block, Height: at.Height, Index: at.Index}
		}
	}
}

// attach gives a new item a hook.
func (it *item) attach(hook *sendhook.Hook) {
	if it.hook = hook; hook.Earlier != nil {
		it.Sent = Sent{State: SendUnknown, Transaction: hook.Earlier}
	}
}

func (it *item) hasJournal() bool { return it.hook != nil && it.hook.Journal != nil }

// deferredOf returns the place for deferred work if all items belong to one server that has one, or else nil.
func deferredOf(items []*item) *sendhook.Deferred {
	var shared *sendhook.Deferred
	for i, it := range items {
		if it.hook == nil || i > 0 && it.hook.Deferred != shared {
			return nil
		}
		shared = it.hook.Deferred
	}
	return shared
}

// keep puts a batch on the disk before it leaves the machine, and returns the name of its records in the outbox.
// The journals come first, so that no other program can forward a transaction that its journal does not know.
// A crash between the two steps leaves the transaction in the journal alone, from which the next start submits it.
func (d *driver) keep(items []*item, txs, records []*chain.Transaction) (name string, err error) {
	if err := journal(items, txs); err != nil {
		return "", err
	}
	if slices.ContainsFunc(items, func(it *item) bool { return !it.hasJournal() }) {
		return d.box.Add(records)
	}
	return d.box.AddCopy(records)
}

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
