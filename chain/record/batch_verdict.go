package record

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/chain/input"
)

// BatchOptions are the options of [VerifyBatch]. Set at most one of Directory and Content.
type BatchOptions struct {
	Options // without File

	Directory   iter.Seq[Entry] // the files that must be on record, in the order of their paths
	Content     io.Reader       // the one file, or the log, that must be on record
	ContentPath string          // where that file is, with slashes
	ContentName string          // of Directory or Content, for messages

	// VerifyReceipt, if not nil, replaces [Verify] for the receipt that decides. With it you can ask
	// a node about a block that you do not know in advance.
	VerifyReceipt func(receipt []byte, o Options) (Verdict, error)
}

// BatchVerdict says what the receipt file of an archive, a log or one item proves. Its Receipt and
// Date are those of the last batch that has a receipt.
type BatchVerdict struct {
	Verdict
	Format      Format
	Items       uint64 // files or lines, with the erased and the unproved ones
	Erased      uint64 // items of which the verdict says nothing
	Unproved    uint64 // the last lines of a log, which have no receipt yet
	Item        string // the recorded path, if the verdict is about one file
	DamagedLine uint64 // of the receipt file, or 0

	differences differences
}

// comparison builds a BatchVerdict.
type comparison struct {
	BatchOptions
	BatchVerdict
	subject     string   // what is on record
	mismatch    string   // why the content is not, unless differences says it
	notes       []string // sentences for the basis
	erasedLines []string // the first numbers
}

// VerifyBatch returns the verdict on the receipt file of an archive, a log or one item (protocol
// §9.4). It reads streams. An error means that one of them cannot be read.
func VerifyBatch(file io.Reader, o BatchOptions) (*BatchVerdict, error) {
	if o.File != nil {
		return nil, errors.New("to compare a file with a batch, set Content and not File")
	}
	o.Name, o.ContentName = cmp.Or(o.Name, "the receipt file"), cmp.Or(o.ContentName, "your copy")
	c := &comparison{BatchOptions: o}
	text := bufio.NewReader(input.NewReader(file))
	read := c.readBatches
	if start, _ := text.Peek(text.Size()); itemMark.Match(start) { // the next read returns the error
		read = c.readItem
	}
	receipt, err := read(text)
	if damage, ok := errors.AsType[*DamageError](err); ok {
		c.rejectDamage(damage)
		return &c.BatchVerdict, nil
	} else if err != nil {
		return nil, err
	}
	switch {
	case receipt == nil:
		c.Result, c.Summary = NotProved, "no line of "+c.Name+" has a receipt yet"
	case c.VerifyReceipt == nil:
		c.Verdict = Verify(receipt.Canonical(), c.Options)
	default:
		if c.Verdict, err = c.VerifyReceipt(receipt.Canonical(), c.Options); err != nil {
			return nil, err
		}
	}
	c.conclude()
	return &c.BatchVerdict, nil
}

// readBatches reads an archive or a log, and returns its last receipt.
func (c *comparison) readBatches(text io.Reader) (*chain.Receipt, error) {
	r, err := newBatchReader(text)
	if err != nil {
		return nil, err
	}
	if c.Format = r.Format(); c.Genesis != nil && c.Format == Log {
		r.onReceipt = c.checkEarlierReceipts(r)
	}
	switch {
	case c.Directory != nil && c.Format == Archive:
		err = c.compareDirectory(r)
	case c.Directory != nil:
		c.mismatch = fmt.Sprintf("%s is a directory, but %s records a log", c.ContentName, c.Name)
	case c.Content != nil && c.Format == Archive:
		err = c.compareFile(r)
	case c.Content != nil:
		err = c.compareLog(r)
	}
	if err == nil {
		err = r.finish()
	}
	c.Items, c.Erased, c.Unproved = r.items(), r.erased, r.items()-r.proved.After-r.proved.Lines-r.proved.Files
	if c.Format == Log {
		c.subject = "a log of " + count(c.Items-c.Unproved, "line")
		if c.Content != nil {
			c.subject = c.ContentName + " with " + count(c.Items, "line")
		}
	}
	c.subject = cmp.Or(c.subject, r.proved.subject())
	return r.receipt, err
}

