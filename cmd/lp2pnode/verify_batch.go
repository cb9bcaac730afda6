package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"strconv"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/lp2pnode/lp2pnode/api/client/archive"
	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/input"
	"github.com/lp2pnode/lp2pnode/chain/record"
	"github.com/lp2pnode/lp2pnode/chain/store"
)

// batchVerdict is the answer of verify about an archive, a log or one item. Its JSON also has the
// field differences.
type batchVerdict struct {
	*verdict
	Format      record.Format `json:"format,omitzero"`
	Items       uint64        `json:"items"`
	Erased      uint64        `json:"erased"`
	Unproved    uint64        `json:"unproved"`
	Item        string        `json:"item,omitzero"`
	DamagedLine uint64        `json:"damaged_line,omitzero"`
	Continued   chain.Hash    `json:"continued,omitzero"` // the transaction of a later batch of the log
}

// isBatchFile reports whether the receipt is that of an archive, a log or one item. It takes nothing
// from standard input, and leaves errors to the reader of single receipts.
func (v *verifier) isBatchFile(path string) bool {
	var from io.Reader
	if path == "-" {
		taken := &bytes.Buffer{}
		from, v.in = io.TeeReader(v.in, taken), io.MultiReader(taken, v.in)
	} else {
		f, err := store.OpenRegular(vfs.Default, path)
		if err != nil {
			return false
		}
		defer f.Close()
		from = f
	}
	start, _ := io.ReadAll(io.LimitReader(input.NewReader(from), 4096))
	return record.IsBatchFile(start)
}

// runBatch is verify for an archive, a log or one item. It does nothing for other receipts.
func (v *verifier) runBatch(ctx context.Context, path string, o record.Options) (handled bool, err error) {
	if !v.isBatchFile(path) {
		return false, nil
	}
	defer v.collectSooner()()
	alone := *v // checks the receipt without --file
	alone.file = ""
	options := archive.VerifyOptions{
		Options:       o,
		VerifyReceipt: func(receipt []byte, o record.Options) (record.Verdict, error) { return alone.check(ctx, receipt, o) },
		LeftOut:       func(path string, why error) { v.progress("").note(fmt.Sprintf("left out %q: %v", path, why)) },
	}
	if path == "-" {
		options.Text = v.in
	}
	found, err := archive.Verify(ctx, path, v.file, options)
	if err != nil {
		return true, asUsage(err) // status 1 means NOT VALID
	}
	answer := batchVerdict{
		verdict: v.newVerdict(found.Verdict), Format: found.Format, Items: found.Items, Erased: found.Erased,
		Unproved: found.Unproved, Item: found.Item, DamagedLine: found.DamagedLine,
	}
	if found.Format == record.Log && found.Result == record.Valid && o.Trust == nil {
		if answer.Continued = v.laterBatch(ctx, &found.Receipt.Transaction, o); answer.Continued != (chain.Hash{}) {
			answer.Summary += ", but the log goes on"
			answer.Basis += fmt.Sprintf(" The node has the next batch in transaction %s, so this receipt file is an old copy, or was cut.", answer.Continued)
		}
	}
	switch err := v.printBatchVerdict(answer, found); {
	case err != nil:
		return true, asUsage(err)
	case found.Result == record.NotValid:
		return true, problems{}
	case found.Result == record.NotProved:
		return true, usageError{problems{}}
	}
	return true, nil
}

// laterBatch returns the transaction that continues the last batch of a log, or zero. It asks the
// node that check asks.
func (v *verifier) laterBatch(ctx context.Context, last *chain.Transaction, o record.Options) (id chain.Hash) {
	node, err := v.client()
	if err != nil || node == nil || o.Genesis != nil && !v.options.given("api") {
		return id
	}
	previous := chain.Hash(sha256.Sum256([]byte(last.Data)))
	mentions, _ := node.Records(ctx, previous, 100) // without an answer, the verdict says what it cannot know
	for _, m := range mentions {
		if m.From != last.From {
			continue
		}
		if s, err := node.Transaction(ctx, m.ID); err == nil && !s.Transaction.IsZero() {
			if b, err := record.ParseBatch(s.Transaction.Data); err == nil && b.Previous == previous {
				return m.ID
			}
		}
	}
	return id
}

// printBatchVerdict prints the differences one by one, because there may be millions.
func (v *verifier) printBatchVerdict(answer batchVerdict, found *record.BatchVerdict) error {
	out, separator := bufio.NewWriter(v.out), "\n"
	if !v.json {
		printVerdict(v.out, answer.verdict)
		for d := range found.Differences() {
			name := d.Path
			if d.Line > 0 {
				name = fmt.Sprint("line ", d.Line)
			} else if quoted := strconv.Quote(name); quoted != `"`+name+`"` {
				name = quoted
			}
			fmt.Fprintf(out, "%s%-8s %s\n", separator, d.Change, name)
			separator = ""
		}
		if err := out.Flush(); err != nil {
			return err
		}
		return v.out.flush()
	}
	var fields bytes.Buffer
	if err := printJSON(&fields, answer); err != nil {
		return err
	}
	fmt.Fprintf(out, "%s,\n  \"differences\": [", bytes.TrimSuffix(fields.Bytes(), []byte("\n}\n")))
	for d := range found.Differences() {
		raw, err := json.Marshal(d)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "%s    %s", separator, raw)
		separator = ",\n"
	}
	fmt.Fprint(out, "\n  ]\n}\n")
	return out.Flush()
}
