package client

import (
	"context"
	"errors"
	"math"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// lastRecords has the key's last record about each subject: the one with the highest nonce.
type lastRecords map[string]Sent

// add notes a transaction. Of two with one nonce, it keeps the later call.
func (l lastRecords) add(tx *chain.Transaction, state SendState, at Location) {
	r, ok := record.ParseWithSubject(tx.Data)
	if last := l[r.Subject].Transaction; ok && (last == nil || last.Nonce <= tx.Nonce) {
		l[r.Subject] = Sent{State: state, Transaction: tx, Location: at, Reused: true}
	}
}

// reuseSubjects is SendOptions.Once for the items with a subject that the next batch can have. Only
// the last record about a subject counts: an earlier one with the same data no longer holds.
func (d *driver) reuseSubjects(ctx context.Context) error {
	items := d.filter((*item).unsigned)
	subjects := map[string]bool{}
	for i, it := range items {
		if it.compared = i < d.batchSize; it.compared && it.once && it.subject != "" {
			subjects[it.subject] = true
		}
	}
	if len(subjects) == 0 {
		return nil
	}
	last, err := d.lastRecords(ctx, subjects)
	if err != nil {
		return err
	}
	for _, it := range items[:min(len(items), d.batchSize)] {
		if match := last[it.subject]; it.once && match.Transaction != nil && match.Transaction.Data == it.want.Data && match.Transaction.To == "" {
			d.set(it, match)
			d.again, d.scanned = true, scan{}
		} else {
			delete(last, it.subject) // this item becomes the last
		}
	}
	return nil
}

// lastRecords reads outbox, pool and chain in the order in which a transaction passes them, so it
// misses none.
func (d *driver) lastRecords(ctx context.Context, subjects map[string]bool) (lastRecords, error) {
	last := lastRecords{}
	for _, e := range d.box.Entries() {
		if e.Nonce >= d.account.Nonce { // the others are in the chain, or have lost their nonce
			last.add(e.Transaction, SendUnknown, Location{})
		}
	}
	if d.account.Pending > 0 {
		pending, err := d.client.pendingOf(ctx, d.from)
		if err != nil {
			return nil, err
		}
		for _, tx := range pending {
			last.add(tx, SendPending, Location{})
		}
	}
	visit := func(tx *chain.Transaction, at Location) {
		if at.Height <= d.settledHeight() {
			last.add(tx, SendRecorded, at)
		} else {
			last.add(tx, SendPending, Location{})
		}
	}
	for subject := range subjects {
		err := d.lookUpSubject(ctx, subject, visit)
		if errors.Is(err, ErrNoLookup) {
			_, err = d.history(ctx, 0, 0, math.MaxInt, visit)
			return last, err
		} else if err != nil {
			return nil, err
		}
	}
	return last, nil
}

// lookUpSubject visits the key's last record about a subject in the chain, unless another key of its
// organisation has written a later one.
func (d *driver) lookUpSubject(ctx context.Context, subject string, visit func(*chain.Transaction, Location)) error {
	last, err := d.lastOfIssuer(ctx, subject)
	if err != nil || last.From != d.from {
		return err
	}
	s, err := d.client.Transaction(ctx, last.ID)
	if err != nil {
		return err
	}
	if s.Included == nil || s.Transaction.IsZero() || s.Transaction.From != d.from {
		return passing(CodeBehind, "the node's chain has changed during a lookup")
	}
	visit(s.Transaction.Transaction, s.Included.Location)
	return nil
}

// lastOfIssuer returns the issuer's last record about a subject, or the zero value. It skips what
// other keys wrote while they were stolen, because that replaces nothing.
func (d *driver) lastOfIssuer(ctx context.Context, subject string) (none RecordEntry, err error) {
	q := RecordQuery{Subject: subject, From: d.from, Organisation: d.account.Organisation, NewestFirst: true, Limit: 1}
	for {
		page, err := d.client.FindRecords(ctx, q)
		if err != nil {
			return none, err
		}
		for _, r := range page.Records {
			if r.From == d.from || r.Standing.Status != record.Stolen {
				return r, nil
			}
		}
		if page.Next == "" {
			return none, nil
		}
		q.After, q.Limit = page.Next, 100
	}
}
