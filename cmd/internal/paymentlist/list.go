// Package paymentlist reads a list of payments from a CSV file, as a person types it or a spreadsheet saves it. A payment
// cannot be taken back, so the package refuses each row that could be read in two ways, and names its line.
package paymentlist

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/payee"
)

// The limits of a list.
const (
	MaxPayments = 250_000
	MaxBytes    = 64 << 20
)

// Payment is a row of a list. Its transaction has only To, Amount and Data.
type Payment struct {
	Line int
	chain.Transaction

	looksSplit bool // the amount and the text are written like one number with a comma
}

// Read returns the payments of a text in UTF-8, or an error about the first row that is no good. A row has a receiver, an
// amount and perhaps a text, in that order unless a header names the columns. addressOf reads a receiver, and is called
// once for each.
func Read(text []byte, addressOf func(string) (chain.Address, error)) (list []Payment, _ error) {
	rows, err := readRows(text)
	if err != nil {
		return nil, err
	}
	r := reader{columns: usualColumns, addressOf: addressOf, receivers: map[string]chain.Address{}}
	if len(rows) > 0 && isHeader(rows[0].fields) {
		if r.columns, err = readHeader(rows[0].fields); err != nil {
			return nil, fmt.Errorf("line %d: %w", rows[0].line, err)
		}
		r.hasHeader = true
		r.width = rows[0].written
		rows = rows[1:]
	}
	switch {
	case len(rows) == 0:
		return nil, errors.New("it has no payment: want a row with a receiver and an amount for each")
	case len(rows) > MaxPayments:
		return nil, errTooLong(rows[MaxPayments].line)
	}
	r.hasShortRow = slices.ContainsFunc(rows, func(row row) bool { return row.written < r.columns.count() })
	for i, row := range rows {
		t, err := r.payment(row)
		if err != nil && i == 0 && !r.hasHeader {
			return nil, fmt.Errorf("line %d: %w; if that line is a title, remove it, and if it is a header, name its columns address, amount and text", row.line, err)
		} else if err != nil {
			return nil, fmt.Errorf("line %d: %w", row.line, err)
		}
		joined := fmt.Sprintf("%d,%s", t.Amount, t.Data)
		looksSplit := splitNumber.MatchString(joined) && bytes.Contains(row.raw, []byte(joined))
		list = append(list, Payment{row.line, t, looksSplit})
	}
	return list, nil
}

// Doubt returns a warning about the first payment whose row is well formed under its header, but looks like a slip, or "".
func Doubt(list []Payment) string {
	i := slices.IndexFunc(list, func(p Payment) bool { return p.looksSplit })
	if i < 0 {
		return ""
	}
	return fmt.Sprintf("line %d has the amount %d and the text %q: if they are meant as one amount, write it without the comma", list[i].Line, list[i].Amount, list[i].Data)
}

func errTooLong(line int) error {
	return fmt.Errorf("line %d: a list may have at most %d payments, so divide it", line, MaxPayments)
}

// row is a record of a CSV file that is not empty.
type row struct {
	line    int
	fields  []string // without the empty ones at the end
	written int      // the number of fields with them
	raw     []byte
}

func (r row) field(column int) string {
	if column < 0 || column >= len(r.fields) {
		return ""
	}
	return r.fields[column]
}

// readRows splits a text. No receiver, amount or name of a column has a separator, so the first one in the text is that of the file.
func readRows(text []byte) (rows []row, _ error) {
	if !bytes.Contains(text, []byte("\n")) { // Excel's format for the Macintosh ends its lines with a carriage return.
		text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
	}
	records := csv.NewReader(bytes.NewReader(text))
	records.FieldsPerRecord = -1
	if i := bytes.IndexAny(text, ",;\t"); i >= 0 {
		records.Comma = rune(text[i])
		// A space after the first separator belongs to each. With tabs, the option would swallow empty fields too.
		records.TrimLeadingSpace = text[i] != '\t' && bytes.HasPrefix(text[i+1:], []byte(" "))
	}
	for {
		start := records.InputOffset()
		fields, err := records.Read()
		if err == io.EOF {
			return rows, nil
		} else if parse, ok := errors.AsType[*csv.ParseError](err); ok {
			return nil, fmt.Errorf("line %d: %w: put the whole field in quotes, and double each quote inside it", parse.StartLine, parse.Err)
		} else if err != nil {
			return nil, err
		}
		next := row{written: len(fields), raw: text[start:records.InputOffset()]}
		next.line, _ = records.FieldPos(0)
		for len(fields) > 0 && input.Trim(fields[len(fields)-1]) == "" {
			fields = fields[:len(fields)-1]
		}
		next.fields = fields
		namesSeparator := len(rows) == 0 && slices.Equal(fields, []string{"sep="}) // Excel reads and writes such a first line.
		if len(fields) == 0 || namesSeparator {
			continue
		}
		if len(rows) > MaxPayments { // One may be the header.
			return nil, errTooLong(next.line)
		}
		rows = append(rows, next)
	}
}