// checkEarlierReceipts returns a function that checks the signatures of each receipt but the last.
// The verdict does not depend on them, but the proofs of single lines do.
func (c *comparison) checkEarlierReceipts(r *BatchReader) func(*chain.Receipt) error {
	var earlier *chain.Receipt
	var line uint64
	return func(receipt *chain.Receipt) error {
		if earlier != nil {
			if v := Verify(earlier.Canonical(), Options{Genesis: c.Genesis, Recoveries: c.Recoveries}); v.Result == NotValid {
				r.number = line
				return errors.New(v.Summary)
			}
		}
		earlier, line = receipt, r.receiptLine
		return nil
	}
}

// readItem reads the proof of one item, and returns its receipt.
func (c *comparison) readItem(text io.Reader) (*chain.Receipt, error) {
	c.Format, c.Items = ItemProof, 1
	raw, err := input.ReadAll(text, MaxInputBytes)
	if errors.Is(err, input.ErrTooLarge) || errors.Is(err, input.ErrEncoding) {
		return nil, &DamageError{Line: 1, Err: err}
	} else if err != nil {
		return nil, err
	}
	var p itemProof
	if _, err := canonical.FromJSON(raw, &p); err != nil {
		return nil, locate(raw, err)
	}
	l, number, err := p.check()
	if err != nil {
		return nil, &DamageError{Line: 1, Err: err}
	}
	return &p.Receipt, c.compareItem(&l, number)
}

// locate returns an error about a JSON text with the line of its wrong syntax, or else with line 1.
func locate(raw []byte, why error) error {
	_, err := jsontext.NewDecoder(bytes.NewReader(raw)).ReadValue()
	syntax, ok := errors.AsType[*jsontext.SyntacticError](err)
	if !ok {
		return &DamageError{Line: 1, Err: why}
	}
	line := 1 + bytes.Count(raw[:min(syntax.ByteOffset, int64(len(raw)))], []byte("\n"))
	return &DamageError{Line: uint64(line), Cut: errors.Is(err, io.ErrUnexpectedEOF), Err: why}
}

func (c *comparison) compareItem(l *Leaf, number uint64) error {
	c.Item, c.subject = l.Path, fmt.Sprintf("a file %q with SHA-256 %s", l.Path, l.SHA256)
	if l.Path == "" && l.isHashed() {
		c.subject = fmt.Sprintf("line %d of a log, with SHA-256 %s,", number, l.SHA256)
	} else if l.Path == "" {
		c.subject = fmt.Sprintf("line %d of a log, %s,", number, quote(string(l.Line)))
	}
	switch {
	case c.Directory != nil && l.Path != "":
		c.subject = fmt.Sprintf("the file %q of %s", l.Path, c.ContentName)
		c.findEntry(l)
	case c.Directory != nil:
		c.mismatch = fmt.Sprintf("%s is a directory, but %s records a line", c.ContentName, c.Name)
	case c.Content != nil && l.Path == "":
		c.subject = fmt.Sprintf("line %d of %s", number, c.ContentName)
		return c.findLine(l, number)
	case c.Content != nil:
		file, err := HashFile(c.ContentName, c.Content)
		if c.subject = fmt.Sprintf("%s, as %q,", c.ContentName, l.Path); file.Size != l.Size || file.SHA256 != l.SHA256 {
			c.differences.add(Difference{Change: Changed, Path: l.Path})
			c.mismatch = fmt.Sprintf("%s is not the file %q on record", c.ContentName, l.Path)
		}
		return err
	}
	return nil
}

func (c *comparison) rejectDamage(damage *DamageError) {
	c.BatchVerdict = BatchVerdict{Format: c.Format, DamagedLine: damage.Line}
	c.Result, c.Summary = NotValid, fmt.Sprintf("%s is damaged or forged in %v", c.Name, damage)
	c.Basis = "If another program has added that line, remove it. Otherwise use another copy of the receipt file. The chain has only its root, so no node can make it again."
	if damage.Cut || errors.Is(damage, errNoReceipt) {
		c.Summary = fmt.Sprintf("%s is cut off at %v", c.Name, damage)
		c.Basis = "If lp2pnode record was interrupted, repeat that command. Otherwise get a whole copy of the receipt file."
	}
}

