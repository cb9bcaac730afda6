package api

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/chain/store"
	people "github.com/lp2pnode/lp2pnode/internal/input"
)

type findInput struct {
	SHA256  string `query:"sha256" doc:"select the records of a file, or of a text without a subject; a mention of the hash is none"`
	Subject string `query:"subject" doc:"select the records about a subject"`
	ID      string `query:"id" doc:"select the record of this transaction"`
	Prefix  string `query:"prefix" maxLength:"1024" doc:"without sha256, subject and id: only records whose file name or subject begins so; case and accents do not count"`
	Since   string `query:"since" doc:"likewise: only records from this month, day or time on, as 2026-03, 2026-03-31 or in RFC 3339; UTC unless it names a zone"`
	Until   string `query:"until" doc:"likewise: only records up to the end of this month, day or time"`
	From    string `query:"from" doc:"only the records of this address or organisation"`
	Order   string `query:"order" enum:"oldest,newest" default:"oldest" doc:"which come first"`
	After   string `query:"after" doc:"the field next of the page before, or height:index of a record"`
	Limit   int    `query:"limit" minimum:"1" maximum:"100" default:"20" doc:"most records of the page"`
	Logs    string `query:"logs" enum:"batches,links" doc:"without sha256, subject and id: only the batches of logs, or only their links, which are their starts, ends and names"`

	NoLogBatches bool `query:"no_log_batches" doc:"without sha256, subject and id: leave out the batches of logs, and the records of their starts and ends"`
	WholeTexts   bool `query:"whole_texts" doc:"do not truncate texts and file names to 1024 bytes; a page ends after 2 MiB of records in either case"`

	given url.Values
}

func (in *findInput) query() (q store.RecordQuery, err error) {
	q = store.RecordQuery{NewestFirst: in.Order == "newest", Limit: in.Limit}
	var name string
	switch {
	case in.isList():
		if err := in.addListFilters(&q); err != nil {
			return q, err
		}
	case in.Prefix+in.Since+in.Until+in.Logs != "" || in.NoLogBatches:
		return q, newProblem(http.StatusUnprocessableEntity, "query: prefix, since, until, logs and no_log_batches filter the list of all records: leave out sha256, subject and id")
	case in.SHA256 != "" && in.Subject+in.ID == "":
		name = "sha256"
		q.Hash, err = people.Hash(in.SHA256)
	case in.Subject != "" && in.SHA256+in.ID == "":
		name = "subject"
		q.Subject, err = record.CleanSubject(in.Subject)
	case in.ID != "" && in.SHA256+in.Subject+in.After == "":
		name, q.ID = "id", new(chain.Hash)
		*q.ID, err = people.Hash(in.ID)
	default:
		return q, newProblem(http.StatusUnprocessableEntity, "query: want exactly one of sha256, subject and id; id has no further page")
	}
	if err != nil {
		return q, newProblem(http.StatusUnprocessableEntity, "query.%s: %v", name, err)
	}
	q.After, err = parsePosition("after", in.After)
	return q, err
}

func (h *handlers) findRecords(ctx context.Context, in *findInput) (*output[client.RecordPage], error) {
	q, err := in.query()
	if err != nil {
		return nil, err
	}
	if q.From, q.Organisation, err = h.issuer(in.From); err != nil {
		return nil, err
	}
	if q.Organisation != "" {
		if _, err := h.knownOrganisation("query.from", in.From); err != nil {
			return nil, err
		}
	}
	page, err := h.recordPage(ctx, q, in.WholeTexts)
	if len(page.Records) == 0 && page.Next == "" { // a denial, for which recordPage has asked already
		lookupStateOf(ctx).announce(lag{page.BehindCode, page.Behind})
	}
	return ok(page), err
}

func (h *handlers) recordPage(ctx context.Context, q store.RecordQuery, wholeTexts bool) (client.RecordPage, error) {
	code, behind := h.node.Behind(ctx)
	if err := reserveForRecords(ctx, h.node, q, wholeTexts); err != nil {
		return client.RecordPage{}, err
	}
	settled := h.node.Ledger().Final().Height // before the records, so that both hold for them
	found, err := h.node.Ledger().Store().Records(q)
	if err != nil {
		return client.RecordPage{}, fmt.Errorf("read records: %w", err)
	}
	if len(h.node.Rules().Params.Validators) == 0 {
		settled = found.Height - min(found.Height, client.SettledConfirmations-1)
	}
	page := client.RecordPage{Height: found.Height, Behind: behind, BehindCode: code}
	page.Records = convert(found.Records, func(r store.Record) client.RecordEntry { return recordEntry(r, settled) })
	if !wholeTexts {
		page.Records = convert(page.Records, truncateEntry)
	}
	keepForRecords(ctx, found.Records)
	if found.Next != nil {
		page.Next = fmt.Sprintf("%d:%d", found.Next.Height, found.Next.Index)
	}
	return page, nil
}

func recordEntry(r store.Record, settled uint64) client.RecordEntry {
	e := client.RecordEntry{
		Location: client.Location(r.Location), ID: r.Transaction.ID(), From: r.Transaction.From, Timestamp: r.Timestamp,
		Settled: r.Height <= settled, Subject: r.Subject, File: r.File, Text: r.Text, Withdrawal: r.Withdrawn, Standing: r.Standing,
		Organisation: r.Organisation,
	}
	for _, later := range []*record.Successor{e.Standing.Successor, e.Standing.Latest} {
		if later != nil {
			later.Settled = later.Height <= settled
		}
	}
	return e
}

// truncateEntry shortens a long text or file name, and marks that.
func truncateEntry(e client.RecordEntry) client.RecordEntry {
	e.Truncated = len(e.Text) > maxRecordData
	e.Text = startOf(e.Text)
	if e.File != nil {
		e.Truncated = len(e.File.Name) > maxRecordData // the record of a file has no text
		e.File = &record.File{Name: startOf(e.File.Name), SHA256: e.File.SHA256, Size: e.File.Size}
	}
	return e
}

// startOf returns a copy of the first maxRecordData bytes. A part of the text would keep all of it in memory.
func startOf(text string) string {
	return strings.Clone(strings.ToValidUTF8(text[:min(len(text), maxRecordData)], ""))
}
