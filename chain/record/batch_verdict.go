package record

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"iter"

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

	// IgnoreFile is from ParseIgnoreFile, if Directory has that file, and Exclude from the user. The
	// comparison of Directory with a whole archive leaves out what they match. Each may be nil.
	IgnoreFile, Exclude *Patterns

	// Neighbour, if not nil, hashes the file at a path of the form of ContentPath. If several items
	// of an archive fit ContentPath, the files around it show which directory is the recorded one.
	Neighbour func(path string) (File, error)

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
	ProvedLines uint64 // with CodeLogGrown, the first lines of the log, which are proved
	Item        string // the recorded path, if the verdict is about one file
	DamagedLine uint64 // of the receipt file, or 0

	Excluded []string // the patterns whose files were not compared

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
	log         logFacts
	named       bool   // an item has the path FileName
	renamed     bool   // Content has another name than its item
	rival       string // the path of another item that Content may stand for, and from which it differs
	doubtful    bool   // rival is likelier than Item
	noFile      bool   // the patterns leave no file of the archive
}

// VerifyBatch returns the verdict on the receipt file of an archive, a log or one item (protocol
// §9.4). It reads streams. An error means that one of them cannot be read.
func VerifyBatch(file io.Reader, o BatchOptions) (*BatchVerdict, error) {
	if o.File != nil {
		return nil, errors.New("to compare a file with a batch, set Content and not File")
	}
	if o.Text != "" && (o.Content != nil || o.Directory != nil) {
		return nil, errors.New("want either a text or a file to compare with a batch")
	}
	o.Name, o.ContentName = cmp.Or(o.Name, "the receipt file"), cmp.Or(o.ContentName, "your copy")
	c := &comparison{BatchOptions: o}
	format, text, err := Detect(file)
	if err != nil && !errors.Is(err, input.ErrEncoding) { // the next read says where that is
		return nil, err
	}
	read := c.readBatches
	if format == ItemProof {
		read = c.readItem
	}
	receipt, err := read(text)
	if damage, ok := errors.AsType[*DamageError](err); ok {
		c.rejectDamage(damage)
		c.Verdict = c.printable()
		return &c.BatchVerdict, nil
	} else if err != nil {
		return nil, err
	}
	if c.Verdict, err = c.verifyReceipt(receipt); err != nil {
		return nil, err
	}
	c.conclude()
	c.Verdict = c.printable()
	return &c.BatchVerdict, nil
}

// verifyReceipt returns the verdict on the receipt that decides, which may be nil.
func (c *comparison) verifyReceipt(receipt *chain.Receipt) (Verdict, error) {
	o := c.Options
	o.FileName, o.Text = "", "" // they are about the items
	o.format, o.wholeLog = c.Format, c.Format == Log && c.Unproved == 0
	switch {
	case receipt == nil && c.Format == Archive:
		return c.archiveWithoutReceipt(), nil
	case receipt == nil:
		return Verdict{Result: NotProved, Code: CodeNoReceiptYet, Summary: "no line of " + c.Name + " has a receipt yet"}, nil
	case c.VerifyReceipt != nil:
		return c.VerifyReceipt(receipt.Canonical(), o)
	}
	return Verify(receipt.Canonical(), o), nil
}

// readBatches reads an archive or a log, and returns its last receipt.
func (c *comparison) readBatches(text io.Reader) (*chain.Receipt, error) {
	r, err := newBatchReader(text)
	if err != nil {
		return nil, err
	}
	r.mayBeCut = r.Format() == Log
	if c.Format = r.Format(); c.Genesis != nil && c.Format == Log {
		r.onReceipt = c.checkEarlierReceipts(r)
	}
	if name := comparableName(c.FileName); name != "" && c.Format == Archive {
		r.onFile = func(path string) { c.named = c.named || comparableName(path) == name }
	}
	switch {
	case c.Text != "":
		c.mismatch = fmt.Sprintf("%s records no single text: compare a file with it, or extract the proof of one line", c.Name)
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
	c.Items, c.Erased, c.Unproved = r.items(), r.erased, r.items()-r.provedItems()
	if c.Format == Log {
		c.DamagedLine, c.log.repeated, c.log.intact = r.cutLine, r.repeated, r.provedItems()
		c.subject = "a log of " + count(c.Items-c.Unproved, "line")
		if c.Content != nil {
			c.subject = c.ContentName + " with " + count(c.Items, "line")
		}
	}
	c.subject = cmp.Or(c.subject, r.proved.subject())
	if r.awaitsReceipt(err) {
		c.Unproved, err = 0, nil
	}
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
				r.number, r.proved = line, Batch{} // so no line counts as intact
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
	c.named = comparableName(l.Path) == comparableName(c.FileName)
	switch {
	case c.Text != "":
		if l.Path != "" || !l.hasContentOf(&Leaf{Line: []byte(c.Text)}) {
			c.mismatch = fmt.Sprintf("the text %s is not the item on record", quote(c.Text))
		}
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
		c.renamed = !sameBaseName(c.ContentPath, l.Path)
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
	c.Result, c.Code, c.Summary = NotValid, CodeDamaged, fmt.Sprintf("%s is damaged or forged in %v", c.Name, damage)
	c.Basis = "If another program has added that line, remove it. Otherwise use another copy of the receipt file. The chain has only its root, so no node can make it again."
	if damage.Cut || errors.Is(damage, errNoReceipt) {
		c.Summary = fmt.Sprintf("%s is cut off at %v", c.Name, damage)
		c.Basis = "If lp2pnode record was interrupted, repeat that command. Otherwise get a whole copy of the receipt file."
	}
	if c.Format == Log {
		c.explainIntact()
	}
	if c.Format == ItemProof {
		c.Basis = "Use another copy of the proof, or make it again from the receipt file with lp2pnode receipt extract."
	}
}
