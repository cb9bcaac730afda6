package paymentlist

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/lp2pnode/lp2pnode/internal/input"
)

// columns has the index of each column in a row. That of the text may be -1.
type columns struct{ receiver, amount, text int }

var usualColumns = columns{receiver: 0, amount: 1, text: 2}

func (c columns) count() int { return max(c.receiver, c.amount, c.text) + 1 }

func columnName(field string) string { return strings.ToLower(input.Trim(field)) }

// isHeader reports whether a first row names the column amount, and has no number. A payment with a wrong amount must not
// pass for a header, because it would be left out without a word.
func isHeader(fields []string) bool {
	isAmount := func(field string) bool { return columnName(field) == "amount" }
	hasDigit := func(field string) bool { return strings.ContainsAny(field, "0123456789") }
	return slices.ContainsFunc(fields, isAmount) && !slices.ContainsFunc(fields, hasDigit)
}

// readHeader refuses a column that it does not know, because that may have something that the payer wants to be used, such
// as a fee or the real address.
func readHeader(fields []string) (columns, error) {
	c := columns{receiver: -1, amount: -1, text: -1}
	for i, field := range fields {
		var column *int
		switch columnName(field) {
		case "address", "to", "receiver", "recipient", "payee", "account", "key", "name":
			column = &c.receiver
		case "amount":
			column = &c.amount
		case "text", "data", "memo", "note", "message", "reference", "description", "comment":
			column = &c.text
		default:
			return c, fmt.Errorf("want only the columns address, amount and text, got %.60q: rename or remove that column", field)
		}
		if *column >= 0 {
			return c, fmt.Errorf("the columns %.60q and %.60q could both be meant: remove one of them", fields[*column], field)
		}
		*column = i
	}
	if c.receiver < 0 {
		return c, errors.New("the header has no column for the receiver: name it address")
	}
	return c, nil
}
