package client

import (
	"context"
	"slices"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
)

// listedBytes is how much of a text or a file name a node lists.
const listedBytes = 1024

// mayBeTruncated judges by the length, because a Record has no mark. A node never lists a part of a character.
func mayBeTruncated(text string) bool { return len(text) > listedBytes-utf8.UTFMax }

// withWholeTexts returns the page of a query with whole texts. A page of short texts costs no request.
func (c *Client) withWholeTexts(ctx context.Context, q RecordQuery, page *RecordPage) (*RecordPage, error) {
	if !slices.ContainsFunc(page.Records, func(r RecordEntry) bool { return r.Truncated }) {
		return page, nil
	}
	return c.get[*RecordPage](ctx, "/v1/records?whole_texts=true&"+q.values().Encode())
}

// completeMention takes long data from its transaction.
func (c *Client) completeMention(ctx context.Context, r *Record) (err error) {
	if mayBeTruncated(r.Data) {
		r.Data, err = c.listedData(ctx, r.ID)
	}
	return err
}

// listedData returns the data of a transaction that the node has just listed.
func (c *Client) listedData(ctx context.Context, id chain.Hash) (string, error) {
	status, err := c.Transaction(ctx, id)
	if err != nil {
		return "", err
	}
	if status.Transaction.IsZero() {
		return "", passing(CodeBehind, "the node at %s has listed transaction %s, but no longer has it: try again", c.Redacted(), id)
	}
	return status.Transaction.Data, nil
}
