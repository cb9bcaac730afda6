package client

import (
	"context"
	"fmt"
	"iter"
	"net/url"

	"github.com/lp2pnode/lp2pnode/chain"
)

// maxMentions ends a search that strangers could make as long as they like.
const maxMentions = 100 * maxPage

// Mentions iterates over the transactions that record or mention a SHA-256, the earliest first, up to
// the last one or an error. Each has its whole data, which costs a request if that exceeds a kilobyte.
// It fails after 10,000. It does not wait for the node to confirm that it is up to date, so call
// FindRecords first if you conclude anything from the end of the list.
func (c *Client) Mentions(ctx context.Context, sha256 chain.Hash) iter.Seq2[Record, error] {
	return c.MentionsFrom(ctx, sha256, "")
}

// MentionsFrom is like Mentions for the transactions of one sender, or of all if from is empty. The
// mentions of others, who can mention any hash, do not count towards the 10,000.
func (c *Client) MentionsFrom(ctx context.Context, sha256 chain.Hash, from chain.Address) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		after := ""
		for count := 0; count < maxMentions; {
			page, err := c.listMentionsFrom(unconfirmed(ctx), sha256, from, maxPage, after)
			if err != nil {
				yield(Record{}, err)
				return
			}
			for _, r := range page {
				if from != "" && r.From != from { // a faulty node
					continue
				}
				count++
				if err := c.completeMention(ctx, &r); err != nil {
					yield(Record{}, err)
					return
				}
				if !yield(r, nil) {
					return
				}
			}
			if len(page) < maxPage {
				return
			}
			last := page[len(page)-1]
			next := fmt.Sprintf("%d:%d", last.Height, last.Index)
			if next == after { // a faulty node
				break
			}
			after = next
		}
		yield(Record{}, fmt.Errorf("too many other records mention the hash %s", sha256))
	}
}

// listMentions returns a page as the node sends it, with long data truncated.
func (c *Client) listMentions(ctx context.Context, sha256 chain.Hash, limit int, after string) ([]Record, error) {
	return c.listMentionsFrom(ctx, sha256, "", limit, after)
}

// listMentionsFrom is listMentions for one sender, or for all if from is empty.
func (c *Client) listMentionsFrom(ctx context.Context, sha256 chain.Hash, from chain.Address, limit int, after string) ([]Record, error) {
	path := fmt.Sprintf("/v1/records/%s?limit=%d", sha256, limit)
	if from != "" {
		path += "&from=" + url.QueryEscape(string(from))
	}
	if after != "" {
		path += "&after=" + after
	}
	return c.get[[]Record](ctx, path)
}
