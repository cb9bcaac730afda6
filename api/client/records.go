package client

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// RecordQuery selects records of the best chain. Set one of SHA256, Subject, ID and All.
type RecordQuery struct {
	SHA256  chain.Hash // of a recorded file, or of a text without a subject
	Subject string
	ID      chain.Hash // of a transaction

	// All selects every record. Each of the next five fields selects a part of them, and implies All.
	All          bool
	Prefix       string    // of the file name or the subject; case and accents do not count
	Since, Until time.Time // of the block, both included; zero is no bound
	NoLogBatches bool      // leaves out the batches of logs, and the records of their starts and ends
	Logs         string    // "batches" selects only the batches of logs, and "links" only their starts, ends and names

	From         chain.Address // if not empty, only its records
	Organisation string        // instead of From: only the records of its keys
	NewestFirst  bool
	After        string // RecordPage.Next of the page before
	Limit        int    // of a page, at most 100; 0 is 20

	// Truncate accepts the first 1,024 bytes of each text and file name, which saves requests and memory.
	Truncate bool
}

// RecordPage is a page of records, GET /v1/records.
type RecordPage struct {
	Records []RecordEntry `json:"records"`
	Next    string        `json:"next,omitempty" doc:"send it as after to get the next page; absent on the last one. A page with next may be short or empty."`
	Height  uint64        `json:"height" doc:"of the node's tip, up to which the answer holds"`
	Behind  string        `json:"behind,omitempty" doc:"why the node may lack the latest records"`

	BehindCode string `json:"behind_code,omitempty" doc:"the same for programs: writes_paused, catching_up, store_wrong, needs_upgrade, awaits_trust, conflict, no_peers, remembered_unreachable or no_quorum"`
}

// RecordEntry is a record of the best chain.
type RecordEntry struct {
	Location
	ID        chain.Hash    `json:"id" doc:"of the transaction"`
	From      chain.Address `json:"from" doc:"account that signed it"`
	Timestamp uint64        `json:"timestamp" doc:"of the block, Unix ms"`
	Settled   bool          `json:"settled" doc:"its block is final, or has 6 confirmations on a chain without validators"`

	Organisation string `json:"organisation,omitempty" doc:"of its sender, on a chain with organisations"`

	Subject    string          `json:"subject,omitempty"`
	File       *record.File    `json:"file,omitempty" doc:"set for a file, without its content"`
	Text       string          `json:"text,omitempty" doc:"a text, or the reason for a withdrawal"`
	Truncated  bool            `json:"truncated,omitempty" doc:"the text or the file's name is longer, and this entry has at most its first 1024 bytes; whole_texts=true prevents that"`
	Withdrawal bool            `json:"withdrawal,omitempty" doc:"it withdraws the previous record of its issuer about the subject"`
	Standing   record.Standing `json:"standing" doc:"whether its issuer has replaced or withdrawn it"`
}

// FindRecords returns one page of records. It is the node's word: only a receipt proves a record,
// and nothing proves that there is none. Texts and file names are whole unless the query has Truncate.
// A page ends after a few megabytes of them, so it may have fewer records than the limit.
func (c *Client) FindRecords(ctx context.Context, q RecordQuery) (*RecordPage, error) {
	page, err := c.get[*RecordPage](ctx, "/v1/records?"+q.values().Encode())
	if err == nil && !q.Truncate {
		page, err = c.withWholeTexts(ctx, q, page)
	}
	if err == nil && page.Next != "" && page.Next == q.After {
		return nil, fmt.Errorf("%s/v1/records: the page after %.40q is its own next page", c.Redacted(), q.After)
	}
	return page, err
}

// RecordPages iterates over the pages of a query, up to the last one or an error. There is at least one.
func (c *Client) RecordPages(ctx context.Context, q RecordQuery) iter.Seq2[*RecordPage, error] {
	return func(yield func(*RecordPage, error) bool) {
		for q := q; ; {
			page, err := c.FindRecords(ctx, q)
			if !yield(page, err) || err != nil || page.Next == "" {
				return
			}
			q.After = page.Next
		}
	}
}

// LastRecord returns a page with an issuer's last record about a subject, or with none. The issuer is
// the organisation of key, or key itself if organisation is "". It skips what other keys wrote while
// they were stolen, because that replaces nothing.
func (c *Client) LastRecord(ctx context.Context, subject string, key chain.Address, organisation string) (*RecordPage, error) {
	q := RecordQuery{Subject: subject, From: key, Organisation: organisation, NewestFirst: true, Limit: 1}
	for behind, code := "", ""; ; q.Limit = maxPage {
		page, err := c.FindRecords(ctx, q)
		if err != nil {
			return nil, err
		}
		behind, code = cmp.Or(behind, page.Behind), cmp.Or(code, page.BehindCode)
		counting := slices.DeleteFunc(page.Records, func(r RecordEntry) bool { return r.From != key && r.Standing.Status == record.Stolen })
		if len(counting) > 0 || page.Next == "" {
			return &RecordPage{Records: counting[:min(1, len(counting))], Height: page.Height, Behind: behind, BehindCode: code}, nil
		}
		q.After = page.Next
	}
}

func (q RecordQuery) isList() bool {
	return q.All || q.NoLogBatches || q.Logs != "" || q.Prefix != "" || !q.Since.IsZero() || !q.Until.IsZero()
}

func (q RecordQuery) values() url.Values {
	v := url.Values{}
	set := func(name, value string, given bool) {
		if given {
			v.Set(name, value)
		}
	}
	set("sha256", q.SHA256.String(), q.SHA256 != chain.Hash{} || q.Subject == "" && q.ID == chain.Hash{} && !q.isList())
	set("subject", q.Subject, q.Subject != "")
	set("id", q.ID.String(), q.ID != chain.Hash{})
	const milliseconds = "2006-01-02T15:04:05.000Z"
	set("prefix", q.Prefix, q.Prefix != "")
	set("since", q.Since.UTC().Format(milliseconds), !q.Since.IsZero())
	set("until", q.Until.UTC().Format(milliseconds), !q.Until.IsZero())
	set("no_log_batches", "true", q.NoLogBatches)
	set("logs", q.Logs, q.Logs != "")
	set("from", string(q.From), q.From != "")
	set("from", q.Organisation, q.Organisation != "")
	set("order", "newest", q.NewestFirst)
	set("after", q.After, q.After != "")
	set("limit", strconv.Itoa(q.Limit), q.Limit != 0)
	return v
}

// Standing returns what the page says about its first record, for record.Options. It returns nil if
// there is none, or if the node is behind and so cannot say that the record is current.
func (p *RecordPage) Standing() *record.Standing {
	if len(p.Records) == 0 || p.Behind != "" && p.Records[0].Standing.Status == record.Current {
		return nil
	}
	return &p.Records[0].Standing
}
