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

	"github.com/lp2pnode/lp2pnode/api/client"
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
	var next chain.Hash
	if found.Format == record.Log && found.Result == record.Valid && alone.askedNode {
		next = v.checkEndOfLog(ctx, &found.Verdict)
	}
	answer := batchVerdict{
		verdict: v.newVerdict(found.Verdict), Format: found.Format, Items: found.Items, Erased: found.Erased,
		Unproved: found.Unproved, Item: found.Item, DamagedLine: found.DamagedLine, Continued: next,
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

// checkEndOfLog adds to a valid verdict whether the node has a later batch, and returns its transaction.
func (v *verifier) checkEndOfLog(ctx context.Context, found *record.Verdict) (next chain.Hash) {
	node, err := v.client()
	if err != nil || node == nil {
		return next // the notice says why
	}
	result := record.NotValid
	switch next, err = nextBatch(ctx, node, &found.Receipt.Transaction); {
	case err != nil:
		result = record.NotProved
		found.Summary += ", but it is not known whether the log goes on"
		found.Basis += " The search for a later batch failed: " + oneLine(err) + "."
	case next != chain.Hash{}:
		found.Summary += ", but the log goes on"
		found.Basis += fmt.Sprintf(" The node has the next batch in transaction %s, so this receipt file is an old copy, or was cut.", next)
	default:
		return next
	}
	if v.current {
		found.Result, found.Final = result, false
	}
	return next
}

// nextBatch returns the transaction that continues a batch of a log, or zero if the node has none.
func nextBatch(ctx context.Context, node *client.Client, batch *chain.Transaction) (none chain.Hash, err error) {
	const most = 100 // of one answer
	previous := chain.Hash(sha256.Sum256([]byte(batch.Data)))
	mentions, err := node.Records(ctx, previous, most)
	if err != nil {
		return none, err
	}
	for _, m := range mentions {
		if m.From != batch.From {
			continue
		}
		s, err := node.Transaction(ctx, m.ID)
		if err != nil {
			return none, err
		} else if s.Transaction.IsZero() {
			continue
		}
		if b, err := record.ParseBatch(s.Transaction.Data); err == nil && b.Previous == previous {
			return unlessStolen(ctx, node, m)
		}
	}
	if len(mentions) == most {
		return none, fmt.Errorf("%d or more other records mention the batch's hash %s", most, previous)
	}
	return none, nil
}

// unlessStolen returns the id of a record, or zero if its key was stolen at that time.
func unlessStolen(ctx context.Context, node *client.Client, r client.Record) (none chain.Hash, err error) {
	if r.Organisation != "" {
		if account, err := node.Account(ctx, r.From); err != nil || account.Writer.StolenAt(r.Height) {
			return none, err
		}
	}
	return r.ID, nil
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
