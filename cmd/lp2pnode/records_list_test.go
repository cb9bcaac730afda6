package main

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/cmd/internal/screen"
	"github.com/lp2pnode/lp2pnode/test/tier"
)

// The widest cells come last, so the layout of each row depends on later ones.
func longList(n int) *client.RecordPage {
	page := &client.RecordPage{Records: []client.RecordEntry{}, Next: "1:2", Height: 9}
	for i := range n {
		r := client.RecordEntry{
			ID: chain.Hash{byte(i)}, From: "12D3KooW", Settled: i < n-1, Text: strings.Repeat("<ü>\t ", 1+40*i/n),
			Height: uint64(i),
		}
		r.Standing.Status = record.Current
		page.Records = append(page.Records, r)
	}
	return page
}

func TestAStreamedListLooksLikeOnePrintedAtOnce(t *testing.T) {
	tier.Need(t, tier.Slow)
	atOnce := func(out *printer, f found) {
		for i, r := range f.Records {
			if i == 0 {
				out.headings(recordHeadings...).abridge(optionalRecordHeadings...)
			}
			out.row(timestampText(r.Timestamp), r.Height, senderText(r.From, r.Organisation), r.ID, statusText(r, f.Behind != ""), recordText(r))
		}
	}
	for _, c := range []struct {
		records, width int
		json           bool
		behind         string
	}{
		{records: 0},
		{records: 0, json: true},
		{records: 1, json: true},
		{records: 3000, json: true, behind: "it has no peers"},
		{records: 1},
		{records: 1000},
		{records: 1000, behind: "it has no peers"},
		{records: 1000, width: 80},
		{records: 10, width: 40},
	} {
		var want, got bytes.Buffer
		open := func(out *bytes.Buffer) *cli {
			cli := newCLI(nil, nil, out, out)
			cli.json = c.json
			cli.out = newPrinter(screen.New(out, screen.Terminal{Width: c.width}))
			return cli
		}
		page := longList(c.records)
		page.Behind = c.behind
		err := open(&want).show(atOnce)(found{RecordPage: page}, nil)
		list := newRecordList(open(&got))
		for records := range slices.Chunk(page.Records, 100) {
			err = errors.Join(err, list.add(&client.RecordPage{Records: records}))
		}
		if hasBegun := got.Len() > 0; hasBegun != (want.Len() > heldListBytes && c.json) {
			t.Errorf("%+v: %d of %d bytes were printed before the end", c, got.Len(), want.Len())
		}
		page.Records = page.Records[:0]
		err = errors.Join(err, list.end(page, found{RecordPage: page}))
		list.close()
		if err != nil || got.String() != want.String() {
			t.Errorf("%+v: %v\nwant %.600s\ngot  %.600s", c, err, &want, &got)
		}
	}
}
