package client

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

const (
	// listedBytes is how much of a text or a file name a node lists, in all releases.
	listedBytes = 1024
	// maxPageTextBytes ends a page whose texts the client reads one by one. The last text may exceed it.
	maxPageTextBytes = 2 << 20
)

// mayBeTruncated judges by the length, because earlier releases do not mark what they truncate. A node
// never lists a part of a character.
func mayBeTruncated(text string) bool { return len(text) > listedBytes-utf8.UTFMax }

func (r RecordEntry) mayBeTruncated() bool {
	return mayBeTruncated(r.Text) || r.File != nil && mayBeTruncated(r.File.Name)
}

// withWholeTexts returns the page of a query with whole texts. A page of short texts costs no request.
func (c *Client) withWholeTexts(ctx context.Context, q RecordQuery, page *RecordPage) (*RecordPage, error) {
	if !slices.ContainsFunc(page.Records, RecordEntry.mayBeTruncated) {
		return page, nil
	}
	whole, err := get[*RecordPage](ctx, c, "/v1/records?whole_texts=true&"+q.values().Encode())
	if !hasStatus(err, http.StatusUnprocessableEntity) { // as every release answers that lacks the parameter
		return whole, err
	}
	if err := c.completePage(ctx, page); err != nil {
		return nil, err
	}
	return page, nil
}

// completePage takes the long texts of a page from their transactions, and ends the page early if they are large.
func (c *Client) completePage(ctx context.Context, page *RecordPage) error {
	size := 0
	for i := range page.Records {
		if size >= maxPageTextBytes {
			last := page.Records[i-1]
			page.Next = fmt.Sprintf("%d:%d", last.Height, last.Index)
			page.Records = page.Records[:i]
			return nil
		}
		r := &page.Records[i]
		if !r.mayBeTruncated() {
			continue
		}
		data, err := c.listedData(ctx, r.ID)
		if err != nil {
			return err
		}
		size += len(data)
		whole := record.Parse(data)
		r.Text = whole.Text
		r.File = whole.File
		r.Truncated = false
	}
	return nil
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