// conclude turns the verdict on the receipt into that on the items.
func (c *comparison) conclude() {
	if c.Format != ItemProof { // a later receipt replaces the one before
		c.Basis = strings.Replace(c.Basis, " --out new-receipt.json", " >> COPY, where COPY is a copy of "+c.Name, 1)
	}
	if c.Notice != "" && c.Format == Log {
		c.Notice = "The status of a log is that of its last batch. " + c.Notice
	} else if c.Notice != "" && c.Format == ItemProof && c.Item == "" {
		c.Notice = "The status of a line is that of its own batch. " + c.Notice
	}
	if c.Result == NotValid { // so the leaves mean nothing
		c.differences = differences{}
		return
	}
	var counts []string
	for i, n := range c.differences.counts {
		if n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", n, changes[i]))
		}
	}
	named := c.Verdict.Organisation != ""
	unreadable := c.differences.counts[len(changes)-1] > 0
	switch {
	case c.mismatch != "" || len(counts) > 1 || len(counts) == 1 && !unreadable:
		c.override(NotValid, cmp.Or(c.mismatch, fmt.Sprintf("%s differs from the archive on record: %s", c.ContentName, strings.Join(counts, ", "))))
	case unreadable:
		c.override(NotProved, fmt.Sprintf("a part of %s cannot be read, so it was not compared", c.ContentName))
	case c.Result == Valid && c.Unproved > 0:
		summary := fmt.Sprintf("%s has no receipt yet from line %d of the log on", c.Name, c.Items-c.Unproved+1)
		if named {
			summary += "; the part before was " + c.onRecordBy()
		}
		c.override(NotProved, summary)
	case c.Result == Valid:
		c.Summary = c.subject + " was " + c.onRecordBy()
		if c.Erased > 0 && c.Item == "" {
			c.Summary += ", except for " + count(c.Erased, "erased item")
		} else if c.Erased > 0 { // also after a match by path, because the erased path may be longer
			c.Summary += ", but " + count(c.Erased, "erased item") + " may have had its path"
		}
	}
	c.explainLimits()
	if named && c.Unproved > 0 {
		c.notes = append(c.notes, `If its key is revoked, no further receipt comes: to get VALID for the proved part, see "A log of a revoked key" in docs/organisations.md.`)
	}
	c.Basis = strings.TrimSpace(strings.Join(append([]string{c.Basis}, c.notes...), " "))
}

// onRecordBy returns the end of the summary of a valid receipt.
func (c *comparison) onRecordBy() string {
	return c.Summary[max(0, strings.LastIndex(c.Summary, "on record by ")):]
}

// override replaces the result, and moves that of the receipt into the basis.
func (c *comparison) override(result Result, summary string) {
	switch {
	case c.Result == Valid && c.Format == Log:
		c.Basis = fmt.Sprintf("Up to line %d, the log in %s was %s. %s", c.Items-c.Unproved, c.Name, c.onRecordBy(), c.Basis)
	case c.Result == Valid:
		c.Basis = fmt.Sprintf("The content of %s was %s. %s", c.Name, c.onRecordBy(), c.Basis)
	default:
		c.Basis = fmt.Sprintf("%s itself is not proved yet: %s. %s", c.Name, c.Summary, c.Basis)
	}
	c.Verdict = Verdict{Result: result, Summary: summary, Basis: c.Basis, Signed: c.Signed, Receipt: c.Receipt}
}

// explainLimits says what a receipt file cannot show.
func (c *comparison) explainLimits() {
	note := func(format string, args ...any) { c.notes = append(c.notes, fmt.Sprintf(format, args...)) }
	if c.Erased > 0 {
		note("%s has %s, of which it proves nothing. Everybody who had the file can have erased them.", c.Name, count(c.Erased, "erased item"))
	}
	if c.Erased > 0 && c.Format == Archive && c.Result == NotValid {
		note("A file whose item is erased counts as new.")
	}
	if n := len(c.erasedLines); n > 0 {
		more := ""
		if uint64(n) < c.Erased {
			more = " and later ones"
		}
		note("An erased line keeps its place in the log, and may have any text. Not compared: line %s%s.", strings.Join(c.erasedLines, ", "), more)
	}
	if c.Unproved > 0 {
		note("If lp2pnode record --lines still runs, try again after the next blocks. Otherwise start it again with this receipt file.")
	} else if c.Format == Log && c.Result == Valid {
		note("The date is that of the last batch. The receipt file cannot show whether the log went on after it.")
	}
}
