package record

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"errors"
	"io"
	"iter"

	"github.com/lp2pnode/lp2pnode/chain"
	"github.com/lp2pnode/lp2pnode/chain/canonical"
	"github.com/lp2pnode/lp2pnode/internal/input"
	"github.com/lp2pnode/lp2pnode/internal/records/loglink"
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

	// Skipped, if not nil, is called after Directory has ended. It returns the paths of the symbolic
	// links and special files in it. No archive covers them, but readers may open them.
	Skipped func() []string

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
	ProvedLines uint64 // with CodeLogGrown or CodeLineExtended, the first lines of the log, which are proved
	Item        string // the recorded path, if the verdict is about one file
	DamagedLine uint64 // of the receipt file, or 0

	Excluded []string // the patterns whose files were not compared
	Skipped  []string // the links and special files of the directory, which were not compared

	differences differences
}

// comparison has what a receipt file says, and how the user's content differs from it.
type comparison struct {
	BatchOptions
	BatchVerdict          // without Verdict
	batch        Batch    // the last one that has a receipt
	leaf         *Leaf    // of the proof of one item
	number       uint64   // of that item, from 1
	files        uint64   // of the archive that were compared with Directory
	mismatch     any      // the detail of why the content is not on record, unless differences says it
	erasedLines  []string // the first numbers
	log          logFacts
	named        bool   // an item has the path FileName
	renamed      bool   // Content has another name than its item
	rival        string // the path of another item that Content may stand for, and from which it differs
	doubtful     bool   // rival is likelier than Item
	onlyText     bool   // Content is no log, but the text of leaf
	noFile       bool   // the patterns leave no file of the archive
}

// Details of CodeDiffers for the items of a batch, beside otherText.
type (
	notAText      struct{}                  // a text is compared with an archive
	notADirectory struct{}                  // a directory is compared with a log or a line
	noSuchFile    struct{}                  // the archive has neither the path nor the content of the file
	changedFile   struct{ path, is string } // is names an item that has the file's content, if any
	otherLine     struct {
		Difference
		want, got *Leaf // got is nil if the log has ended
	}
)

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
	if err != nil {
		return nil, err
	}
	read := c.readBatches
	if format == ItemProof {
		read = c.readItem
	}
	receipt, err := read(text)
	damage, damaged := errors.AsType[*DamageError](err)
	var r *report
	if damaged {
		r, c.BatchVerdict = &report{Options: c.Options}, BatchVerdict{Format: c.Format, DamagedLine: damage.Line}
		r.addOfItems(NotValid, CodeDamaged, damage)
	} else if err != nil {
		return nil, err
	} else if r, err = c.verifyReceipt(receipt); err != nil {
		return nil, err
	}
	if r.items = c; r.isRefuted() { // so the leaves mean nothing
		c.differences = differences{}
	} else {
		r.checkItems()
	}
	found := c.BatchVerdict
	found.Verdict = r.verdict()
	return &found, nil
}

// verifyReceipt returns the report on the receipt that decides, which may be nil.
func (c *comparison) verifyReceipt(receipt *chain.Receipt) (*report, error) {
	o := c.Options
	o.FileName, o.Text = "", "" // they are about the items
	if o.format, o.waiting = c.Format, c.log.waiting; c.leaf != nil && c.isLines() {
		o.line = c.number
	}
	if receipt == nil {
		r := &report{Options: o}
		r.add(NotProved, CodeNoReceiptYet, nil)
		return r, nil
	}
	if c.VerifyReceipt == nil {
		return reportOf(Verify(receipt.Canonical(), o), o), nil
	}
	v, err := c.VerifyReceipt(receipt.Canonical(), o)
	return reportOf(v, o), err
}

// readBatches reads an archive or a log, and returns its last receipt.
func (c *comparison) readBatches(text io.Reader) (*chain.Receipt, error) {
	r, err := newBatchReader(text)
	if err != nil {
		return nil, err
	}
	r.mayBeCut = r.Format() == Log
	c.Format = r.Format()
	if c.Format == Log && (c.Genesis != nil || len(c.Predecessors) > 0) {
		r.onReceipt = c.checkEarlierReceipts(r)
	}
	if name := comparableName(c.FileName); name != "" && c.Format == Archive {
		r.onFile = func(path string) { c.named = c.named || comparableName(path) == name }
	}
	switch {
	case c.Text != "" && c.Format == Archive:
		c.mismatch = notAText{}
	case c.Directory != nil && c.Format == Archive:
		err = c.compareDirectory(r)
	case c.Directory != nil:
		c.mismatch = notADirectory{}
	case c.Content != nil && c.Format == Archive:
		err = c.compareFile(r)
	case c.Content != nil:
		err = c.compareLog(r)
	}
	if err == nil {
		err = r.finish()
	}
	c.Items, c.Erased, c.Unproved = r.items(), r.erased, r.items()-r.provedItems()
	if c.batch = r.proved; c.Format == Log {
		c.DamagedLine, c.log.repeated, c.log.intact = r.cutLine, r.repeated, r.provedItems()
		c.log.waiting, c.log.restarted = r.waiting, r.restarted
	}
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
			trusted := Options{Genesis: c.Genesis, Predecessors: c.Predecessors, Recoveries: c.Recoveries}
			if v := Verify(earlier.Canonical(), trusted); v.Result == NotValid {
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
	if errors.Is(err, input.ErrTooLarge) {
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
	c.Item, c.leaf, c.number = l.Path, l, number
	c.named = comparableName(l.Path) == comparableName(c.FileName)
	c.log.restarted = l.Path == "" && loglink.HasLostMark(l.Salt)
	switch {
	case c.Text != "":
		if l.Path != "" || !l.hasContentOf(&Leaf{Line: []byte(c.Text)}) {
			c.mismatch = otherText{}
		}
	case c.Directory != nil && l.Path != "":
		c.findEntry(l)
	case c.Directory != nil:
		c.mismatch = notADirectory{}
	case c.Content != nil && l.Path == "":
		return c.findLine(l, number)
	case c.Content != nil:
		file, err := HashFile(c.ContentName, c.Content)
		if c.renamed = !sameBaseName(c.ContentPath, l.Path); file.Size != l.Size || file.SHA256 != l.SHA256 {
			c.differences.add(Difference{Change: Changed, Path: l.Path})
			c.mismatch = changedFile{path: l.Path}
		}
		return err
	}
	return nil
}

// awaitsReceipt reports whether an error only means that an archive is whole up to its batch, and
// has no whole receipt. A command that was killed leaves such a file.
func (r *BatchReader) awaitsReceipt(err error) bool {
	damage, ok := errors.AsType[*DamageError](err)
	return ok && (damage.Cut || errors.Is(err, errNoReceipt)) && r.Format() == Archive && r.receipt == nil && len(r.waiting) > 0
}
