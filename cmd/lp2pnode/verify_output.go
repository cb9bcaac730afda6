package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/record"
)

// verdict is the answer of verify.
type verdict struct {
	Result  record.Result `json:"result"`
	Code    record.Code   `json:"code"`          // why
	Summary string        `json:"summary"`       // what is proved, or why not
	Basis   string        `json:"basis"`         // what the result depends on, or what to do
	Final   bool          `json:"final"`         // validators have made the last block final
	Signed  bool          `json:"signed"`        // the signature of the sender was checked, and is valid
	Date    time.Time     `json:"date,omitzero"` // by which the record existed, if that is proved

	Findings []record.Finding `json:"findings"` // all of them, the deciding one first

	Recoveries []chain.Hash `json:"recoveries,omitempty"` // of the node, which --recovery does not name

	Organisation string `json:"organisation,omitempty"` // for which the sender wrote, if that is proved

	Predecessor *ledgerName `json:"predecessor,omitempty"` // against which the receipt was checked

	Witnessed *record.Witnessed `json:"witnessed,omitempty"` // with --policy
	Stamped   time.Time         `json:"stamped,omitzero"`    // what a time-stamp itself says

	Status record.Status `json:"status,omitempty"` // whether the record still holds
	Notice string        `json:"notice,omitempty"` // the same in words
	*evidence
}

// ledgerName identifies a ledger.
type ledgerName struct {
	ChainID string     `json:"chain_id"`
	Genesis chain.Hash `json:"genesis"`
}

// evidence is what a consistent receipt says.
type evidence struct {
	Transaction chain.Hash    `json:"transaction"`
	From        chain.Address `json:"from"`
	Data        string        `json:"data"`
	Block       chain.Hash    `json:"block"`
	Height      uint64        `json:"height"`
	Timestamp   uint64        `json:"timestamp"` // of the block, Unix ms
	Index       uint64        `json:"index"`
	Tip         chain.Cursor  `json:"tip"`
	Work        chain.Work    `json:"work"` // of both headers, in hashes

	receipt *chain.Receipt
}

func newEvidence(r *chain.Receipt) *evidence {
	tx := chain.NewTransaction(r.Transaction)
	return &evidence{
		Transaction: tx.ID(), From: tx.From, Data: tx.Data,
		Block: r.Header.Hash, Height: r.Header.Height, Timestamp: r.Header.Timestamp, Index: r.TxIndex, Tip: r.Tip.Cursor(),
		Work: chain.Work{}.Add(r.Header.Difficulty).Add(r.Tip.Difficulty), receipt: r,
	}
}

// batchVerdict is the answer of verify about an archive, a log or one item. Its JSON also has the
// field differences.
type batchVerdict struct {
	*verdict
	Format      record.Format `json:"format,omitzero"`
	Items       uint64        `json:"items"`
	Erased      uint64        `json:"erased"`
	Unproved    uint64        `json:"unproved"`
	ProvedLines *uint64       `json:"proved_lines,omitzero"` // of a log that has grown
	Item        string        `json:"item,omitzero"`
	DamagedLine uint64        `json:"damaged_line,omitzero"`
	Continued   chain.Hash    `json:"continued,omitzero"` // the transaction of a later batch of the log

	Excluded []string `json:"excluded,omitzero"` // patterns
	Skipped  []string `json:"skipped,omitzero"`  // links and special files
	record.Lineage
}

// showVerdict prints a verdict.
func (v *verifier) showVerdict(found *record.BatchVerdict) error {
	out := &verdict{Result: found.Result, Code: found.Code, Summary: found.Summary, Basis: found.Basis, Final: found.Final, Signed: found.Signed, Date: found.Date}
	out.Status, out.Notice, out.Organisation = found.Status, found.Notice, found.Organisation
	out.Witnessed, out.Stamped, out.Findings = found.Witnessed, found.Stamped, found.Findings()
	out.Recoveries = found.UnnamedRecoveries()
	if earlier := found.Predecessor; earlier != nil {
		out.Predecessor = &ledgerName{earlier.Params.ChainID, earlier.Genesis().Hash}
	}
	if found.Receipt != nil {
		out.evidence = newEvidence(found.Receipt)
	}
	if found.Format == "" && found.DamagedLine == 0 {
		return v.show(printVerdict)(out, nil)
	}
	var provedLines *uint64
	if found.Code == record.CodeLogGrown || found.ProvedLines > 0 {
		provedLines = &found.ProvedLines
	}
	return v.printBatchVerdict(batchVerdict{
		ProvedLines: provedLines, Excluded: found.Excluded, Skipped: found.Skipped, Lineage: found.Lineage,

		verdict: out, Format: found.Format, Items: found.Items, Erased: found.Erased,
		Unproved: found.Unproved, Item: found.Item, DamagedLine: found.DamagedLine, Continued: found.Continued,
	}, found)
}

func printVerdict(out *printer, v *verdict) {
	out.printf("%s: %s\n\n%s\n", v.Result, v.Summary, v.Basis)
	if v.Notice != "" {
		out.printf("\n%s\n", v.Notice)
	}
	if v.evidence == nil {
		return
	}
	r := v.receipt
	out.printf("\n")
	out.row("transaction", v.Transaction)
	printTransaction(out, &r.Transaction, v.Organisation, v.Organisation != "" || r.Writer != nil)
	block, tip := fmt.Sprintf("%d, %s", v.Height, v.Block), fmt.Sprintf("block %d, %s", v.Tip.Height, v.Tip.Hash)
	if slices.ContainsFunc(v.Findings, func(f record.Finding) bool { return f.Code == record.CodeOtherHash }) {
		// A forged receipt would pass with either hash in the place of the trusted one.
		block, tip = fmt.Sprint(v.Height), fmt.Sprint("block ", v.Tip.Height)
	}
	out.row("block", block)
	out.row("position", fmt.Sprintf("transaction %d of %d in the block", r.TxIndex+1, r.TxCount))
	out.row("block time", time.UnixMilli(int64(v.Timestamp)).UTC().Format("2006-01-02 15:04:05 UTC"))
	out.row("leads to", tip)
	if r.Tip.Signature == (chain.Signature{}) {
		out.row("work", fmt.Sprintf("to forge both blocks takes %s hashes", v.Work))
	}
	if v.Signed && v.Predecessor != nil {
		out.row("signature", "valid for the earlier ledger "+v.Predecessor.ChainID)
	} else if v.Signed {
		out.row("signature", "valid for this chain")
	} else if v.Result != record.NotValid {
		out.row("not checked", "signature and balance, which the nodes of the chain check")
	}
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
	if err := printJSON(&fields, v.withCutOff(answer)); err != nil {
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
