package client

import (
	"cmp"
	"context"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client/internal/spelling"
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
	last, behind, err := d.lastRecords(ctx, subjects)
	if err != nil {
		return err
	}
	for _, it := range items[:min(len(items), d.batchSize)] {
		switch match := last[it.subject]; {
		case !it.once || match.Transaction == nil || spelling.Normal(match.Transaction.Data) != it.normal || match.Transaction.To != "":
			delete(last, it.subject) // this item becomes the last
		case behind != "" && !it.job.has(match.Transaction):
			d.hold(it, behind)
		default:
			d.set(it, match)
			d.again, d.scanned = true, scan{}
		}
	}
	d.dropHeld()
	return nil
}

// has reports whether one of the job's items has a transaction.
func (j *job) has(tx *chain.Transaction) bool {
	return slices.ContainsFunc(j.items, func(it *item) bool { return it.Transaction != nil && it.Transaction.ID() == tx.ID() })
}

// lastRecords reads outbox, pool and chain in the order in which a transaction passes them, so it
// misses none. behind is why the node may lack a later record, or "".
func (d *driver) lastRecords(ctx context.Context, subjects map[string]bool) (last lastRecords, behind string, err error) {
	last = lastRecords{}
	for _, e := range d.box.Entries() {
		if e.Nonce >= d.account.Nonce { // the others are in the chain, or have lost their nonce
			last.add(e.Transaction, SendUnknown, Location{})
		}
	}
	answers := d.coveringKey(d.account.Nonce)
	if d.account.Pending > 0 {
		pending, err := d.pending(ctx, answers)
		if err != nil {
			return nil, "", err
		}
		for _, tx := range pending {
			last.add(tx, SendPending, Location{})
		}
	}
	ctx = answers.context(ctx)
	visit := func(tx *chain.Transaction, at Location) {
		if at.Height <= answers.settledHeight(d.settledHeight()) {
			last.add(tx, SendRecorded, at)
		} else {
			last.add(tx, SendPending, Location{})
		}
	}
	for subject := range subjects {
		why, err := d.lookUpSubject(ctx, subject, visit)
		if err != nil {
			return nil, "", err
		}
		behind = cmp.Or(behind, why)
	}
	return last, behind, nil
}

// lookUpSubject visits the key's last record about a subject in the chain, unless another key of its
// organisation has written a later one. It returns RecordPage.Lag.
func (d *driver) lookUpSubject(ctx context.Context, subject string, visit func(*chain.Transaction, Location)) (behind string, err error) {
	page, err := d.client.LastRecord(ctx, subject, d.from, d.account.Organisation)
	if err != nil {
		return "", err
	}
	if len(page.Records) == 0 || page.Records[0].From != d.from {
		return page.Lag(), nil
	}
	s, err := d.client.Transaction(ctx, page.Records[0].ID)
	if err != nil {
		return "", err
	}
	if s.Included == nil || s.Transaction.IsZero() || s.Transaction.From != d.from {
		return "", passing(CodeBehind, "the node's chain has changed during a lookup")
	}
	visit(s.Transaction.Transaction, s.Included.Location)
	return page.Lag(), nil
}
