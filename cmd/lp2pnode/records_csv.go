package main

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/lp2pnode/lp2pnode/api/client"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// The page writes the same bytes, in api/web/page/csv.js. Without the mark at the start, Excel does not read UTF-8.
const csvHeader = "\ufefftime,organisation,key,kind,name,subject,text,sha256,size,items,status,final,block,transaction,basis\r\n"

var (
	notText      = regexp.MustCompile(`^\P{L}|(?i)^(true|false|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*[ ./,-]*\d[\d ./,:-]*) *$`)
	laterFormula = regexp.MustCompile(`([;\t\r\n])([ "]*[=+@-])`) // where the separator is the semicolon, a cell begins there
	likeNumber   = regexp.MustCompile(`^\d+(e\d+)?$`)
)

// textCell returns a user's text as a cell. It has an apostrophe where a spreadsheet would see a
// formula, a number or a date.
func textCell(text string) string {
	if text == "" {
		return ""
	}
	if notText.MatchString(text) {
		text = "'" + text
	}
	return `"` + cellEscapes.Replace(laterFormula.ReplaceAllString(text, "$1'$2")) + `"`
}

var cellEscapes = strings.NewReplacer(`"`, `""`, "\x00", "\ufffd")

func csvLines(page *client.RecordPage) string {
	var lines strings.Builder
	for _, r := range page.Records {
		lines.WriteString(strings.Join(csvCells(r, page.Behind != ""), ",") + "\r\n")
	}
	return lines.String()
}

func csvCells(r client.RecordEntry, behind bool) []string {
	kind, final := "text", "no"
	var name, sum, size, items string
	switch batch, notBatch := record.ParseBatch(r.Text); {
	case r.File != nil:
		kind, name, sum, size = "file", r.File.Name, r.File.SHA256.String(), fmt.Sprint(r.File.Size)
	case r.Withdrawal:
		kind = "withdrawal"
	case notBatch == nil:
		if kind, items = "log", fmt.Sprint(cmp.Or(batch.Files, batch.Lines)); batch.Files > 0 {
			kind = "archive"
		}
	}
	if likeNumber.MatchString(sum) {
		sum = textCell(sum)
	}
	if behind && r.Standing.Status == record.Current {
		r.Standing.Status = record.Unknown
	}
	if r.Settled {
		final = "yes"
	}
	return []string{
		time.UnixMilli(int64(r.Timestamp)).UTC().Format("2006-01-02T15:04:05.000Z"), textCell(r.Organisation), wordCell(string(r.From)), kind,
		textCell(name), textCell(r.Subject), textCell(r.Text), sum, size, items,
		wordCell(string(r.Standing.Status)), final, fmt.Sprint(r.Height), r.ID.String(), "the node's word",
	}
}

var plainWord = regexp.MustCompile(`^\w*$`)

// wordCell returns a cell for which an honest node sends only letters and digits.
func wordCell(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return textCell(word)
}