// reader reads the rows of one list.
type reader struct {
	columns     columns
	hasHeader   bool
	width       int  // the number of fields of the header, with the empty ones at its end
	hasShortRow bool // some row lacks a column, so an unquoted comma in an amount need not make its row too long
	addressOf   func(string) (chain.Address, error)
	receivers   map[string]chain.Address
}

func (r *reader) payment(row row) (t chain.Transaction, err error) {
	if len(row.fields) > r.columns.count() {
		return t, fmt.Errorf("want at most %d fields, got %.120q: write an amount without separators, and put a text with one in quotes", r.columns.count(), row.fields)
	}
	receiver := input.Trim(row.field(r.columns.receiver))
	amount := input.Trim(row.field(r.columns.amount))
	if receiver == "" || amount == "" {
		return t, fmt.Errorf("want a receiver and an amount, got %.120q", row.fields)
	}
	t.Amount, err = strconv.ParseUint(amount, 10, 64)
	if t.Amount > canonical.MaxInteger {
		return t, fmt.Errorf("want an amount of at most %d, got %.60q", uint64(canonical.MaxInteger), amount)
	}
	if err != nil {
		return t, fmt.Errorf("want an amount in whole coins with only digits, got %.60q", amount)
	}
	t.Data = row.field(r.columns.text)
	if !utf8.ValidString(t.Data) {
		return t, fmt.Errorf("want text in UTF-8, got %.60q: save the list as CSV in UTF-8", t.Data)
	}
	if err := r.checkComma(row, amount, t.Data); err != nil {
		return t, err
	}
	t.To, err = r.receiver(receiver)
	return t, err
}

var (
	// restOfNumber matches what may follow the comma of a number, in any convention, and perhaps a unit.
	restOfNumber = regexp.MustCompile(`^\d+(\.\d+)?(\s*[\pL\p{Sc}]*|\s+coins?)\s*$`)
	// splitNumber matches a number with one thousands separator, or with a decimal comma.
	splitNumber = regexp.MustCompile(`^(\d{1,3},\d{3}(\.\d+)?|\d+,\d{1,2})\s*$`)
)

// checkComma refuses an amount and a text that may be one number with a comma. A header says that the text has a column of its
// own, so a doubt is left only if the row is wider than the header, or if other rows omit that column.
func (r *reader) checkComma(row row, amount, text string) error {
	joined := amount + "," + text
	if !bytes.Contains(row.raw, []byte(joined)) || r.columns.text != r.columns.amount+1 {
		return nil
	}
	switch {
	case !r.hasHeader && restOfNumber.MatchString(text):
		return fmt.Errorf("%.60q may be one amount, or the amount %s with a text: write an amount without a comma, or begin the list with the header address,amount,text", joined, amount)
	case r.hasHeader && row.written > r.width && restOfNumber.MatchString(text), r.hasShortRow && splitNumber.MatchString(joined):
		return fmt.Errorf("%.60q may be one amount, or the amount %s with a text: write an amount without a comma, or put the text in quotes", joined, amount)
	}
	return nil
}

func (r *reader) receiver(text string) (chain.Address, error) {
	if address, isKnown := r.receivers[text]; isKnown {
		return address, nil
	}
	address, err := r.addressOf(text)
	if err == nil {
		err = CheckReceiver(address)
	}
	if err == nil {
		r.receivers[strings.Clone(text)] = address
	}
	return address, err
}

// CheckReceiver returns why a file must not pay an address, or nil.
func CheckReceiver(to chain.Address) error {
	if to == chain.SystemAddress {
		return errors.New("a file cannot pay the system account: bond coins with lp2pnode validator bond")
	}
	return payee.Check(to)
}
