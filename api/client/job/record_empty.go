package job

import (
	"context"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// CheckEmptyVersion fails with [CodeEmptyVersion] if a key's record of an empty file would supersede a document with
// content, or if the node is too far behind to tell. For a text of white space, empty is nil. [Record] calls it unless AllowEmpty is set.
func CheckEmptyVersion(ctx context.Context, node *client.Client, from chain.Address, subject string, empty *record.File) error {
	last, lag, err := lastVersion(ctx, node, from, subject)
	switch {
	case err != nil:
		return err
	case hasContent(last, empty):
		return errorf(CodeEmptyVersion, "it would supersede the document about %q", subject)
	case lag != "":
		return errorf(CodeEmptyVersion, "it could supersede a document about %q that the node lacks (%s)", subject, lag)
	}
	return nil
}

// hasContent reports whether a record is a document that differs from an empty file.
func hasContent(r record.Record, empty *record.File) bool {
	if r.File != nil {
		return r.File.Size > 0 && (empty == nil || r.File.SHA256 != empty.SHA256)
	}
	return strings.TrimSpace(r.Text) != "" && !r.Withdrawn
}

// lastVersion returns the last record of a key's issuer about a subject, or the zero Record. It reads the pool before
// the chain, so it does not miss one that enters a block meanwhile. lag is why the node may lack a later one, or "".
func lastVersion(ctx context.Context, node *client.Client, from chain.Address, subject string) (last record.Record, lag string, err error) {
	account, err := node.Account(ctx, from)
	if err != nil {
		return last, "", err
	}
	pool, err := node.Pool(ctx, 1000, 0)
	if err != nil {
		return last, "", err
	}
	for _, e := range slices.Backward(pool.Transactions) {
		isOfIssuer := e.Transaction.From == from || e.Organisation != "" && e.Organisation == account.Organisation
		if isOfIssuer && record.SubjectOf(e.Transaction.Transaction) == subject {
			return record.Parse(e.Transaction.Data), "", nil
		}
	}
	page, err := node.LastRecord(ctx, subject, from, account.Organisation)
	if err != nil {
		return last, "", err
	}
	if len(page.Records) > 0 {
		e := page.Records[0]
		return record.Record{File: e.File, Text: e.Text, Withdrawn: e.Withdrawal}, page.Lag(), nil
	}
	id, err := chain.ParseHash(subject)
	if err != nil {
		return last, page.Lag(), nil
	}
	// A record without a subject is superseded by its id, but a search by subject does not list it.
	status, err := node.Transaction(ctx, id)
	if err == nil && !status.Transaction.IsZero() {
		last = record.Parse(status.Transaction.Data)
	}
	return last, page.Lag(), err
}
