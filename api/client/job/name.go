package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/api/client/internal/logchain"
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
	for page, err := range node.RecordPages(ctx, client.RecordQuery{Subject: subject, From: by.key, Organisation: by.organisation, Limit: 100, Truncate: true}) {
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

// subjectsOf returns the subjects that the key has given to a batch, the first one first.
func (by issuer) subjectsOf(ctx context.Context, node *client.Client, b record.Batch) (subjects []string, _ error) {
	for m, err := range node.MentionsFrom(ctx, b.Root, by.key) {
		if err != nil {
			return subjects, err
		}
		r := record.Parse(m.Data)
		if named, ok := r.NamedBatch(); ok && named == b && !slices.Contains(subjects, r.Subject) {
			subjects = append(subjects, r.Subject)
		}
	}
	return subjects, nil
}

// worstName returns the name of an archive, or of the first batch of a log, or nil. Of several, it
// takes one that is withdrawn, or else one that is replaced, or else the first.
func (by issuer) worstName(ctx context.Context, node *client.Client, b record.Batch) (worst *record.BatchName, _ error) {
	severity := func(n *record.BatchName) int {
		return slices.Index([]record.Status{record.Replaced, record.Withdrawn}, n.Standing.Status)
	}
	subjects, err := by.subjectsOf(ctx, node, b)
	for _, subject := range subjects {
		name, err := by.findName(ctx, node, b, subject)
		if err != nil && !errors.Is(err, errMayLackName) { // the node has shown this name, so it is a thief's
			return worst, err
		}
		if name != nil && (worst == nil || severity(name) > severity(worst)) {
			worst = name
		}
	}
	return worst, err
}

var errMayLackName = errors.New("the node may lack the latest records")

// findName returns the name with a subject that an archive, or the first batch of a log, has, or nil.
func (by issuer) findName(ctx context.Context, node *client.Client, b record.Batch, subject string) (*record.BatchName, error) {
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
		return nil, fmt.Errorf("%w, because %s", errMayLackName, behind)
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
// for any other record.
func (o *VerifyOptions) askAboutLineage(ctx context.Context, tx *chain.Transaction, r client.RecordEntry) *record.Lineage {
	subject, _ := record.CleanSubject(o.Subject) // "" after an error
	if subject == r.ID.String() {
		subject = ""
	}
	b, ok := logchain.NewEntry(tx.Data, r.ID, r.Location, r.Organisation)
	if !ok {
		return nil
	}
	l := &record.Lineage{}
	if b.Previous != (chain.Hash{}) {
		before, err := logchain.FirstRecord(ctx, o.Client, r.From, b.Previous)
		if before.After+before.Lines > b.After {
			l.RepeatedLine = b.After + 1
		}
		var fork logchain.Entry
		if b, fork, l.Err = logchain.Trace(ctx, o.Client, r.From, b, logchain.Overtaking); fork.Lines > 0 {
			l.Fork, l.ForkLine = fork.ID, fork.After+1
		}
		l.Err = cmp.Or(l.Err, err)
	}
	switch by := (issuer{r.From, r.Organisation}); {
	case l.Err != nil:
	case subject == "":
		l.Name, l.Err = by.worstName(ctx, o.Client, b.Batch)
	default:
		l.Name, l.Err = by.findName(ctx, o.Client, b.Batch, subject)
	}
	return l
}
