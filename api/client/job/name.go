package job

import (
	"context"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// issuer is a key, and its organisation if the chain has any.
type issuer struct {
	key          chain.Address
	organisation string
}

// names returns the records by which an issuer has given a subject to archives and logs, the oldest
// first. behind is why the node may lack some, or "".
func (by issuer) names(ctx context.Context, node *client.Client, subject string) (names []client.RecordEntry, behind string, _ error) {
	for page, err := range node.RecordPages(ctx, client.RecordQuery{Subject: subject, From: by.key, Organisation: by.organisation, Limit: 100}) {
		if err != nil {
			return nil, "", err
		}
		for _, r := range page.Records {
			if _, ok := namedBatch(r); ok && r.Standing.Status != record.Stolen {
				names = append(names, r)
			}
		}
		if page.Behind != "" {
			behind = page.Behind
		}
	}
	return names, behind, nil
}

func namedBatch(r client.RecordEntry) (record.Batch, bool) {
	return record.Record{Subject: r.Subject, Text: r.Text, Withdrawn: r.Withdrawal}.NamedBatch()
}

// isName returns a function that reports whether a record is the key's name for a batch.
func (by issuer) isName(b record.Batch) func(client.RecordEntry) bool {
	data := b.String()
	return func(r client.RecordEntry) bool { return r.From == by.key && r.Text == data }
}

// subjectOf returns the first subject that the key has given to a batch, or "".
func (by issuer) subjectOf(ctx context.Context, node *client.Client, b record.Batch) (string, error) {
	for m, err := range node.Mentions(ctx, b.Root) {
		if err != nil {
			return "", err
		}
		r := record.Parse(m.Data)
		if named, ok := r.NamedBatch(); ok && named == b && m.From == by.key {
			return r.Subject, nil
		}
	}
	return "", nil
}

// findName returns the name of an archive, or of the first batch of a log, or nil. If subject is
// empty, any counts.
func (by issuer) findName(ctx context.Context, node *client.Client, b record.Batch, subject string) (_ *record.BatchName, err error) {
	if subject == "" {
		if subject, err = by.subjectOf(ctx, node, b); subject == "" {
			return nil, err
		}
	}
	names, behind, err := by.names(ctx, node, subject)
	if err != nil {
		return nil, err
	}
	var name *record.BatchName
	is := by.isName(b)
	for i, r := range names {
		if is(r) && (name == nil || b.Files > 0) { // a directory can return to an earlier state
			name = &record.BatchName{Subject: r.Subject, Number: i + 1, Of: len(names), ID: r.ID, Timestamp: r.Timestamp, Standing: r.Standing}
		}
	}
	if name == nil && behind != "" {
		return nil, fmt.Errorf("the node may lack the latest records, because %s", behind)
	}
	return name, nil
}

// lacksName reports whether a batch still needs its name. With last, it has to be the last one.
func (by issuer) lacksName(ctx context.Context, node *client.Client, b record.Batch, subject string, last bool) (bool, error) {
	names, _, err := by.names(ctx, node, subject)
	if last {
		names = names[max(0, len(names)-1):]
	}
	return !slices.ContainsFunc(names, by.isName(b)), err
}

// askAboutLineage returns the name of the batch in a record, and the fork of its log. It returns nil
// for any other record, and for a later batch of a log unless the user demands what takes the search.
func (o *VerifyOptions) askAboutLineage(ctx context.Context, tx *chain.Transaction, r client.RecordEntry) *record.Lineage {
	subject, _ := record.CleanSubject(o.Subject) // "" after an error
	if subject == r.ID.String() {
		subject = ""
	}
	b, ok := place(tx.Data, r.ID, r.Location, r.Organisation)
	if !ok || b.Lines > 0 && subject == "" && !o.Current {
		return nil
	}
	l := &record.Lineage{}
	if b.Previous != (chain.Hash{}) {
		var fork placed
		if b, fork, l.Err = traceLog(ctx, o.Client, r.From, b); fork.Lines > 0 {
			l.Fork, l.ForkLine = fork.id, fork.After+1
		}
	}
	if l.Err == nil {
		l.Name, l.Err = issuer{r.From, r.Organisation}.findName(ctx, o.Client, b.Batch, subject)
	}
	return l
}
