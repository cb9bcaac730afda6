package client

import (
	"context"
	"crypto/sha256"
	"math"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/spelling"
	"github.com/lp2pnode/lp2pnode/chain"
)

// matches has a key for each wanted record, in its normal spelling.
type matches map[string]match

type match struct {
	Sent        // zero until one is found
	data string // as it is wanted
}

func matchesFor(items []*item) matches {
	m := matches{}
	for _, it := range items {
		m[it.normal] = match{data: it.want.Data}
	}
	return m
}

// add notes a transaction if it is wanted, in place of an earlier match.
func (m matches) add(tx *chain.Transaction, state SendState, at Location) {
	key := spelling.Normal(tx.Data)
	if old, wanted := m[key]; wanted && tx.To == "" {
		m[key] = match{Sent{State: state, Transaction: tx, Location: at, Reused: true}, old.data}
	}
}

// reuseFromNode searches pool and chain for new items with SendOptions.Once.
func (d *driver) reuseFromNode(ctx context.Context) error {
	items := d.filter(func(it *item) bool { return it.once && it.subject == "" && it.unsigned() && !it.looked })
	found := matchesFor(items)
	answers := d.coveringKey(d.account.Nonce)
	if len(items) > 0 && d.account.Pending > 0 {
		pending, err := d.pending(ctx, answers)
		if err != nil {
			return err
		}
		for _, tx := range pending {
			found.add(tx, SendPending, Location{})
		}
	}
	return d.adopt(ctx, items, found, answers)
}

// pending returns the key's transactions in the mempool. What has left it for a block by then is covered
// by the later answers of the same search.
func (d *driver) pending(ctx context.Context, answers *coverage) ([]*chain.Transaction, error) {
	answers.requirePending(d.account.NextNonce)
	defer answers.requirePending(0)
	return d.client.pendingOf(answers.context(ctx), d.from)
}

// reuse searches the outbox and the latest blocks, just before items with SendOptions.Once are
// signed. What has left the outbox is in the node's chain or never will be: see checkNode.
func (d *driver) reuse(ctx context.Context) error {
	items := d.filter(func(it *item) bool { return it.once && it.subject == "" && it.unsigned() })
	found := matchesFor(items)
	for _, e := range d.box.Entries() {
		found.add(e.Transaction, SendUnknown, Location{})
	}
	return d.adopt(ctx, items, found, d.coveringKey(d.account.Nonce))
}

// adopt adds the matches in the chain to found, and gives each item its match.
func (d *driver) adopt(ctx context.Context, items []*item, found matches, answers *coverage) error {
	checked := uint64(math.MaxUint64)
	for _, it := range items {
		// A search is still complete if the key has got no transaction since just before it.
		if a := it.searched; a == nil || a.Nonce != d.account.Nonce || a.NextNonce != d.account.NextNonce {
			checked = min(checked, it.checked)
		}
	}
	if checked < math.MaxUint64 {
		if err := d.searchChain(ctx, checked, found, answers); err != nil {
			return err
		}
	}
	var behind string
	if hasValidators(d.rules) && slices.ContainsFunc(items, func(it *item) bool { return found[it.normal].State == SendRecorded }) {
		var err error
		if behind, err = d.client.behind(ctx); err != nil {
			return err
		}
	}
	for _, it := range items {
		it.looked, it.searched = true, d.account
		if d.account.Nonce > 0 { // otherwise nothing was read, and the status may be newer than the account
			it.checked = min(d.settledHeight(), d.accountSettled)
		}
		switch match := found[it.normal].Sent; {
		case match.State == SendRecorded && behind != "":
			d.hold(it, behind)
		case match.Transaction != nil:
			d.set(it, match)
			d.again, d.scanned = true, scan{}
		}
	}
	d.dropHeld()
	return nil
}

// searchChain finds the earliest matches above a height. It reads the key's history, unless a
// request for each record takes fewer.
func (d *driver) searchChain(ctx context.Context, height uint64, found matches, answers *coverage) error {
	if d.account.Nonce == 0 && d.account.Pending == 0 { // a pending one may have left the pool since
		return nil
	}
	ctx = answers.context(ctx)
	visit := func(tx *chain.Transaction, at Location) {
		if at.Height <= answers.settledHeight(d.settledHeight()) {
			found.add(tx, SendRecorded, at)
		} else {
			found.add(tx, SendPending, Location{})
		}
	}
	if height > 0 || d.account.Nonce/maxPage+1 < uint64(len(found)) {
		if complete, err := d.history(ctx, height, 0, len(found), visit); complete || err != nil {
			return err
		}
	}
	for _, wanted := range found {
		for _, data := range spelling.Usual(wanted.data) {
			complete, err := d.lookUp(ctx, data, visit)
			if err == nil && !complete {
				_, err = d.history(ctx, height, 0, math.MaxInt, visit)
			}
			if !complete {
				return err
			}
		}
	}
	return nil
}

// lookUp visits the key's earliest record of data. The search is not complete if the records of
// others fill the node's answer.
func (d *driver) lookUp(ctx context.Context, data string, visit func(*chain.Transaction, Location)) (complete bool, err error) {
	records, err := d.client.listMentions(unconfirmed(ctx), sha256.Sum256([]byte(data)), maxPage, "")
	if err != nil {
		return false, err
	}
	for _, r := range records {
		if r.From != d.from {
			continue
		}
		s, err := d.client.Transaction(ctx, r.ID)
		if err != nil {
			return false, err
		}
		if tx := s.Transaction.Transaction; s.Included != nil && tx != nil && tx.From == d.from && tx.To == "" && tx.Data == data {
			visit(tx, s.Included.Location)
			return true, nil
		}
	}
	return len(records) < maxPage, nil
}
