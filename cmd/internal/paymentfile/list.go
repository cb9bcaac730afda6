// Package paymentfile signs a list of payments into a file, and submits such a file. The file has a canonical transaction
// on each line, like the body of POST /v1/transactions/batch. Its nonces are fixed, so it cannot pay twice however often
// it is submitted, and it needs no outbox.
package paymentfile

import (
	"bytes"
	"crypto"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/payee"
	"github.com/lp2pnode/lp2pnode/internal/signer"
)

// ReadList returns the unsigned payments in CSV rows of receiver, amount and optional text. A first row is a header only if
// its second field is the word amount, because a payment with a wrong amount must not pass for one.
func ReadList(raw []byte, addressOf func(string) (chain.Address, error)) (list []chain.Transaction, _ error) {
	rows := csv.NewReader(bytes.NewReader(raw))
	rows.FieldsPerRecord = -1
	hasShortRow, numericText := false, 0
	for isFirst := true; ; isFirst = false {
		row, err := rows.Read()
		if err == io.EOF {
			break
		} else if err != nil {
			return nil, err // It names the line.
		}
		hasShortRow = hasShortRow || len(row) == 2
		if isFirst && len(row) > 1 && strings.EqualFold(input.Trim(row[1]), "amount") {
			continue
		}
		line, _ := rows.FieldPos(0)
		t, err := readRow(row, addressOf)
		if err != nil {
			return nil, fmt.Errorf("line %d: %w", line, err)
		}
		if _, err := strconv.ParseUint(t.Data, 10, 64); err == nil && numericText == 0 {
			numericText = line
		}
		list = append(list, t)
	}
	if hasShortRow && numericText > 0 {
		return nil, fmt.Errorf("line %d: the amount seems to have a comma: remove it, or give every row a third field if the number after it is a text", numericText)
	}
	if len(list) == 0 {
		return nil, errors.New("it has no payment")
	}
	return list, nil
}

func readRow(row []string, addressOf func(string) (chain.Address, error)) (t chain.Transaction, err error) {
	if len(row) < 2 || len(row) > 3 || input.Trim(row[0]) == "" {
		return t, fmt.Errorf("want a receiver, an amount and perhaps a text, with commas between them, got %.120q", row)
	}
	if t.Amount, err = strconv.ParseUint(input.Trim(row[1]), 10, 53); err != nil {
		return t, fmt.Errorf("want an amount that has only digits, up to %d, got %.60q", uint64(canonical.MaxInteger), row[1])
	}
	if len(row) == 3 {
		t.Data = row[2]
	}
	if t.To, err = addressOf(input.Trim(row[0])); err != nil {
		return t, err
	}
	return t, Check(t)
}

// Check returns why a payment must not be signed.
func Check(t chain.Transaction) error {
	switch {
	case t.To == chain.SystemAddress:
		return errors.New("a file cannot pay the system account")
	case !utf8.ValidString(t.Data):
		return fmt.Errorf("want text in UTF-8, got %.60q", t.Data)
	}
	return payee.Check(t.To)
}

// Summary describes a file that was signed.
type Summary struct {
	From       chain.Address `json:"from"`
	Count      int           `json:"count"`
	Total      uint64        `json:"total"`
	Fees       uint64        `json:"fees"`
	FirstNonce uint64        `json:"first_nonce"`
	NextNonce  uint64        `json:"next_nonce"` // for the next file
	Largest    int           `json:"-"`          // size of a transaction
}

// Sign returns the file of some payments, which get consecutive nonces. Equal arguments give the same file.
func Sign(rules *chain.Rules, key crypto.Signer, list []chain.Transaction, nonce, fee uint64) (file []byte, s Summary, _ error) {
	s = Summary{Count: len(list), FirstNonce: nonce, NextNonce: nonce + uint64(len(list))}
	for i, t := range list {
		t.Nonce, t.Fee = nonce+uint64(i), fee
		if s.Total, s.Fees = s.Total+t.Amount, s.Fees+fee; s.Total+s.Fees > canonical.MaxInteger {
			return nil, s, errors.New("the payments add up to more than an account can have")
		}
		tx, err := signer.Transaction(rules, t, key)
		if err == nil {
			_, err = rules.DecodeUnverified(tx.Raw())
		}
		if err != nil {
			return nil, s, fmt.Errorf("payment %d: %w", i+1, err)
		}
		s.From, s.Largest = tx.From, max(s.Largest, len(tx.Raw()))
		file = append(append(file, tx.Raw()...), '\n')
	}
	return file, s, nil
}
